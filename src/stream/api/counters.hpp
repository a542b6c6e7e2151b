// The broker's counters. docs/reference/metrics.md has a line for each.
#pragma once

#include <atomic>
#include <cstdint>

// X(name, suffix, help) is the metric varve_broker_<name><suffix>. With the suffix "_total" it is a
// total since the broker was opened, and otherwise a current value.
#define VARVE_BROKER_COUNTERS(X)                                              \
  X(records_in, "_total", "Records appended.")                                \
  X(batches_in, "_total", "Batches appended.")                                \
  X(bytes_in, "_total", "Bytes of appended batches.")                         \
  X(bytes_out, "_total", "Bytes of fetched batches.")                         \
  X(batches_refused, "_total", "Batches refused.")                            \
  X(batches_duplicate, "_total", "Retried batches that were already stored.") \
  X(fetches, "_total", "Fetches.")                                            \
  X(fetch_sessions, "", "Fetch sessions.")                                    \
  X(fetch_cache_partitions, "", "Partitions in the fetch cache.")             \
  X(fetch_cache_refusals, "_total", "Times that the fetch cache was full.")   \
  X(fetch_redirects, "_total", "Consumers sent to a follower.")               \
  X(follower_bytes_out, "_total", "Bytes fetched from followers.")            \
  X(write_cache_losses, "_total", "Partitions resumed after a cache loss.")   \
  X(flushes, "_total", "Flushes of partitions.")                              \
  X(storage_errors, "_total", "Storage errors.")                              \
  X(disk_full, "", "1 while producers are refused for lack of space.")        \
  X(disk_available_bytes, "", "Disk space that producers may still use.")     \
  X(disk_used_bytes, "", "Size of the directory, if it has a limit.")         \
  X(disk_refusals, "_total", "Batches refused for lack of space.")            \
  X(disk_deleted_bytes, "_total", "Bytes deleted to keep the disk limit.")    \
  X(rebalances, "_total", "Rebalances of groups.")                            \
  X(offset_commits, "_total", "Offset commits.")                              \
  X(share_records_delivered, "_total", "Deliveries by share groups.")         \
  X(share_records_accepted, "_total", "Shared records accepted.")             \
  X(share_records_rejected, "_total", "Shared records rejected.")             \
  X(share_records_discarded, "_total", "Records delivered too often.")        \
  X(share_records_delayed, "_total", "Redeliveries that were delayed.")       \
  X(share_dead_letters, "_total", "Records copied to dead-letter topics.")    \
  X(share_dead_letter_errors, "_total", "Failed copies of dead letters.")     \
  X(share_locks_expired, "_total", "Record locks that expired.")              \
  X(transactions_committed, "_total", "Transactions committed.")              \
  X(transactions_aborted, "_total", "Transactions aborted.")                  \
  X(healing_moves, "_total", "Moves begun to replace a lost node.")           \
  X(balancing_moves, "_total", "Moves begun by automatic rebalancing.")       \
  X(healing_paused, "", "1 if too many nodes are down for healing.")          \
  X(healing_blocked_partitions, "", "Partitions that cannot be healed.")      \
  X(backups, "", "Backups that hold records or internal logs on this node.")  \
  X(topics, "", "Topics.")                                                    \
  X(partitions, "", "Partitions.")                                            \
  X(partitions_offline, "", "Partitions that fail their requests.")           \
  X(partitions_damaged, "", "Partitions with records that cannot be read.")   \
  X(node_partitions, "", "Partitions or replicas on this node.")              \
  X(node_partitions_max, "", "Partitions that this node can serve.")          \
  X(partition_refusals, "_total", "Changes refused for a full node.")         \
  X(client_connections, "", "Connections of all listeners.")                  \
  X(client_connections_max, "", "Descriptors for connections.")               \
  X(memory_budget_bytes, "", "The memory that sizes all budgets.")            \
  X(groups, "", "Consumer groups.")                                           \
  X(share_partitions, "", "Partitions of share groups.")                      \
  X(groups_max, "", "The limit of groups.")                                   \
  X(group_memory_bytes, "", "Memory of groups and offsets.")                  \
  X(group_memory_max_bytes, "", "The limit of group memory.")                 \
  X(group_refusals, "_total", "Requests refused at a group limit.")           \
  X(groups_evicted, "_total", "Unused groups evicted.")                       \
  X(offsets_expired, "_total", "Committed offsets that expired.")             \
  X(expiry_delay_seconds, "", "How far expiry is behind the clock.")          \
  X(transactional_ids, "", "Transactional ids.")                              \
  X(transactional_ids_max, "", "The limit of transactional ids.")             \
  X(transaction_memory_bytes, "", "Memory of transactional ids.")             \
  X(transaction_memory_max_bytes, "", "The limit of transaction memory.")     \
  X(transaction_refusals, "_total", "Refusals at a transaction limit.")       \
  X(transactional_ids_evicted, "_total", "Idle transactional ids evicted.")   \
  X(producer_memory_bytes, "", "Memory of producer states.")                  \
  X(producer_memory_max_bytes, "", "The limit of producer memory.")           \
  X(producer_refusals, "_total", "Refusals for lack of producer memory.")     \
  X(transactions_open, "", "Open transactions.")                              \
  X(fetches_waiting, "", "Fetches that wait for records.")

namespace varve::inline v0::stream {

// The values at one time.
struct BrokerCounters {
#define VARVE_FIELD(name, suffix, help) std::uint64_t name = 0;
  VARVE_BROKER_COUNTERS(VARVE_FIELD)
#undef VARVE_FIELD

  // Calls visit(metric, help, value) for each counter.
  void each(const auto& visit) const {
#define VARVE_VISIT(name, suffix, help) visit("broker_" #name suffix, help, name);
    VARVE_BROKER_COUNTERS(VARVE_VISIT)
#undef VARVE_VISIT
  }
};

// What the parts of a broker increment. The numbers of topics, partitions, groups and open
// transactions stay zero here: Service::counters() asks their owners.
struct Counters {
  using Counter = std::atomic<std::uint64_t>;
#define VARVE_FIELD(name, suffix, help) Counter name{0};
  VARVE_BROKER_COUNTERS(VARVE_FIELD)
#undef VARVE_FIELD

  BrokerCounters read() const {
#define VARVE_READ(name, suffix, help) name,
    return {VARVE_BROKER_COUNTERS(VARVE_READ)};
#undef VARVE_READ
  }
};

}  // namespace varve::inline v0::stream
