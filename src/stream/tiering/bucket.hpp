// Bucket: a broker's own objects in its store, which say who owns it and which topics it has. See
// docs/internals/archive-format.md.
#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "stream/tiering/object_deleter.hpp"
#include "stream/tiering/sign_of_life.hpp"
#include "stream/tiering/store_owner.hpp"
#include "stream/tiering/tier_context.hpp"

namespace varve::inline v0::stream {

// One thread at a time for the owner, one for its sign of life, and one for the topics.
class Bucket {
 public:
  explicit Bucket(TierContext& context) : context_(context), store_(*context.store) {}

  // Takes an empty store, recognizes the broker's own, or rebuilds from another's. A store that fails
  // or refuses requests is no error for a broker that already owns it.
  Result<void> open(Table& metadata);

  // For a node of a cluster, in place of open(). The controller takes an empty store for the
  // cluster. Returns false until that has happened.
  Result<bool> join(bool is_controller);

  // At the start of a cluster's node. Warns if the store does not store, list and delete objects.
  // Fails only if the node has never been a member, and its settings name no usable bucket.
  Result<void> check_access(bool is_member);

  // Returns the ID with which to claim the store; empty if this broker owns it. Fails if it is an
  // unrelated broker's. An owner asks once a minute, or after another's sign of life.
  // `stores_binding`: it may write the metadata.
  Result<std::string> check_owner(bool stores_binding);

  // After check_owner() has returned no ID: whether no other broker runs with the same identity.
  // If one does and `stores_binding`, this broker becomes a copy that must claim the store.
  Result<bool> is_only_owner(bool stores_binding, const ClusterView* cluster);

  // While the broker owns the store, call it once in each SignOfLife::period.
  Result<void> show_life(const std::stop_token& stop, const ClusterView* cluster);

  // Stores the descriptions of tiered topics that have changed, also after one is refused.
  Result<void> describe_topics(const std::vector<TopicPtr>& topics);
  // Another node stores the descriptions, so the next describe_topics() stores all of them.
  void reset_descriptions() { described_.clear(); }

  // A deleted topic's description goes first, so that a rebuild never finds half a topic.
  Result<void> withdraw_topic(const TopicMetadata& topic);
  // Passes the objects of its partitions to `deleter`. Any thread.
  Result<void> discard_partitions(const TopicMetadata& topic, ObjectDeleter& deleter) const;

 private:
  Uuid own_id() const;
  Result<void> probe(const std::string& key, const std::stop_token& stop);
  Result<void> probe_at_start(const std::stop_token& stop);
  Result<void> tolerate_failure(const Result<void>& checked, bool has_worked) const;
  std::string advise_copy(const std::optional<StoreOwner>& owner);
  Result<std::optional<TopicMetadata>> read_topic(const std::string& key);
  Result<void> check_same(const std::optional<StoreOwner>& owner) const;
  Result<bool> load_binding();
  Result<void> take_over(const std::optional<StoreOwner>& previous, Table& metadata);
  Result<void> write_owner(std::int64_t rebuilds);
  Result<void> store_binding(bool confirmed);
  Result<void> report_orphans(const std::vector<TopicPtr>& topics);
  Result<void> restore_topics();
  Result<void> restore_partition(const std::string& folder);

  TierContext& context_;
  tier::ObjectStore& store_;
  Uuid id_{};  // with which it last owned the store
  Uuid checked_id_{};
  std::string claim_;
  std::string advice_;  // to a copy that does not own the store
  Clock::time_point warn_at_{};
  std::optional<SignOfLife> watched_;  // the owner's, as such a copy last saw it
  Clock::time_point watched_since_{};
  FindingSlot findings_{context_.broker.findings};
  std::optional<TwinWatch> twin_watch_;  // for `checked_id_`
  bool is_alone_ = false;                // likewise
  std::optional<SignOfLife> shown_;      // as show_life() last saw or wrote it
  std::string url_;                      // where the broker last found its data
  std::mutex owned_id_mutex_;
  Uuid owned_id_{};                            // for show_life()
  std::atomic<bool> may_be_displaced_{false};  // show_life() has found the sign of another owner
  bool is_probe_due_ = false;
  bool joined_ = false;
  bool orphans_reported_ = false;
  Clock::time_point check_at_{};
  std::map<std::string, std::pair<TopicPtr, std::string>> described_;  // and its encoding
};

}  // namespace varve::inline v0::stream
