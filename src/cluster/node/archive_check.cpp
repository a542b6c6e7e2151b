#include "cluster/node/archive_check.hpp"

#include <fmt/format.h>

#include "cluster/node/replica_files.hpp"
#include "stream/topic/topic_settings.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr int intervals_between_attempts = 5;

}  // namespace

ArchiveCheck::Verdict ArchiveCheck::advance(const LocalReplica& replica, InOutage in_outage) {
  const TopicRecord* const topic = core_.metadata->topic(replica.group.topic);
  const Assignment* const assignment = core_.metadata->assignment(replica.group);
  if (!ports_.tiering || topic == nullptr || assignment == nullptr) return {};
  // Metadata that shows a move has every setting from before it. A rebuild proves no such thing.
  const bool tiered = stream::is_tiered(topic->config);
  if (!tiered && !assignment->has_host(core_.self())) return {};

  std::shared_ptr<Check>& entry = checks_[replica.group];
  if (!entry) entry = std::make_shared<Check>();
  const Check& check = *entry;
  if (check.found && check.found->has_value()) {
    const OffsetRange unique = **check.found;
    if (stream::as_number(unique.end) <= assignment->start_offset) return {};
    return {.keep_because = fmt::format("the archive lacks records that it has, within the offsets "
                                        "[{}, {})",
                                        unique.begin.value, unique.end.value)};
  }
  if (check.found && (check.unreadable || in_outage == InOutage::keep)) {
    return {.keep_because = "it could not be compared with the archive: " +
                            detail::without_advice(check.found->error().message())};
  }
  if (!check.running && Clock::now() >= check.retry_at) {
    entry->running = true;
    tiered ? start_comparison(replica, entry) : confirm_not_tiered(replica, entry);
  }
  return {.waiting = true};
}

void ArchiveCheck::confirm_not_tiered(const LocalReplica& replica,
                                      const std::shared_ptr<Check>& check) {
  const auto receive = [this, replica, check](const Result<bool>& tiered) {
    if (core_.broker.closed) return;
    if (!tiered.has_value()) return finish(replica, *check, {.found = tiered.error()});
    // Without a result, advance() starts again with the new metadata.
    finish(replica, *check, *tiered ? Check() : Check{.found = OffsetRange()});
  };
  ports_.confirm_tiered(replica.group.topic, core_.on_strand<Result<bool>>(receive));
}

void ArchiveCheck::start_comparison(const LocalReplica& replica,
                                    const std::shared_ptr<Check>& check) {
  const Assignment& assignment = *core_.metadata->assignment(replica.group);
  const auto settings = stream::resolve_settings(core_.metadata->topic(replica.group.topic)->config,
                                                 core_.broker.options, assignment.factor);
  const stream::Deletions deletions{.start = stream::as_offset(assignment.start_offset),
                                    .total = settings ? settings->retention : Retention(),
                                    .may_be_foreign = !led_.contains(replica.group)};
  const auto report = core_.on_strand<Check>(
      [this, replica, check](Check outcome) { finish(replica, *check, std::move(outcome)); });
  // The leader is asked first, so that the listing has all that it has uploaded and deleted.
  const auto compare = [this, replica, deletions,
                        report](const stream::OffsetResult& leader_start) {
    if (core_.broker.closed) return;
    ports_.tiering->post([=, this] {
      Check outcome{.found = Error(std::make_error_code(std::errc::not_enough_memory))};
      (void)detail::guarded([&] { outcome = examine(replica, deletions, leader_start); });
      if (!core_.broker.closed) report(std::move(outcome));  // a stop is no reason to keep it
    });
  };
  ports_.find_local_start({replica.topic, replica.group.partition},
                          core_.on_strand<stream::OffsetResult>(compare));
}

void ArchiveCheck::finish(const LocalReplica& replica, Check& check, Check outcome) {
  const GroupId group = replica.group;
  if (outcome.found && !outcome.found->has_value()) {
    if (!check.found) {
      core_.broker.log(
          LogLevel::warn, "tier_replica_unchecked",
          {{"folder", folder_of(replica)}, {"error", outcome.found->error().message()}});
    }
    const Millis pause = intervals_between_attempts * core_.broker.options.tier.interval;
    outcome.retry_at = Clock::now() + pause;
    core_.post_after(pause, [this, group] { on_progress_(group); });
  }
  check = std::move(outcome);
  on_progress_(group);
}

ArchiveCheck::Check ArchiveCheck::examine(const LocalReplica& replica, stream::Deletions deletions,
                                          const stream::OffsetResult& leader_start) const {
  const auto log = open_for_reading(core_.broker, replica);
  if (!log) {
    if (!may_have_segments(core_.broker, replica)) return {.found = OffsetRange()};
    return {.unreadable = !detail::is_transient(log.error()), .found = log.error()};
  }
  if (deletions.cover(*log)) return {.found = OffsetRange()};
  if (!leader_start.status.ok()) return {.found = leader_start.status.error()};
  deletions.elsewhere = stream::as_offset(leader_start.offset);
  return {.found = ports_.tiering->find_unarchived(folder_of(replica), *log, deletions)};
}

}  // namespace varve::inline v0::cluster
