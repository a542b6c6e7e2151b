// Admin: inspects a cluster, and moves replicas between its nodes.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/stream/broker.hpp"
#include "varve/tls.hpp"

namespace varve::inline v0::cluster {

// The log of all consumer groups and transactions is listed and moved as partition 0 of this topic,
// and the metadata is listed likewise. No real topic can have these names.
inline constexpr std::string_view coordinator_topic = "(coordinator)";
inline constexpr std::string_view metadata_topic = "(metadata)";

struct NodeDescription {
  std::int32_t id = -1;
  std::string address{};
  std::string rack{};
  std::map<std::string, std::string, std::less<>> endpoints{};  // HOST:PORT by listener name
  std::string state{};                                          // active, draining, decommissioned
  bool alive = false;
  bool disk_full = false;
  bool votes = false;          // in elections of the controller
  std::uint32_t replicas = 0;  // including the coordinator's and those that are moving away
  std::uint32_t leaders = 0;
  // Folders in its directory that may hold the only copy of acknowledged records. The node counts
  // as unhealthy until an operator has moved or deleted them.
  std::vector<std::string> kept_copies{};
};

struct ClusterDescription {
  std::string id{};
  std::int32_t controller = -1;  // -1: none is known
  std::int32_t coordinator = -1;
  std::vector<NodeDescription> nodes{};  // ordered by id

  // Counts of partitions, including the coordinator.
  std::uint32_t partitions = 0;
  std::uint32_t leaderless = 0;
  std::uint32_t under_replicated = 0;  // fewer replicas are in sync than the replication factor
  std::uint32_t moving = 0;            // zero once all reassignments are complete
};

struct ReplicaDescription {
  std::int32_t node = -1;
  bool votes = false;  // or will, once it is added
  bool in_sync = false;
  bool adding = false;
  bool removing = false;
  std::int64_t lag_records = -1;  // -1: unknown
};

struct PartitionDescription {
  std::string topic{};
  std::int32_t partition = 0;
  std::int32_t leader = -1;  // -1: none is known
  std::int32_t leader_epoch = 0;
  std::uint32_t replication_factor = 0;  // RF
  std::uint32_t write_quorum = 0;        // W; R is RF - W + 1
  bool moving = false;
  std::vector<ReplicaDescription> replicas{};  // the first is the preferred leader
};

// A partition that has lost its majority.
struct PartitionRecovery {
  std::string topic{};
  std::int32_t partition = 0;
  std::int32_t survivor = -1;  // the node whose copy is kept; -1: there is none, so it starts empty
};

// Whether a node can do its work. docs/operations/health.md describes each state.
struct NodeHealth {
  std::int32_t node = -1;
  // up, catching-up, disk-slow, disk-full, disk-hung, disk-failed, cut-off, no-majority or down
  std::string state{};
  std::string reason{};  // with a remedy, for people; empty while it is up
  // How long a sync takes on its disk; nullopt if it is down.
  std::optional<std::chrono::microseconds> sync_latency{};
  // How far its clock is ahead of the cluster's time, or behind if negative; nullopt as above.
  std::optional<std::chrono::milliseconds> clock_skew{};
};

// The partitions that would refuse writes while a node is stopped.
struct StopExplanation {
  // They have no leader, or too few other replicas that are in sync, can write and reach each other.
  // Wait until there are none.
  std::vector<PartitionDescription> blocking{};
  // Their replication factor or write quorum always needs the node, so waiting does not help.
  std::vector<PartitionDescription> unprotected{};
  // For people: the faults of the other nodes, if a partition is blocking.
  std::vector<std::string> causes{};
};

// The release that a node runs. For one that is down, it is what the asked node last heard.
struct NodeVersion {
  std::int32_t node = -1;
  std::string version{};             // such as "0.6.0"; empty: unknown
  std::uint32_t protocol_level = 0;  // the latest that it supports; 0: unknown
  bool auto_upgrade = true;          // Options::auto_upgrade
};

struct ClusterVersions {
  // The level that the cluster uses. A node may run any release that supports it. 0: unknown.
  std::uint32_t protocol_level = 0;
  std::vector<NodeVersion> nodes{};  // ordered by id
};

struct AdminOptions {
  std::string name = "varve";  // Options::name
  std::optional<Tls> tls{};
  bool insecure = false;  // allow plain text off loopback
  std::chrono::milliseconds timeout = std::chrono::seconds(30);
};

// Every call blocks, and may be made from any thread. Descriptions are those of the node that is
// asked. A change returns once the controller has stored it; replicas move afterwards, also across
// restarts, and describe() shows the progress.
//
// A refused change has a stream::Errc and changes nothing. After stream::Errc::request_timed_out or
// varve::Errc::indeterminate the outcome is unknown. stream::Errc::broker_not_available means that
// the node is not ready, and says why.
class VARVE_EXPORT Admin {
 public:
  // Asks the node whose cluster listener is at HOST:PORT.
  explicit Admin(std::string address, AdminOptions options = {});
  // Asks a node of this process, from open_broker().
  explicit Admin(const stream::Broker& broker);

