#include "stream/base/node_capacity.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <fstream>
#include <string>

#include <fmt/format.h>

#include "stream/base/context.hpp"
#include "stream/base/memory_shares.hpp"
#include "varve/file_storage.hpp"

namespace varve::inline v0::stream {
namespace {

std::uint64_t descriptors_left(std::uint64_t all, std::uint64_t taken) {
  return all - std::min(all, taken);
}

LogField capacity_field(std::string_view name, std::uint64_t value) {
  return {name, static_cast<std::int64_t>(std::min<std::uint64_t>(value, INT64_MAX))};
}

}  // namespace

void NodeCapacity::open(bool in_cluster) {
  const BrokerOptions& options = context_.options;
  rlimit limit{};
  if (options.descriptors_max != 0) {
    descriptors_ = options.descriptors_max;
  } else if (context_.volume->disk_space() && ::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    descriptors_ = std::min<std::uint64_t>(limit.rlim_cur, descriptors_);
  }
  // The folder, the lock, the active and the next segment, and a replica's state.
  descriptors_per_partition_ = in_cluster ? 5 : 4;
  partitions_in_memory_ = memory_share::partitions.of(options) / ((in_cluster ? 128u : 64u) << 10);
  // An eighth is left for threads, the heap and the older segments that are being read.
  std::ifstream map_count("/proc/sys/vm/max_map_count");
  if (std::uint32_t mappings = 0; context_.volume->disk_space() && map_count >> mappings)
    partitions_in_mappings_ = (mappings - mappings / 8) / (in_cluster ? 4 : 3);
  context_.log(LogLevel::info, "resource_limits",
               {capacity_field("memory_bytes", options.memory_bytes),
                capacity_field("node_partitions_max", partitions_max())});
  if (const std::string directory = context_.volume->describe(); directory.starts_with('/'))
    context_.file_system_risk = file_system_risk(directory);
  if (!context_.file_system_risk.empty())
    context_.log(LogLevel::warn, "broker_file_system_unsafe",
                 {{"what", context_.file_system_risk}});
}

// The reserve is for the broker's own logs, listeners, files that are open briefly, the tier store
// and the other nodes.
std::uint64_t NodeCapacity::unreserved_descriptors() const {
  const std::uint64_t reserve = 64 + std::min<std::uint64_t>(descriptors_ / 16, 1024) + 4 * nodes_;
  return descriptors_left(descriptors_, reserve);
}

std::uint64_t NodeCapacity::partitions_beside(std::uint64_t connections) const {
  // In steps, because a cluster is told of each change.
  const std::uint64_t sixteenths = (16 * connections + descriptors_ - 1) / descriptors_;
  const std::uint64_t taken = std::clamp<std::uint64_t>(sixteenths, 2, 8) * descriptors_ / 16;
  return descriptors_left(unreserved_descriptors(), taken) / descriptors_per_partition_;
}

std::uint32_t NodeCapacity::partitions_max() const {
  std::uint64_t limit = context_.options.node_partitions_max;
  if (limit == 0) limit = std::min(partitions_beside(*connections_), partitions_in_memory_);
  // Idle partitions close their descriptors but keep their mappings, so no setting overrides those.
  return static_cast<std::uint32_t>(std::min(limit, partitions_in_mappings_));
}

std::uint64_t NodeCapacity::connections_max() const {
  const std::uint64_t claimed = partitions_ * descriptors_per_partition_;
  return std::clamp(descriptors_left(unreserved_descriptors(), claimed), descriptors_ / 8,
                    descriptors_ / 2);
}

void NodeCapacity::set_load(std::uint64_t partitions, std::uint64_t nodes) {
  nodes_ = nodes;
  const std::uint64_t before = partitions_.exchange(partitions);
  const auto passes = [&](std::uint64_t mark) { return before <= mark && partitions > mark; };
  if (const std::uint64_t limit = partitions_max(); passes(limit * 4 / 5)) {
    context_.log(LogLevel::warn, "partition_limit_near",
                 {capacity_field("partitions", partitions), capacity_field("limit", limit)});
  }
  if (!passes(partitions_beside(0))) return;
  const std::uint64_t storage =
      partitions * descriptors_per_partition_ + descriptors_ - unreserved_descriptors();
  context_.log(LogLevel::warn, "descriptor_limit_low",
               {capacity_field("limit", descriptors_), capacity_field("needed", 2 * storage)});
}

Status NodeCapacity::admit_partitions(std::uint64_t added) const {
  const std::uint64_t limit = partitions_max();
  if (partitions_ + added <= limit) return {};
  const BrokerOptions& options = context_.options;
  const char* const setting = limit == partitions_in_mappings_   ? "the kernel's vm.max_map_count"
                              : options.node_partitions_max != 0 ? "topics.node_partitions_max"
                              : limit == partitions_in_memory_   ? "broker.memory_bytes"
                              : options.descriptors_max != 0
                                  ? "BrokerOptions::descriptors_max"
                                  : "its limit of open files (ulimit -n)";
  Status refusal{Errc::policy_violation,
                 fmt::format("the node can serve {} partitions and would have {}; use fewer, or "
                             "raise {}",
                             limit, partitions_ + added, setting)};
  report_refusal(refusal);
  return refusal;
}

void NodeCapacity::report_refusal(const Status& refusal) const {
  // A client that creates a topic by using it asks again and again.
  const std::uint64_t count = ++context_.counters.partition_refusals;
  if (count <= 10 || count % 1000 == 0)
    context_.log(LogLevel::warn, "partitions_refused", {{"reason", refusal.message}});
}

std::shared_ptr<void> NodeCapacity::count_connection() {
  ++*connections_;
  return {connections_.get(), [open = connections_](const void*) { --*open; }};
}

void NodeCapacity::count(BrokerCounters& counters) const {
  counters.memory_budget_bytes = context_.options.memory_bytes;
  counters.node_partitions = partitions_;
  counters.node_partitions_max = partitions_max();
  counters.client_connections = *connections_;
  counters.client_connections_max = connections_max();
}

}  // namespace varve::inline v0::stream
