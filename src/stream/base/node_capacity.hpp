// NodeCapacity: how many partitions and client connections a node can serve.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "stream/api/common.hpp"
#include "stream/api/counters.hpp"

namespace varve::inline v0::stream {

struct Context;

// Each partition has a claim on all the descriptors that it can need, even while it is idle.
// Connections get the rest, but at least an eighth and at most half of the limit.
//
// Thread-safe after open(). Until then it limits nothing.
class VARVE_EXPORT NodeCapacity {
 public:
  explicit NodeCapacity(Context& context) : context_(context) {}

  void open(bool in_cluster);

  // Sets the partitions or replicas on this node, and the number of nodes in its cluster.
  void set_load(std::uint64_t partitions, std::uint64_t nodes = 0);
  // It falls while connections use more than their eighth.
  std::uint32_t partitions_max() const;
  // Errc::policy_violation, which is also reported, if `added` more partitions do not fit.
  Status admit_partitions(std::uint64_t added) const;
  void report_refusal(const Status& refusal) const;

  // As in Service.
  std::shared_ptr<void> count_connection();
  bool has_excess_connections() const { return *connections_ > connections_max(); }

  void count(BrokerCounters& counters) const;

 private:
  std::uint64_t unreserved_descriptors() const;
  std::uint64_t partitions_beside(std::uint64_t connections) const;
  std::uint64_t connections_max() const;

  Context& context_;
  std::uint64_t descriptors_ = UINT32_MAX;
  std::uint64_t descriptors_per_partition_ = 1;
  std::uint64_t partitions_in_memory_ = UINT32_MAX;
  std::uint64_t partitions_in_mappings_ = UINT32_MAX;
  std::atomic<std::uint64_t> partitions_{0};
  std::atomic<std::uint64_t> nodes_{0};
  const std::shared_ptr<std::atomic<std::uint64_t>> connections_ =
      std::make_shared<std::atomic<std::uint64_t>>(0);
};

}  // namespace varve::inline v0::stream
