// The vocabulary of topics and consumer groups.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/record.hpp"
#include "varve/stream/options.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::stream {

// The place of a record.
struct Location {
  std::string topic{};
  std::uint32_t partition = 0;
  Offset offset{};

  friend bool operator==(const Location&, const Location&) = default;
};

// A record that a Consumer returned. It borrows from that Consumer.
struct Message {
  std::string_view topic{};
  std::uint32_t partition = 0;
  RecordView record{};
};

// Which records of transactions a consumer sees.
enum class Isolation : std::uint8_t {
  read_uncommitted,  // all, also those of open and aborted transactions
  read_committed,    // those of committed transactions; an open one holds back later records
};

struct ReplicaInfo {
  std::int32_t node = 0;
  bool in_sync = false;
  std::optional<std::uint64_t> lag{};  // committed records that it lacks, as last reported
};

struct PartitionReplicas {
  std::optional<std::int32_t> leader{};  // a node; unset while there is none
  std::vector<ReplicaInfo> replicas{};   // during a move, the old and the new ones
};

// A single node is node 1, and has the only replica.
struct TopicReplication {
  std::uint32_t replicas = 1;      // RF
  std::uint32_t write_quorum = 1;  // W
  std::uint32_t read_quorum = 1;   // R = RF - W + 1: any R replicas have all acknowledged records
  std::vector<PartitionReplicas> partitions{};
};

struct TopicInfo {
  std::string name{};
  std::vector<OffsetRange> partitions{};  // the offsets that can be read; empty if it is offline
  TopicConfig config{};                   // the settings that the topic itself sets
  TopicReplication replication{};
};

// For each partition of the topics in which a group has an offset or a member. Until the first
// commit, the position is the start of the partition.
struct GroupPosition {
  Location committed{};   // the next record that the group reads
  std::uint64_t lag = 0;  // offsets between that and the end of the partition
};

struct GroupInfo {
  std::string name{};
  std::string state{};                 // Empty, PreparingRebalance, CompletingRebalance or Stable
  std::vector<std::string> members{};  // their ids
  std::vector<GroupPosition> positions{};
};

// A partition that an open transaction includes.
struct TransactionPartition {
  std::string topic{};
  std::uint32_t partition = 0;
  // Of the transaction's first record. Unset if it has none yet, or the partition is offline.
  std::optional<Offset> first_offset{};
  std::uint64_t held_back = 0;  // offsets from there on, which read_committed consumers wait for
};

// A transaction that has begun, and has not ended in all its partitions.
struct TransactionInfo {
  std::string transactional_id{};
  std::string state{};  // Ongoing, PrepareCommit or PrepareAbort
  Timestamp start_time{};
  std::chrono::milliseconds age{0};      // by the broker's clock
  std::chrono::milliseconds timeout{0};  // the age at which the broker aborts it
  std::vector<TransactionPartition> partitions{};
};

}  // namespace varve::inline v0::stream
