// Catalog: the topics, nodes and stored values of a broker. Every node serves these by itself.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "stream/api/cluster.hpp"
#include "stream/api/topics.hpp"

namespace varve::inline v0::stream {

inline Status not_a_cluster() {
  return {Errc::invalid_request, "this broker is a single node; start it with a cluster address"};
}

inline Status still_declaring() {
  return {Errc::leader_not_available, "this node is creating its declared topics; try again"};
}

// A LocalCatalog or a ClusterCatalog. The rules of Service for threads and callbacks apply.
class VARVE_EXPORT Catalog {
 public:
  explicit Catalog(const BrokerOptions& options) : options_(options) {}
  Catalog(const Catalog&) = delete;
  Catalog& operator=(const Catalog&) = delete;
  virtual ~Catalog() = default;

  const BrokerOptions& options() const { return options_; }  // `environment` is never null
  virtual std::string cluster_id() const = 0;

  // The cluster. The defaults are those of a single node, whose view is null.
  virtual ClusterViewPtr cluster() const { return nullptr; }
  // Errors: Errc::leader_not_available.
  virtual void describe_quorum(const Done<Result<MetadataQuorum>>& done);
  // Tells the other nodes the HOST:PORT at which clients reach a listener of this node.
  virtual void advertise(const std::string& /*listener*/, const std::string& /*endpoint*/) {}
  // These four complete when the controller has stored the request; replicas move afterwards.
  virtual void reassign(const ReassignRequest& /*request*/, const Done<Status>& done) {
    done(not_a_cluster());
  }
  virtual void rebalance(const Done<Status>& done) { done(not_a_cluster()); }
  virtual void decommission_node(std::int32_t /*node*/, const Done<Status>& done) {
    done(not_a_cluster());
  }
  // Deletes a decommissioned or dead node from the cluster.
  virtual void remove_node(std::int32_t /*node*/, const Done<Status>& done) {
    done(not_a_cluster());
  }
  // Has the partition's first replica lead it. Errors: Errc::election_not_needed,
  // Errc::preferred_leader_not_available.
  virtual void elect_leader(const TopicPartition& /*partition*/, const Done<Status>& done) {
    done({Errc::election_not_needed});
  }
  virtual std::vector<Reassignment> reassignments() const { return {}; }  // ordered by partition
  virtual std::vector<ReplicaLag> replica_lag(const TopicMetadata& /*topic*/) const { return {}; }

  // Topics. There are no internal topics.
  virtual std::vector<TopicPtr> topics() const = 0;         // ordered by name
  virtual TopicPtr topic(std::string_view name) const = 0;  // null if it does not exist
  virtual TopicPtr topic(const Uuid& id) const = 0;
  // Finds a topic, or creates it if `create` and BrokerOptions::auto_create_topics are both set.
  virtual void resolve_topic(const std::string& name, bool create, Done<TopicResult> done);
  virtual void create_topic(CreateTopicRequest request, Done<TopicResult> done) = 0;
  virtual void delete_topic(std::string name, Done<Status> done) = 0;
  virtual void add_partitions(std::string name, std::int32_t total, bool validate_only,
                              Done<Status> done) = 0;
  virtual void place_partitions(const PlacePartitionsRequest& request, const Done<Status>& done) {
    add_partitions(request.topic, request.total, request.validate_only, done);
  }

  // Topics that get these counts and settings whenever they are created through this node. Call it
  // before any client uses the catalog.
  void declare(std::vector<CreateTopicRequest> topics) { declared_ = std::move(topics); }
  // While it is set, this node is not ready and creates no topic on first use.
  void set_declaring(bool declaring) noexcept { declaring_ = declaring; }
  bool is_declaring() const noexcept { return declaring_; }

  // For resolve_settings(): the defaults that other nodes impose, because they keep more.
  virtual TopicConfig topic_overrides() const { return {}; }
  // Settings by Kafka's names, ordered by name. See broker_settings.hpp for changing a node's.
  std::vector<ConfigEntry> describe_config(const TopicMetadata& topic) const;
  std::vector<ConfigEntry> describe_broker_config() const;
  virtual void alter_config(AlterConfigRequest request, Done<Status> done) = 0;

  // Small durable values, such as users and ACLs. A `space` is a short name without '/'. One write
  // is atomic, has at most 256 KiB, and is visible once it is on disk. The revision grows with each
  // write to any space, before `done` is called: compare it to know when a cache is stale.
  std::optional<std::string> value(std::string_view space, std::string_view key) const;
  // Those whose key begins with `prefix`, ordered by key.
  std::vector<KeyValue> values(std::string_view space, std::string_view prefix = {}) const;
  virtual std::uint64_t values_revision() const = 0;
  virtual void write_values(std::string space, std::vector<KeyValue> changes,
                            Done<Status> done) = 0;

 protected:
  // For create_topic(). Logs what it overrides.
  void apply_declaration(CreateTopicRequest& request) const;

 private:
  // These read the metadata table.
  virtual std::optional<std::string> get(std::string_view key) const = 0;
  virtual std::vector<KeyValue> scan(std::string_view prefix) const = 0;

  const BrokerOptions& options_;
  std::vector<CreateTopicRequest> declared_;
  std::atomic<bool> declaring_{false};
};

}  // namespace varve::inline v0::stream
