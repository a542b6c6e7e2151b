#include "stream/client/group_lag.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "stream/base/executor.hpp"

namespace varve::inline v0::stream {
namespace {

struct GroupPositions {
  FetchOffsetsResult committed{};
  std::vector<ShareProgress> shares{};  // sorted
};

std::int64_t lag_from(std::int64_t offset, const PartitionDescription& partition) {
  const std::int64_t next = std::max(offset, partition.log_start_offset);
  return std::max<std::int64_t>(partition.high_watermark - next, 0);
}

PartitionLag lag_of(const CommittedOffset& committed, const std::vector<ShareProgress>& shares,
                    const PartitionDescription& partition) {
  if (!partition.status.ok()) return {committed.partition, committed.offset};
  const auto shared =
      std::ranges::lower_bound(shares, committed.partition, {}, &ShareProgress::partition);
  const std::int64_t lag = shared != shares.end() && shared->partition == committed.partition
                               ? share_lag(*shared, partition)
                               : lag_from(committed.offset, partition);
  return {committed.partition, committed.offset, partition.high_watermark, lag,
          std::min(lag, partition.held_back())};
}

void add_uncommitted(const Catalog& catalog, const GroupDescription& group,
                     std::vector<CommittedOffset>& offsets) {
  if (group.protocol_type != "consumer") return;
  std::set<TopicPartition> known;
  for (const CommittedOffset& one : offsets) known.insert(one.partition);
  for (const MemberDescription& member : group.members) {
    const auto assigned = decode_assignment(member.assignment);
    if (!assigned) continue;
    for (const TopicPartition& id : *assigned) {
      // A client writes the assignment, so it can name anything.
      const TopicPtr topic = catalog.topic(id.topic);
      const bool exists =
          topic && id.partition >= 0 && id.partition < std::ssize(topic->partitions);
      if (exists && known.insert(id).second) offsets.push_back({id});
    }
  }
  std::ranges::sort(offsets, {}, &CommittedOffset::partition);
}

void add_share_progress(Service& service, const std::string& name, FetchOffsetsResult committed,
                        Done<GroupPositions> done) {
  service.send(DescribeShareGroup{name}, [all = std::move(committed), done = std::move(done)](
                                             ShareGroupDescription group) mutable {
    // It may have been deleted meanwhile.
    if (group.status.code != Errc::group_id_not_found) all.error = group.status.code;
    done({std::move(all), std::move(group.progress)});
  });
}

void fetch_group_positions(Service& service, const std::string& name, Done<GroupPositions> done) {
  auto fetched = [&service, name, done = std::move(done)](FetchOffsetsResult found) {
    if (found.error != Errc::none) return done({std::move(found)});
    service.send(DescribeGroup{name}, [&service, name, done, all = std::move(found)](
                                          const GroupDescription& group) mutable {
      if (group.protocol_type == "share")
        return add_share_progress(service, name, std::move(all), done);
      all.error = group.error;
      add_uncommitted(service.catalog(), group, all.offsets);
      done({std::move(all)});
    });
  };
  service.send(FetchOffsets{.group = name, .patience = Patience::report}, std::move(fetched));
}

}  // namespace

std::int64_t share_lag(const ShareProgress& progress, const PartitionDescription& partition) {
  return std::min(lag_from(progress.start, partition), progress.lag(partition.high_watermark));
}

void group_lag(Service& service, std::string group, Done<Listing<PartitionLag>> done) {
  group_lags(service, {std::move(group)},
             [done = std::move(done)](auto lags) { done(std::move(lags.front())); });
}

void group_lags(Service& service, std::vector<std::string> groups,
                Done<std::vector<Listing<PartitionLag>>> done) {
  auto describe = [&service, done = std::move(done)](std::vector<GroupPositions> found) {
    DescribePartitions request;
    std::map<TopicPartition, std::size_t> places;
    for (const GroupPositions& group : found)
      for (const CommittedOffset& one : group.committed.offsets)
        if (places.try_emplace(one.partition, places.size()).second)
          request.partitions.push_back(one.partition);
    auto finish = [found = std::move(found), places = std::move(places),
                   done](const std::vector<PartitionDescription>& described) {
      std::vector<Listing<PartitionLag>> lags;
      for (const GroupPositions& group : found) {
        lags.push_back({group.committed.error});
        for (const CommittedOffset& one : group.committed.offsets)
          lags.back().items.push_back(
              lag_of(one, group.shares, described[places.at(one.partition)]));
      }
      done(std::move(lags));
    };
    service.send(std::move(request), std::move(finish));
  };
  const Gather<GroupPositions> fetched(groups.size(), std::move(describe));
  for (std::size_t i = 0; i < groups.size(); ++i)
    fetch_group_positions(service, groups[i], fetched.slot(i));
}

}  // namespace varve::inline v0::stream
