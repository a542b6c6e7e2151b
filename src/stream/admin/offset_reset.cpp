#include "stream/admin/offset_reset.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/base/executor.hpp"
#include "stream/share/group_settings.hpp"

namespace varve::inline v0::stream {
namespace {

std::int64_t reset_offset(const PartitionReset& at, ResetTarget target) {
  if (target.kind == ResetTarget::Kind::earliest) return at.start;
  if (target.kind == ResetTarget::Kind::offset) return std::clamp(target.value, at.start, at.end);
  if (target.kind == ResetTarget::Kind::before_end)
    return at.end - std::clamp<std::int64_t>(target.value, 0, at.end - at.start);
  if (target.kind != ResetTarget::Kind::shift) return at.end;
  const std::int64_t from = std::clamp(at.committed, at.start, at.end);
  return from + std::clamp(target.value, at.start - from, at.end - from);
}

CommittedOffset committed_in(const FetchOffsetsResult& sorted, const TopicPartition& id) {
  const auto found = std::ranges::lower_bound(sorted.offsets, id, {}, &CommittedOffset::partition);
  if (found != sorted.offsets.end() && found->partition == id) return *found;
  return {.partition = id, .error = sorted.error};
}

void plan_partition_reset(Service& service, const CommittedOffset& committed,
                          const PartitionDescription& log, ResetTarget target,
                          const Done<PartitionReset>& done) {
  PartitionReset reset{log.id, log.status, committed.offset, log.log_start_offset,
                       std::max(log.log_start_offset, log.high_watermark)};
  if (committed.error != Errc::none) reset.status = {committed.error};
  if (committed.error == Errc::unstable_offset_commit)
    reset.status.message =
        "an open transaction has an offset of the group; retry when it has ended";
  if (!reset.status.ok()) return done(std::move(reset));
  reset.offset = reset_offset(reset, target);
  if (target.kind != ResetTarget::Kind::time) return done(std::move(reset));
  // The end was read first, so a record that arrives during the search is not skipped.
  auto found = [reset, done](const OffsetResult& first) mutable {
    reset.status = first.status;
    if (first.offset >= 0) reset.offset = std::clamp(first.offset, reset.start, reset.end);
    done(std::move(reset));
  };
  service.send(ListOffset{log.id, std::max<std::int64_t>(target.value, 0)}, std::move(found));
}

Status first_reset_refusal(const std::vector<PartitionReset>& plan) {
  for (const PartitionReset& one : plan) {
    if (one.status.ok()) continue;
    const Status& why = one.status;
    const std::string cause = why.message.empty() ? why.error().code().message() : why.message;
    return {why.code, fmt::format("{}: {}", some_partitions(1, one.partition), cause)};
  }
  return {};
}

}  // namespace

void plan_offset_reset(Service& service, std::string group, GroupType type,
                       const std::vector<TopicPartition>& partitions, ResetTarget target,
                       Done<std::vector<PartitionReset>> done) {
  FetchOffsets fetch{std::move(group), partitions, true, Patience::report};
  if (type == GroupType::share) fetch.partitions.reset();  // only so does it report its starts
  // The offsets are read last, so that they are recent when the caller commits.
  auto described = [&service, fetch = std::move(fetch), target,
                    done = std::move(done)](std::vector<PartitionDescription> logs) {
    auto fetched = [&service, logs = std::move(logs), target, done](FetchOffsetsResult found) {
      std::ranges::sort(found.offsets, {}, &CommittedOffset::partition);
      const Gather<PartitionReset> plan(logs.size(), done);
      for (std::size_t i = 0; i < logs.size(); ++i)
        plan_partition_reset(service, committed_in(found, logs[i].id), logs[i], target,
                             plan.slot(i));
    };
    service.send(fetch, std::move(fetched));
  };
  service.send(DescribePartitions{partitions, false}, std::move(described));
}

GroupType type_to_reset(const Catalog& catalog, const GroupDescription& group) {
  const bool is_share = group.state == GroupState::dead ? has_share_settings(catalog, group.group)
                                                        : group.protocol_type == "share";
  return is_share ? GroupType::share : GroupType::classic;
}

void plan_group_reset(Service& service, const std::string& group,
                      std::vector<TopicPartition> partitions, ResetTarget target,
                      Done<GroupReset> done) {
  auto described = [&service, partitions = std::move(partitions), target,
                    done = std::move(done)](const GroupDescription& found) {
    if (found.error != Errc::none) return done({found.error});
    const GroupType type = type_to_reset(service.catalog(), found);
    const bool has_members = found.state != GroupState::dead && found.state != GroupState::empty;
    plan_offset_reset(service, found.group, type, partitions, target,
                      [type, has_members, done](std::vector<PartitionReset> plan) {
                        Status refusal = first_reset_refusal(plan);
                        done({Errc::none, std::move(refusal), type, has_members, std::move(plan)});
                      });
  };
  service.send(DescribeGroup{group}, std::move(described));
}

}  // namespace varve::inline v0::stream
