// Settings of a broker and of its topics.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "varve/environment.hpp"
#include "varve/logger.hpp"
#include "varve/options.hpp"
#include "varve/stream/tiering.hpp"

namespace varve::inline v0::stream {

// Topic settings by Kafka's names, such as {"retention.ms", "86400000"}, as listed in
// docs/reference/stream-options.md. An unknown name or a bad value is Errc::invalid_config.
using TopicConfig = std::map<std::string, std::string, std::less<>>;

// How many of a partition's RF replicas store a record before it is acknowledged (W).
enum class Quorum : std::uint8_t {
  balanced,         // a majority: fail-over is automatic and loses nothing
  write_optimized,  // one less, but at least 1. With W = 1 there is no automatic fail-over.
  read_optimized,   // all: a dead replica stops writes until it is replaced
};

struct TopicOptions {
  std::uint32_t partitions = 1;

  // Per partition. Sets retention.bytes and retention.ms; a zero leaves the broker's default.
  Retention retention{};

  // Sets cleanup.policy, min.cleanable.dirty.ratio, delete.retention.ms and, unless they are zero,
  // min.compaction.lag.ms and max.compaction.lag.ms. Every record then needs a key.
  std::optional<Compaction> compaction{};

  // Any other settings. They override the other fields.
  TopicConfig config{};

  // Copies of each partition in a cluster (RF). 0: three, or one on each node if there are fewer.
  // A single node refuses more than one.
  std::uint32_t replicas = 0;

  // W as a preset, or as a number from 1 to RF; not both. They set write.quorum.
  Quorum quorum = Quorum::balanced;
  std::uint32_t write_quorum = 0;
};

struct GroupLimits {
  // How long the first rebalance of an empty group waits for more members.
  std::chrono::milliseconds initial_rebalance_delay = std::chrono::seconds(3);
  std::chrono::milliseconds session_timeout_min = std::chrono::seconds(6);
  std::chrono::milliseconds session_timeout_max = std::chrono::minutes(30);

  // Committed offsets are deleted when their group has had no members for this long. By default
  // they stay until their group or their topic is deleted, or the group is evicted.
  static constexpr std::chrono::milliseconds forever = std::chrono::days(36'500);
  std::chrono::milliseconds offset_retention = forever;
  std::uint32_t offset_metadata_bytes_max = 4096;
  std::uint32_t members_max = 10'000;  // of one group
  std::uint32_t groups_max = 250'000;

  // The partitions that share groups read, counted once for each group.
  std::uint32_t share_partitions_max = 100'000;

  // For Kafka consumers with group.protocol=consumer, which take these two from the broker. Both
  // must be positive. Members heartbeat at least twice per session timeout.
  std::chrono::milliseconds consumer_session_timeout = std::chrono::seconds(45);
  std::chrono::milliseconds consumer_heartbeat_interval = std::chrono::seconds(5);

  // For groups, their members and their offsets; 0: a share of the broker's memory. Near the limit,
  // groups without members are evicted if all their offsets are below their partitions' starts. If
  // that frees too little, new ones get Errc::policy_violation.
  std::uint64_t memory_bytes = 0;
};

struct TransactionLimits {
  std::chrono::milliseconds timeout_max = std::chrono::minutes(15);

  // An idle transactional id, and a partition's state of an idle producer, are deleted after this.
  std::chrono::milliseconds id_expiration = std::chrono::hours(7 * 24);
  std::chrono::milliseconds producer_expiration = std::chrono::hours(24);
  std::uint32_t ids_max = 100'000;

  // For transactional ids; 0: a share of the broker's memory. Near this limit or `ids_max`, idle
  // ids are evicted, which fences their producers. If none is idle: Errc::policy_violation.
  std::uint64_t memory_bytes = 0;
  // For what a node's partitions know of producers; 0 as above. Near the limit, a producer's first
  // batch for a partition gets Errc::policy_violation.
  std::uint64_t producer_memory_bytes = 0;
};

// What a broker does at DiskLimits::bytes_max.
enum class WhenFull : std::uint8_t {
  refuse,         // producers get Errc::storage_error until there is space
  delete_oldest,  // deletes the oldest segments of topics that are neither compacted nor tiered
};

// The disk space of one node. See docs/operations/disk-space.md.
struct DiskLimits {
  // For all files of the broker, including the reserve: at least 32 MiB. 0: the whole volume.
  std::uint64_t bytes_max = 0;
  WhenFull when_full = WhenFull::refuse;  // delete_oldest needs `bytes_max`