  Result<ClusterDescription> describe() const;

  // Ordered by topic and partition. Without a topic: all, with the coordinator and the metadata.
  Result<std::vector<PartitionDescription>> partitions(std::string_view topic = {}) const;

  // Of all nodes, ordered by id.
  Result<std::vector<NodeHealth>> health() const;

  // Whether a node can be stopped now. The other nodes test their disks and links for it, which
  // takes up to six election timeouts if one hangs. It reserves nothing, so stop one node at a time.
  // A node whose disk has failed or hangs can always be stopped. Errors: broker_id_not_registered.
  Result<StopExplanation> explain_stop(std::int32_t node) const;
  // The same for callers that do not know of each other. If nothing is blocking, the node counts for
  // no other's stop for 30 s, within which the caller must stop it. Two calls at once may both be
  // refused, so repeat it after a random pause.
  Result<StopExplanation> reserve_stop(std::int32_t node) const;

  // The release of each node, and the cluster's protocol level.
  Result<ClusterVersions> versions() const;

  // Raises the cluster's protocol level to the latest, and returns that. This cannot be undone: nodes
  // of earlier releases are then refused. It is needed only if a node has turned
  // Options::auto_upgrade off. Errors: unsupported_version (a node runs an earlier release, or does
  // not respond).
  Result<std::uint32_t> finish_upgrade() const;

  // Moves all replicas off a node. It may be stopped once its state is "decommissioned". Errors:
  // invalid_replication_factor (too few nodes would remain), broker_id_not_registered.
  Result<void> decommission_node(std::int32_t node) const;

  // Makes a draining or decommissioned node active again. Moves that have begun continue.
  Result<void> recommission_node(std::int32_t node) const;

  // Deletes a node that is decommissioned or down. It cannot come back with its directory. Its
  // replicas are rebuilt on other nodes, as soon as there are enough. Errors: invalid_request (it is
  // up), not_enough_replicas (a partition needs it for a majority; `force` overrides that).
  Result<void> remove_node(std::int32_t node, bool force = false) const;

  // Moves a partition to the given nodes, whose number becomes its replication factor. The first is
  // the preferred leader. Errors: invalid_replica_assignment, unknown_topic_or_partition.
  Result<void> reassign(std::string_view topic, std::int32_t partition,
                        std::vector<std::int32_t> nodes) const;

  // Moves it back. Errors: no_reassignment_in_progress.
  Result<void> cancel_reassignment(std::string_view topic, std::int32_t partition) const;

  // Changes the replication factor of all partitions of a topic, and chooses the nodes. Errors:
  // invalid_replication_factor, unknown_topic_or_partition.
  Result<void> set_replicas(std::string_view topic, std::uint32_t replicas) const;

  // Evens out replicas and preferred leaders over the active nodes that are up, for example after
  // nodes were added. Replicas on a node that is down move to others; a partition for which there is
  // no other node stays as it is. Returns the number of partitions that change.
  Result<std::uint32_t> rebalance() const;

  // Restarts each partition that has lost a majority of its voters for good from its most complete
  // replica. Acknowledged records that this replica lacks are lost. Only removed nodes and wiped
  // disks count as lost: a partition with a replica on a node that is merely down is left alone.
  // Returns the partitions, and with `dry_run` changes nothing.
  Result<std::vector<PartitionRecovery>> recover_partitions(bool dry_run = false) const;

 private:
  struct Impl;
  std::shared_ptr<const Impl> impl_;
};

}  // namespace varve::inline v0::cluster
