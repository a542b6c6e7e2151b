// varve::cluster: brokers that replicate their topics to each other.
//
//   auto broker = varve::cluster::open_broker("data", {}, {.listen = "127.0.0.1:7401",
//       .peers = {"127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"}}).value();
//   varve::cluster::wait_until_ready(broker, std::chrono::seconds(30)).value();
//   broker.create_topic("orders").value();  // three replicas
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "varve/cluster/options.hpp"
#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/stream/broker.hpp"

namespace varve::inline v0::cluster {

// Opens one node of a cluster in `directory`, which is created if it is missing. Returns without
// waiting for other nodes. The Broker forwards each request to the node that is responsible for it,
// and its close() first hands leadership to other nodes.
//
// Errors: those of stream::Broker::open() and raft::Node::start(). varve::Errc::invalid_argument
// also means that the directory belongs to a single-node broker, to a node with another address or
// cluster name, or to a removed node. stream::Errc::duplicate_broker_registration: another process
// is running at this node's address.
VARVE_EXPORT Result<stream::Broker> open_broker(const std::filesystem::path& directory,
                                                stream::BrokerOptions broker, Options options);
VARVE_EXPORT Result<stream::Broker> open_broker(std::shared_ptr<stream::Volume> volume,
                                                stream::BrokerOptions broker, Options options);

struct NodeStatus {
  bool ready = false;     // it is a member, has the current metadata and serves requests
  std::int32_t id = -1;   // -1 until it is a member
  std::string address{};  // of its cluster listener
  std::string cluster_id{};
  std::string waiting_for{};  // why it is not ready yet, for people

  // Set when the node has stopped for good and should be closed: the cluster refused it (another
  // cluster, a duplicate, a bad certificate) or has removed it.
  std::optional<Error> failure{};
};

// Any thread; does not block. A single-node broker is ready and has no address.
VARVE_EXPORT NodeStatus status(const stream::Broker& broker);

// Errors: NodeStatus::failure, at once; varve::Errc::timed_out, with NodeStatus::waiting_for.
VARVE_EXPORT Result<void> wait_until_ready(const stream::Broker& broker,
                                           std::chrono::milliseconds timeout);

// The first step of Broker::close(), for a process that runs listeners: call it before stopping them,
// so that the node serves each partition until another one leads it. Blocks for up to
// Options::handover_timeout. The node must be closed afterwards. Any thread. It does nothing for a
// single-node broker.
VARVE_EXPORT void hand_over(const stream::Broker& broker);

// Makes an empty directory the only node of a new cluster, with the address and name in `options`.
// open_broker() then starts it, and other nodes can join. Call it once, never at each start: after
// the loss of this node's disk it would found a second cluster. `cipher` is BrokerOptions::cipher.
// Blocks; any thread.
//
// Errors: varve::Errc::locked, varve::Errc::invalid_argument (the directory belongs to a broker or a
// node, or the address has no host or port that others can use), or the system's.
VARVE_EXPORT Result<void> init_cluster(const std::filesystem::path& directory,
                                       const Options& options,
                                       const std::shared_ptr<const Cipher>& cipher = nullptr);
VARVE_EXPORT Result<void> init_cluster(std::shared_ptr<stream::Volume> volume,
                                       const Options& options,
                                       const std::shared_ptr<const Cipher>& cipher = nullptr);

// Converts the directory of a stopped single-node broker, in place, into the only node of a new
// cluster, with the address and name in `options`. Records, offsets, committed group offsets,
// transactions, users and settings are kept. Topics gain replicas as nodes join, up to three.
// There is no way back. After a crash or an error, call it again; until it has succeeded, the
// directory cannot be opened.
//
// Errors: varve::Errc::locked, varve::Errc::invalid_argument (not a single-node broker's directory),
// varve::Errc::corrupt, or the system's.
VARVE_EXPORT Result<void> import_broker(const std::filesystem::path& directory,
                                        const Options& options);

// How far a node's copy of the metadata goes. Greater is more recent.
struct MetadataPosition {
  std::uint32_t recoveries = 0;
  std::uint32_t epoch = 0;
  std::uint64_t index = 0;

  friend auto operator<=>(const MetadataPosition&, const MetadataPosition&) = default;
};

// For choosing the stopped node to recover(). Changes nothing. Errors: those of recover().
VARVE_EXPORT Result<MetadataPosition> metadata_position(const std::filesystem::path& directory);

// For when a majority of the metadata voters is lost for good: makes the stopped node in `directory`
// the only voter. Call it on one node only. Changes to topics and users that this node lacks are
// lost. Once it runs, the other nodes copy its metadata. Continue with Admin::remove_node() and
// Admin::recover_partitions().
//
// Errors: varve::Errc::locked, varve::Errc::invalid_argument (not a member's directory).
VARVE_EXPORT Result<void> recover(const std::filesystem::path& directory);

// The last three for a directory that BrokerOptions::cipher encrypts. `cipher` may be null. They fail
// with varve::Errc::unsupported_format if it lacks a key.
VARVE_EXPORT Result<void> import_encrypted_broker(const std::filesystem::path& directory,
                                                  const Options& options,
                                                  const std::shared_ptr<const Cipher>& cipher);
VARVE_EXPORT Result<MetadataPosition> encrypted_metadata_position(
    const std::filesystem::path& directory, const std::shared_ptr<const Cipher>& cipher);
VARVE_EXPORT Result<void> recover_encrypted(const std::filesystem::path& directory,
                                            const std::shared_ptr<const Cipher>& cipher);

}  // namespace varve::inline v0::cluster
