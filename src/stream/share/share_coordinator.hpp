// ShareCoordinator: all share groups of a broker, with their timers and their stored state.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "stream/base/finding_board.hpp"
#include "stream/base/id_budget.hpp"
#include "stream/share/share_group.hpp"
#include "stream/share/share_store.hpp"
#include "stream/table/store.hpp"

namespace varve::inline v0::stream {

// Any thread; no member blocks. A request changes the memory at once, and gets its reply when the
// partitions that it has changed are stored. So a request that fails in the store may take effect.
class ShareCoordinator {
 public:
  struct Ports {
    std::function<std::optional<Uuid>(const TopicPartition&)> topic_id;  // called under the lock
    // Whether a group of another type has the name. Called without the lock.
    std::function<bool(const std::string&)> is_taken;
    // Optional. From the group's settings on this node. Called without the lock.
    std::function<ShareRetryRules(const std::string&)> retry_rules{};
    bool is_replicated = false;
  };

  // It has the keys of `table` that begin with 's', and those of `locks` with share_lock_prefix.
  ShareCoordinator(Context& context, Store& table, Store& locks, std::shared_ptr<IdBudget> budget,
                   Ports ports)
      : context_(context),
        table_(table),
        locks_(locks),
        budget_(std::move(budget)),
        ports_(std::move(ports)) {}

  Result<void> load();
  void close();  // the store refuses requests by now

  void handle(const ShareHeartbeat& request, Done<ShareHeartbeatResult> done);
  ShareGroupDescription handle(const DescribeShareGroup& request) const;
  DescribeShareGroupV2::Reply handle(const DescribeShareGroupV2& call) const {
    return {handle(call.request)};
  }
  void handle(LocateShares request, Done<LocateShares::Reply> done);
  void handle(const AcquireShares& request, Done<AcquireShares::Reply> done);
  void handle(const AcknowledgeShares& request, Done<ItemErrors> done);
  void handle(const AcknowledgeSharesV2& request, Done<ItemErrors> done);
  void handle(const ClaimDeadLetters& request, Done<DeadLetterClaim> done);
  void handle(const AlterShareOffsets& request, Done<ItemErrors> done);
  void handle(const DeleteShareOffsets& request, Done<ItemErrors> done);

  // For the requests about groups of any type.
  bool contains(const std::string& group) const;
  std::vector<GroupDescription> list(const ListGroupPage& request) const;
  void remove(const std::string& group, Done<Errc> done);
  void rewind(const RewindOffsets& request, const Done<Status>& done);

  void drop_topic(const Uuid& topic_id);
  void retry_writes();
  std::size_t evict();  // as in GroupCoordinator
  // Adds to `groups`, and sets `share_partitions`.
  void count(BrokerCounters& counters) const;

 private:
  struct Entry {
    ShareGroup group;
    IdBudget::Charge charge;
    std::size_t counted = 0;  // its part of `partition_count_`
    std::optional<Executor::Timer> timer{};
  };
  using Entries = std::map<std::string, Entry>;
  using Iterator = Entries::iterator;

  using Keys = ShareStore::Keys;

  Status create(const std::string& group);
  ShareRetryRules rules_of(const std::string& group) const;
  void report(Findings& all) const;
  void acknowledge(const AcknowledgeShares& request, ShareRetryRules rules, Done<ItemErrors> done);

  // These require the lock.
  Status check(const std::string& group, bool must_be_empty = false) const;
  Result<ShareMembers::Topic> add_topic(Iterator group, const std::string& name, Deferred& after);
  Iterator add(const std::string& group);
  void erase(const std::string& group, Done<Errc> done, Deferred& after);
  void schedule(Iterator entry, Clock::time_point when);
  Keys publish(Iterator entry, Deferred& after, Keys keys = {});
  ShareGroup* find_group(const std::string& name);
  std::int64_t waiting_max(const Entries::value_type& entry, const ShareRetryRules& rules) const;
  void set_rules(Iterator entry, ShareRetryRules rules);

  Context& context_;
  Store& table_;
  Store& locks_;
  const std::shared_ptr<IdBudget> budget_;
  const Ports ports_;

  mutable std::mutex mutex_;
  Entries entries_;
  std::multiset<std::string> claimed_;  // names of groups that are being created or deleted
  ShareStore store_{table_, locks_, mutex_,
                    [this](const std::string& name) { return find_group(name); }};
  std::size_t partition_count_ = 0;
  FindingSource findings_{context_.findings, [this](Findings& all) { report(all); }};
};

}  // namespace varve::inline v0::stream
