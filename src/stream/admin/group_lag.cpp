#include "stream/admin/group_lag.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "stream/admin/topic_replication.hpp"
#include "stream/admin/topic_report.hpp"
#include "stream/base/executor.hpp"
#include "stream/group/consumer_protocol.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/share/queue_topics.hpp"

namespace varve::inline v0::stream {
namespace {

struct GroupPositions {
  GroupDescription description{};
  std::vector<CommittedOffset> committed{};
  std::optional<std::vector<ShareProgress>> shares{};  // of a share group; sorted
  bool starts_at_end = false;
};

std::int64_t lag_from(std::int64_t offset, const PartitionDescription& partition) {
  const std::int64_t next = std::max(offset, partition.log_start_offset);
  return std::max<std::int64_t>(partition.high_watermark - next, 0);
}

PartitionLag lag_of(const CommittedOffset& committed, const GroupPositions& group,
                    const PartitionDescription& partition) {
  if (!partition.status.ok()) return {committed.partition, committed.offset};
  const std::int64_t lag =
      group.shares
          ? share_lag(share_progress_in(*group.shares, partition, group.starts_at_end), partition)
          : lag_from(committed.offset, partition);
  return {committed.partition, committed.offset, partition.high_watermark, lag,
          std::min(lag, partition.held_back())};
}

// Adds the other partitions of `topics`, and of the topics that have an offset.
void add_uncommitted(const Catalog& catalog, std::set<std::string> topics,
                     std::vector<CommittedOffset>& offsets) {
  std::set<TopicPartition> known;
  for (const CommittedOffset& one : offsets) {
    known.insert(one.partition);
    topics.insert(one.partition.topic);
  }
  for (const std::string& name : topics)
    if (const TopicPtr topic = catalog.topic(name))
      for (const TopicPartition& id : partitions_of(*topic))
        if (!known.contains(id)) offsets.push_back({id});
  std::ranges::sort(offsets, {}, &CommittedOffset::partition);
}

MemberDescription as_consumer(const ShareMember& member) {
  std::vector<TopicPartition> assigned;
  for (const SharedTopic& topic : member.assignment)
    for (const std::int32_t index : topic.partitions) assigned.push_back({topic.name, index});
  MemberDescription consumer{member.id, std::nullopt, member.client_id, member.client_host};
  consumer.assignment = encode_assignment(std::move(assigned));
  return consumer;
}

void add_share_progress(Service& service, const std::string& name, GroupPositions found,
                        Done<GroupPositions> done) {
  auto described = [&service, name, all = std::move(found),
                    done = std::move(done)](ShareGroupDescription group) mutable {
    // It may have been deleted meanwhile.
    if (group.status.code != Errc::group_id_not_found) all.description.error = group.status.code;
    all.description.members.clear();
    for (const ShareMember& member : group.members)
      all.description.members.push_back(as_consumer(member));
    const Catalog& catalog = service.catalog();
    std::set<std::string> topics = stored_queue_topics(catalog, name);
    for (const ShareProgress& one : group.progress) topics.insert(one.partition.topic);
    add_uncommitted(catalog, std::move(topics), all.committed);
    all.shares = std::move(group.progress);
    all.starts_at_end = group_settings(catalog, name).start == ListOffset::latest;
    done(std::move(all));
  };
  service.send(DescribeShareGroup{name}, std::move(described));
}

void fetch_group_positions(Service& service, const std::string& name, Done<GroupPositions> done) {
  auto fetched = [&service, name, done = std::move(done)](FetchOffsetsResult found) {
    if (found.error != Errc::none) return done({{name, found.error}});
    service.send(DescribeGroup{name}, [&service, name, done, offsets = std::move(found.offsets)](
                                          GroupDescription group) mutable {
      GroupPositions all{std::move(group), std::move(offsets)};
      if (all.description.protocol_type == "share")
        return add_share_progress(service, name, std::move(all), done);
      std::set<std::string> topics;
      if (all.description.protocol_type == "consumer")
        topics = topics_of_members(all.description.members);
      add_uncommitted(service.catalog(), std::move(topics), all.committed);
      done(std::move(all));
    });
  };
  service.send(FetchOffsets{.group = name, .patience = Patience::report}, std::move(fetched));
}

}  // namespace

std::vector<TopicPartition> assignment_in(const GroupDescription& group,
                                          const MemberDescription& member) {
  if (group.protocol_type != "consumer" && group.protocol_type != "share") return {};
  return decode_assignment(member.assignment).value_or(std::vector<TopicPartition>());
}

ShareProgress share_progress_in(const std::vector<ShareProgress>& known,
                                const PartitionDescription& partition, bool starts_at_end) {
  const TopicPartition& id = partition.id;
  const auto found = std::ranges::lower_bound(known, id, {}, &ShareProgress::partition);
  ShareProgress progress = found != known.end() && found->partition == id
                               ? *found
                               : ShareProgress{id, 0, 0, 0, ShareJobs()};
  const bool has_topic = std::ranges::binary_search(
      known, id.topic, {},
      [](const ShareProgress& one) -> const std::string& { return one.partition.topic; });
  if (progress.start < 0 || !has_topic)
    progress.start = progress.end = starts_at_end ? partition.high_watermark : 0;
  return progress;
}

std::int64_t share_lag(const ShareProgress& progress, const PartitionDescription& partition) {
  return std::min(lag_from(progress.start, partition), progress.lag(partition.high_watermark));
}

void group_lag(Service& service, std::string group, Done<Listing<PartitionLag>> done) {
  group_lags(service, {std::move(group)},
             [done = std::move(done)](auto lags) { done(std::move(lags.front())); });
}

void group_lags(Service& service, const std::vector<std::string>& groups,
                Done<std::vector<Listing<PartitionLag>>> done) {
  measure_groups(service, groups, Reach::all,
                 [done = std::move(done)](std::vector<MeasuredGroup> measured) {
                   std::vector<Listing<PartitionLag>> lags;
                   lags.reserve(measured.size());
                   for (MeasuredGroup& one : measured)
                     lags.push_back({one.description.error, std::move(one.partitions)});
                   done(std::move(lags));
                 });
}

void measure_groups(Service& service, const std::vector<std::string>& groups, Reach reach,
                    Done<std::vector<MeasuredGroup>> done) {
  auto describe = [&service, reach, done = std::move(done)](std::vector<GroupPositions> found) {
    std::vector<TopicPartition> partitions;
    std::map<TopicPartition, std::size_t> places;
    for (const GroupPositions& group : found)
      for (const CommittedOffset& one : group.committed)
        if (places.try_emplace(one.partition, places.size()).second)
          partitions.push_back(one.partition);
    auto finish = [found = std::move(found), places = std::move(places),
                   done](const std::vector<PartitionDescription>& described) mutable {
      std::vector<MeasuredGroup> all;
      for (GroupPositions& group : found) {
        all.push_back({std::move(group.description)});
        for (const CommittedOffset& one : group.committed)
          all.back().partitions.push_back(lag_of(one, group, described[places.at(one.partition)]));
      }
      done(std::move(all));
    };
    measure_partitions(service, partitions, reach, std::move(finish));
  };
  const Gather<GroupPositions> fetched(groups.size(), std::move(describe));
  for (std::size_t i = 0; i < groups.size(); ++i)
    fetch_group_positions(service, groups[i], fetched.slot(i));
}

}  // namespace varve::inline v0::stream
