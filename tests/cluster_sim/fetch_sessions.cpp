// A reader that uses a fetch session, and reads from its own node also while that is a follower.
#include "cluster_sim/clients.hpp"
#include "cluster_sim/writes.hpp"
#include "stream/api/service.hpp"

namespace varve::cluster_sim {
namespace {

class SessionReader {
 public:
  SessionReader(World& world, stream::DirectService& service, int node)
      : world_(world),
        service_(service),
        session_(service.open_fetch_session()),
        selector_(service.open_replica_selector(rack_of_node(node))) {}

  // Returns false if the session has ended.
  bool read() {
    if (!session_ || !add_partition()) return false;
    if (positions_.empty()) return true;
    const bool has_batches = finds_batches_without_session();
    auto changes = stream::wait_for<stream::FetchSession::Changes>(
        [&](const auto& done) { session_->fetch(request_for({}, 300ms), done); });
    if (changes.is_last) return false;
    if (has_batches && changes.results.empty())
      violate("a fetch session misses no batch", "a fetch without it has found one");
    std::vector<stream::FetchSession::Member> moved;
    std::vector<stream::TopicPartition> removed;
    for (std::size_t i = 0; i < changes.members.size(); ++i) {
      stream::FetchSession::Member& member = changes.members[i];
      if (see(member.wanted, std::move(changes.results[i])))
        moved.push_back(member);
      else
        removed.push_back(member.wanted.from);
    }
    return session_->update(moved, removed);
  }

 private:
  stream::FetchRequest request_for(std::vector<stream::FetchPartition> partitions,
                                   stream::Millis wait) const {
    return {.partitions = std::move(partitions),
            .isolation = stream::Isolation::read_committed,
            .wait = wait,
            .selector = selector_};
  }

  stream::FetchPartition wanted_of(PartitionId id) const {
    return {world_.ledger.partitions()[id].address(), positions_.at(id), 16'000};
  }

  bool has_replica(const stream::TopicPartition& of, bool as_leader) const {
    const auto cluster = service_.catalog().cluster();
    const auto topic = service_.catalog().topic(of.topic);
    if (!cluster || !topic) return topic != nullptr;
    const auto& partition = topic->partitions.at(static_cast<std::size_t>(of.partition));
    return as_leader ? partition.leader == cluster->self
                     : std::ranges::count(partition.in_sync, cluster->self) != 0;
  }

  bool add_partition() {
    const PartitionId id = scheduler().random().below(world_.ledger.partitions().size());
    const Ledger::Partition& partition = world_.ledger.partitions()[id];
    if (positions_.contains(id) || !has_replica(partition.address(), false)) return true;
    positions_[id] = std::max<std::int64_t>(partition.end() - 10, 0);
    return session_->update({{wanted_of(id)}}, {});
  }

  bool finds_batches_without_session() {
    std::vector<stream::FetchPartition> all;
    all.reserve(positions_.size());
    for (const auto& entry : positions_) all.push_back(wanted_of(entry.first));
    const auto found = stream::wait_for<stream::FetchResult>(
        [&](const auto& done) { service_.fetch(request_for(std::move(all), 0ms), done); });
    return std::ranges::any_of(found, [](const auto& one) { return !one.batches.empty(); });
  }

  // Returns whether the partition stays in the session.
  bool see(stream::FetchPartition& wanted, stream::FetchedPartition fetched) {
    const PartitionId id =
        world_.ledger.find(wanted.from.topic, static_cast<std::uint32_t>(wanted.from.partition));
    if (!fetched.status.ok() || fetched.preferred_replica >= 0) {
      positions_.erase(id);
      return false;
    }
    if (!fetched.batches.empty())
      count(has_replica(wanted.from, true) ? "client.session_fetched" : "client.follower_fetched");
    positions_[id] = wanted.offset =
        see_fetched(world_, id, positions_.at(id), std::move(fetched)).value();
    return true;
  }

  World& world_;
  stream::DirectService& service_;
  const std::shared_ptr<stream::FetchSession> session_;
  const std::shared_ptr<stream::ReplicaSelector> selector_;
  std::map<PartitionId, std::int64_t> positions_;
};

}  // namespace

Result<void> read_in_session(World& world, stream::Broker& broker, int node) {
  SessionReader reader(world, broker.service()->direct(), node);
  do {
    pace(world, 700ms);
  } while (reader.read());
  return Error(stream::Errc::broker_not_available, "the fetch session has ended");
}

}  // namespace varve::cluster_sim
