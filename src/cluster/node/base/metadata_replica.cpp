#include "cluster/node/base/metadata_replica.hpp"

#include <utility>

#include "cluster/planning/planner.hpp"

namespace varve::inline v0::cluster {

Result<void> MetadataReplica::open(const Identity& identity) {
  const std::lock_guard opening(opening_mutex_);
  if (core_.broker.closed) return stream::closed_status().error();
  is_old_copy_ = false;
  core_.transport.relocate(identity.relocation);
  const auto post = [this, serial = ++opening_](stream::Task task) {
    core_.post([this, serial, task = std::move(task)] {
      if (serial == opening_) task();
    });
  };
  stream::ReplicatedTable::Ports ports;
  ports.replicate = [this, log = log_name(metadata_folder, identity.generation),
                     founders = identity.founding ? metadata_founders(identity.founders)
                                                  : std::vector<Founder>()] {
    auto replicator = core_.transport.replicate(log, founders);
    if (replicator)
      raft::NodeControl::set_hooks(**replicator, {.on_old_copy = [this] { is_old_copy_ = true; }});
    return replicator;
  };
  ports.on_change = [this, post, relocation = identity.relocation](const Changes& stored) {
    post([this, changes = with_current_addresses(stored, relocation),
          position = table()->position()] { ports_.on_change(changes, position); });
  };
  ports.on_leadership = [this, post](std::optional<stream::Leadership> leadership) {
    post([this, leadership] { ports_.on_leadership(leadership); });
  };
  ports.on_replication = [this, post](const Replication& state) {
    post([this, state] { ports_.on_replication(state); });
  };
  const auto next =
      std::make_shared<stream::ReplicatedTable>(core_.broker, metadata_folder, std::move(ports));
  {
    const std::lock_guard lock(mutex_);
    table_ = next;
  }
  auto opened = next->open();
  if (opened) return opened;
  (void)next->close();
  {
    const std::lock_guard lock(mutex_);
    table_.reset();
  }
  return opened;
}

Result<void> MetadataReplica::close() {
  const std::lock_guard opening(opening_mutex_);
  ++opening_;
  const auto old = table();
  Result<void> closed = old ? old->close() : Result<void>();
  const std::lock_guard lock(mutex_);
  table_.reset();
  return closed;
}

std::shared_ptr<stream::ReplicatedTable> MetadataReplica::table() const {
  const std::lock_guard lock(mutex_);
  return table_;
}

void MetadataReplica::await(std::uint64_t position, Millis timeout, Done<Status> done) {
  Done<Status> tell = core_.on_strand<Status>(std::move(done));
  const auto current = table();
  if (!current) return tell({stream::Errc::request_timed_out, "this node has no metadata yet"});
  current->await_position(position, timeout, std::move(tell));
}

}  // namespace varve::inline v0::cluster
