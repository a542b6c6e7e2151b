#include "stream/coordinator/slowest_readers.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include "stream/coordinator/coordinator_shard.hpp"
#include "stream/group/consumer_protocol.hpp"
#include "stream/share/resend_group.hpp"

namespace varve::inline v0::stream {
namespace {

// Any thread.
class ReaderSearch : public std::enable_shared_from_this<ReaderSearch> {
 public:
  ReaderSearch(CoordinatorShard& shard, std::vector<TopicPartition> partitions)
      : shard_(shard), partitions_(std::move(partitions)) {}

  void examine(const GroupDescription& group, const Done<Errc>& done) {
    if (group.type == GroupType::share) return examine_shares(group.group, done);
    if (group.state == GroupState::empty) return examine_offsets(group.group, {}, done);
    send_to(shard_, DescribeGroup{group.group},
            [self = shared_from_this(), name = group.group, done](const GroupDescription& full) {
              if (full.error != Errc::none) return done(full.error);
              self->examine_offsets(name, topics_of_members(full.members), done);
            });
  }

  FindReaders::Reply result() {
    const std::lock_guard lock(mutex_);
    FindReaders::Reply reply;
    for (const auto& [partition, reader] : slowest_) reply.items.push_back(reader);
    return reply;
  }

 private:
  // The queues that have dead letters know their resend groups; others belong to a deleted queue.
  void examine_shares(const std::string& group, const Done<Errc>& done) {
    if (group.starts_with(resend_group_prefix)) return done(Errc::none);
    send_to(shard_, DescribeShareGroup{group},
            [self = shared_from_this(), group, done](const ShareGroupDescription& shares) {
              for (const ShareProgress& one : shares.progress)
                if (std::ranges::binary_search(self->partitions_, one.partition))
                  self->add({one.partition, group, one.start});
              const Errc error = shares.status.code;
              done(error == Errc::group_id_not_found ? Errc::none : error);
            });
  }

  void examine_offsets(const std::string& group, const std::set<std::string>& subscribed,
                       const Done<Errc>& done) {
    send_to(shard_, FetchOffsets{group, partitions_},
            [self = shared_from_this(), group, subscribed, done](const FetchOffsetsResult& found) {
              std::set<std::string> topics = subscribed;
              for (const CommittedOffset& one : found.offsets)
                if (one.offset >= 0) topics.insert(one.partition.topic);
              for (const CommittedOffset& one : found.offsets)
                if (topics.contains(one.partition.topic))
                  self->add({one.partition, group, one.offset});
              done(found.error);
            });
  }

  void add(SlowestReader reader) {
    reader.offset = std::max<std::int64_t>(reader.offset, 0);
    const std::lock_guard lock(mutex_);
    SlowestReader& known = slowest_.try_emplace(reader.partition, reader).first->second;
    if (reader.offset < known.offset) known = std::move(reader);
  }

  CoordinatorShard& shard_;
  const std::vector<TopicPartition> partitions_;  // sorted
  std::mutex mutex_;
  std::map<TopicPartition, SlowestReader> slowest_;
};

}  // namespace

void find_slowest_readers(CoordinatorShard& shard, const FindReaders& request,
                          Done<FindReaders::Reply> done) {
  std::vector<TopicPartition> partitions = request.partitions;
  std::ranges::sort(partitions);
  const auto search = std::make_shared<ReaderSearch>(shard, std::move(partitions));
  send_to(shard, ListGroups{}, [search, done = std::move(done)](const ListGroups::Reply& groups) {
    if (groups.error != Errc::none) return done({groups.error});
    const Gather<Errc> all(groups.items.size(), [search, done](const std::vector<Errc>& errors) {
      for (const Errc error : errors)
        if (error != Errc::none) return done({error});
      done(search->result());
    });
    for (std::size_t i = 0; i < groups.items.size(); ++i)
      search->examine(groups.items[i], all.slot(i));
  });
}

}  // namespace varve::inline v0::stream
