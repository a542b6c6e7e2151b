#include "cluster/node/repair/inquiry.hpp"

#include <algorithm>
#include <future>
#include <memory>
#include <tuple>
#include <utility>

#include "cluster/node/repair/replica_files.hpp"
#include "stream/topic/topic_settings.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::cluster {
namespace {

// A node that closes drops its callbacks.
template <class T>
Result<T> await_unless_closed(const stream::Context& broker, const auto& start) {
  if (broker.closed) return varve::Errc::closed;
  const auto promise = std::make_shared<std::promise<T>>();
  auto result = promise->get_future();
  start([promise](T value) { promise->set_value(std::move(value)); });
  while (result.wait_for(Millis(50)) != std::future_status::ready)
    if (broker.closed) return varve::Errc::closed;
  return result.get();
}

Result<std::int64_t> await_offset(const stream::Context& broker, const auto& port,
                                  const auto& request) {
  VARVE_TRY_ASSIGN(const auto reply, await_unless_closed<stream::OffsetResult>(
                                         broker, [&](const auto& done) { port(request, done); }));
  VARVE_TRY(reply.status.result());
  return reply.offset;
}

}  // namespace

// Metadata that is being replaced would show every topic as deleted.
Result<void> Inquiry::sync_metadata() {
  using Current = std::pair<MetadataPtr, std::uint32_t>;
  VARVE_TRY_ASSIGN(const Status synced,
                   await_unless_closed<Status>(core_.broker, ports_.sync_metadata));
  VARVE_TRY(synced.result());
  const auto read = [&core = core_](const Done<Current>& done) {
    core.post([&core, done] {
      done({core.ready ? core.metadata : nullptr, core.identity.generation});
    });
  };
  VARVE_TRY_ASSIGN(const Current current, await_unless_closed<Current>(core_.broker, read));
  if (!current.first) return Error(stream::Errc::broker_not_available, "this node is not ready");
  std::tie(metadata_, metadata_generation_) = current;
  return {};
}

DisposalEvidence::Partition Inquiry::describe(const LocalReplica& replica) const {
  const Assignment* const assignment = metadata_->assignment(replica.group);
  if (assignment == nullptr)
    return {false, replica.metadata_generation != metadata_generation_ ||
                       core_.kept.has_copy_of(metadata_folder)};
  return {true, assignment->generation != replica.generation && assignment->restored_end < 0,
          !replica.group.is_internal() &&
              stream::is_tiered(metadata_->topic(replica.group.topic)->config),
          stream::as_offset(assignment->start_offset), assignment->moving};
}

// Two logs that have one epoch at one offset have the same records up to there.
Result<DisposalEvidence::Leader> Inquiry::ask_leader(const LocalReplica& replica, const Log& log,
                                                     Offset committed) const {
  const TopicPartition id{replica.topic, replica.group.partition};
  std::int64_t shared_end = INT64_MAX;
  if (committed > log.start_offset()) {
    Reader reader = log.reader(committed - 1);
    if (const auto last = reader.next_batch(stream::batch_codec_id).value_or(std::nullopt)) {
      const stream::EndOfEpoch request{id, static_cast<std::int32_t>(last->epoch.value)};
      VARVE_TRY_ASSIGN(shared_end, await_offset(core_.broker, ports_.find_epoch_end, request));
    }
  }
  VARVE_TRY_ASSIGN(const std::int64_t start,
                   await_offset(core_.broker, ports_.find_local_start, id));
  return DisposalEvidence::Leader{stream::as_offset(start),
                                  std::max(shared_end, start) >= stream::as_number(committed)};
}

Offset Inquiry::archived_below(const RetiredReplica& copy) const {
  const DisposalEvidence::Partition partition = describe(copy.replica);
  if (!may_trust_pin(copy.reason) || !partition.is_tiered || partition.was_recovered ||
      tiering_ == nullptr)
    return {};
  const auto log = open_folder_for_reading(core_.broker, copy.folder);
  if (!log) return {};
  const Offset committed = std::min(log->high_watermark(), stream::as_offset(copy.committed));
  const auto leader = ask_leader(copy.replica, *log, committed);
  if (leader && !leader->has_last_commit) return {};
  return tiering_->archived_below(*log);
}

// Records go from the leader to the archive, and are then deleted. Asking in that order misses none.
Result<Disposal> Inquiry::judge(const RetiredReplica& copy, Reach reach) {
  const LocalReplica& replica = copy.replica;
  DisposalEvidence evidence{describe(replica)};
  const auto verdict = [&] { return judge_copy(copy.reason, evidence); };
  if (!may_have_segments(core_.broker, copy.folder)) evidence.offsets = OffsetRange();
  if (verdict().fate != Disposal::Fate::wait || !evidence.partition->is_tiered) return verdict();

  const auto log = open_folder_for_reading(core_.broker, copy.folder);
  if (!log && detail::is_transient(log.error())) return log.error();
  if (!log) {
    evidence.offsets = log.error();
    return verdict();
  }
  const OffsetRange offsets{std::max(log->start_offset(), evidence.partition->start),
                            std::min(log->end_offset(), stream::as_offset(copy.end))};
  evidence.offsets = offsets;
  if (verdict().fate != Disposal::Fate::wait || reach == Reach::local || tiering_ == nullptr)
    return verdict();

  const Offset committed =
      std::min({log->high_watermark(), stream::as_offset(copy.committed), offsets.end});
  VARVE_TRY_ASSIGN(evidence.leader, ask_leader(replica, *log, committed));
  const auto settings = stream::resolve_settings(
      core_.config_in_force(*metadata_->topic(replica.group.topic)), core_.broker.options,
      metadata_->assignment(replica.group)->factor, core_.broker.deletion.topic_overrides());
  const stream::CopyQuery query{offsets, committed, evidence.leader->local_start,
                                settings ? settings->retention : Retention()};
  VARVE_TRY_ASSIGN(evidence.archive, tiering_->check_copy(folder_of(replica), *log, query));
  VARVE_TRY(sync_metadata());
  evidence.partition = describe(replica);
  return verdict();
}

}  // namespace varve::inline v0::cluster