  // What producers leave free for offset commits, transaction markers and administration: from
  // 4 MiB to half of `bytes_max`. 0: a sixteenth of the space, from 8 to 256 MiB.
  std::uint64_t reserve_bytes = 0;
};

struct BrokerOptions {
  // Create a topic, with `default_partitions`, when a client first uses it.
  bool auto_create_topics = true;
  std::uint32_t default_partitions = 1;

  // Settings of topics that do not set them. Without any, records are kept forever.
  TopicConfig topic_defaults{};

  // Of all topics together. See also `node_partitions_max`.
  std::uint32_t partitions_max = 100'000;

  // The largest size of a batch after decompression, and of the batches that one fetch returns.
  std::uint32_t uncompressed_batch_bytes_max = 64u << 20;
  std::uint32_t fetch_bytes_max = 16u << 20;

  // Consumers see only records that are on disk. Records appended with Ack::os are flushed at once
  // if a consumer waits for them, and otherwise after this time.
  std::chrono::milliseconds flush_delay{50};

  // Threads for disk work, at least 3. The broker has one more for timers.
  std::uint32_t threads = 6;

  GroupLimits groups{};
  TransactionLimits transactions{};

  // How often expired offsets, transactional ids and producer states are deleted.
  std::chrono::milliseconds expiration_interval = std::chrono::minutes(1);

  std::shared_ptr<Logger> logger{};  // receives the events of the broker and of all its logs

  // Wall-clock time and random numbers; null: the system's. Timeouts use the steady clock.
  std::shared_ptr<Environment> environment{};

  TierOptions tier{};

  // Set it to a new text of up to 200 bytes, the same on all nodes, when starting from a snapshot
  // of the file system; a copy of the files is detected without it. Each name fences the
  // transactional producers once: the snapshot may lack the beginning of their transactions.
  // A cluster waits for all nodes, and continues from their most complete copies. The name may stay.
  std::string restore_name{};

  // Encrypts the records, the broker's own state and the archive, as Options::cipher does. All
  // nodes of a cluster need every key that any of them encrypts with.
  std::shared_ptr<const Cipher> cipher{};

  // Partitions share their syncs through a Journal, and this is its write_back_bytes: at least
  // 64 KiB. With 0, or on a Volume that is not a directory, each partition syncs its own files.
  std::uint64_t journal_bytes = 256u << 20;

  // How many partitions a node remembers for Kafka's consumers, in fetch sessions and for fetches
  // from followers. Each takes about 400 bytes. Further consumers send full fetches to the leader.
  std::uint32_t fetch_cache_partitions_max = 200'000;

  // In a cluster, a leader sends a Kafka consumer to an in-sync replica in the consumer's rack.
  bool fetch_from_followers = true;

  // Sizes the memory budgets of the broker and its servers, except those that are set. At least
  // 32 MiB; 0: default_memory_bytes(). docs/reference/configuration.md lists the shares.
  std::uint64_t memory_bytes = 0;
  // Among how many servers their share of `memory_bytes` is divided. At least 1.
  std::uint32_t server_count = 2;

  // The file descriptors for the broker and its servers, at least 128. 0: the soft RLIMIT_NOFILE
  // when the broker is opened, or no limit on a Volume without disk_space().
  std::uint32_t descriptors_max = 0;
  // The partitions or replicas on this node; more are refused with Errc::policy_violation.
  // 0: as many as `descriptors_max` and `memory_bytes` allow.
  std::uint32_t node_partitions_max = 0;

  DiskLimits disk{};

  // JournalOptions::direct_io of the broker's journal.
  bool journal_direct_io = true;

  // Options::reuse_segments of the partitions. WhenFull::delete_oldest turns it off.
  std::optional<bool> reuse_segments{};
};

// Three quarters of the limit of the process's cgroup or of the machine's memory, whichever is less,
// but at least 32 MiB. Thread-safe; each call reads the limit again.
VARVE_EXPORT std::uint64_t default_memory_bytes();

}  // namespace varve::inline v0::stream
