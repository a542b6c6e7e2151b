// ShareGroup: the partitions of one share group, and the sessions that wait for them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "stream/base/context.hpp"
#include "stream/share/share_members.hpp"
#include "stream/share/share_partition.hpp"

namespace varve::inline v0::stream {

// It does no I/O and has no mutex. Call publish() after any change.
class ShareGroup {
 public:
  explicit ShareGroup(Context& context) : context_(context) {}

  ShareMembers& members() { return members_; }
  const ShareMembers& members() const { return members_; }
  std::size_t size() const { return partitions_.size(); }
  std::size_t partition_count(const Uuid& topic) const;
  std::vector<ShareProgress> progress() const;
  std::uint64_t runs_memory_bytes() const { return runs_bytes_; }  // as of publish()
  std::int64_t most_waiting() const;                               // in one partition
  bool is_unused() const;  // it has no member, and has started in no partition

  // Adds the topic's partitions below `count` that are missing.
  void extend(const std::string& name, const Uuid& topic, std::size_t count);
  void restart(const ShareId& id, std::int64_t start);
  void rewind(const ShareId& id, std::int64_t end);
  bool drop_topic(const Uuid& topic);  // false if the group does not read it
  void clear();

  // For the following calls.
  void set_rules(ShareRetryRules rules);
  void set_waiting_max(std::int64_t count) { waiting_max_ = count; }

  void locate(LocateShares request, Done<LocateShares::Reply> done, Deferred& after);
  AcquireShares::Reply acquire(const AcquireShares& request, bool stores_lock);
  ItemErrors acknowledge(const AcknowledgeShares& request, Deferred& after);
  DeadLetterClaim claim(const ClaimDeadLetters& request, Deferred& after);
  void end_watches(Deferred& after);

  // Ends the locks, delays, watches and memberships that are due, and returns when the next one is.
  Clock::time_point expire(Clock::time_point now, Deferred& after);
  // When expire() is due for the delays that have begun since publish().
  Clock::time_point next_delay() const;
  // Wakes the sessions whose positions have changed, and returns the partitions to store.
  std::vector<ShareId> publish(const std::string& name, Deferred& after);

  // See SharePartition. Nullopt if the group does not have the partition.
  std::optional<StoredShares> begin_save(const ShareId& id, std::int64_t& last_pages_id);
  void end_save(const ShareId& id);
  void load(const ShareId& id, StoredShares stored);

 private:
  struct Waiter {
    LocateShares request{};  // `known` is sorted
    Done<LocateShares::Reply> done{};
    Clock::time_point until{};
  };
  using Waiters = std::map<std::uint64_t, Waiter>;  // by session

  SharePartition* touch(const ShareId& id);
  void count_memory(const ShareId& id, std::uint64_t size);
  ShareRetry retry_in(const ShareId& id) const;
  SharePosition position(const ShareId& id, std::int64_t locks_max) const;
  LocateShares::Reply positions(const LocateShares& request) const;
  Waiters::iterator wake(Waiters::iterator waiter, Deferred& after);
  void wake_session(std::uint64_t session, Deferred& after);
  std::uint64_t release_if(const std::function<bool(const ShareLock&)>& has_ended,
                           ShareVerdict verdict = ShareVerdict::release);

  Context& context_;
  ShareMembers members_;
  std::map<Uuid, std::string> topics_;
  std::map<ShareId, SharePartition> partitions_;
  ShareRetryRules rules_;
  std::int64_t waiting_max_ = rules_.waiting_max;
  // Of set_rules(). Records that one request releases share it, and so stay one stored range.
  Clock::time_point now_ = Clock::now();
  std::int64_t now_ms_ = context_.now_ms();
  Clock::time_point had_dead_letter_topic_at_ = now_;
  Clock::time_point next_warning_{};
  Waiters waiters_;
  std::map<ShareId, std::uint64_t> large_;  // the memory of partitions that have pages
  std::uint64_t runs_bytes_ = 0;            // its sum
  std::map<ShareId, bool> touched_;         // since publish(); true if it was added or removed
};

}  // namespace varve::inline v0::stream
