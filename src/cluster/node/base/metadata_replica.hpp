// MetadataReplica: this node's copy of the metadata table.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "cluster/node/base/node_core.hpp"
#include "stream/table/replicated_table.hpp"

namespace varve::inline v0::cluster {

// Any thread. The ports run on the strand, in order, and not for a table that has been closed.
class MetadataReplica {
 public:
  struct Ports {
    std::function<void(const Changes&, std::uint64_t position)> on_change{};
    std::function<void(std::optional<stream::Leadership>)> on_leadership{};
    std::function<void(const Replication&)> on_replication{};
  };

  MetadataReplica(NodeCore& core, Ports ports) : core_(core), ports_(std::move(ports)) {}

  // These two block. After the broker has begun to close, open() fails.
  Result<void> open(const Identity& identity);
  Result<void> close();

  // Null while it is closed.
  std::shared_ptr<stream::ReplicatedTable> table() const;

  // `done` runs on the strand, after on_change for all below `position`.
  void await(std::uint64_t position, Millis timeout, Done<Status> done);
  // Whether it has failed since open() because another member knew of entries that it has lost.
  bool is_old_copy() const { return is_old_copy_; }

 private:
  std::atomic<bool> is_old_copy_{false};
  NodeCore& core_;
  const Ports ports_;
  std::mutex opening_mutex_;
  std::atomic<std::uint64_t> opening_{0};
  mutable std::mutex mutex_;
  std::shared_ptr<stream::ReplicatedTable> table_;
};

}  // namespace varve::inline v0::cluster
