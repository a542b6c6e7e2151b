#include "varve/cluster/admin.hpp"

#include <algorithm>
#include <utility>

#include "cluster/node/cluster_node.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {

struct Admin::Impl {
  Result<stream::Buffer> call(stream::Buffer request) const {
    if (!service) return raft::call_node(address, std::move(request), options);
    ClusterNode* const node = ClusterNode::of(*service);
    if (node == nullptr) return stream::not_a_cluster().error();
    return stream::wait_for<stream::Buffer>([&](Done<stream::Buffer> done) {
      node->agent().receive(
          {}, std::move(request),
          at_least_once(std::move(done), encode_refusal(stream::closed_status())));
    });
  }

  template <class M>
  Result<typename M::Response> ask(M message) const {
    const auto reply = call(encode_request({{}, std::move(message)}));
    if (!reply) return reply.error();
    auto response = decode_response<typename M::Response>(reply);
    if (!response.status.ok()) return response.status.error();
    return std::move(response.value);
  }

  Result<void> submit(Command command) const {
    VARVE_TRY(ask(message::Submit{std::move(command)}));
    return {};
  }

  std::string address{};
  raft::Cluster::Options options{};
  std::shared_ptr<stream::Service> service{};  // instead of the address
};

Admin::Admin(std::string address, AdminOptions options)
    : impl_(std::make_shared<const Impl>(Impl{
          std::move(address),
          {std::move(options.name), std::move(options.tls), options.insecure, options.timeout}})) {}

Admin::Admin(const stream::Broker& broker)
    : impl_(std::make_shared<const Impl>(Impl{{}, {}, broker.service()})) {}

Result<ClusterDescription> Admin::describe() const {
  VARVE_TRY_ASSIGN(ClusterDescription all, impl_->ask(message::Describe{}));
  VARVE_TRY_ASSIGN(auto copies, impl_->ask(message::ListCopies{}));
  for (NodeCopies& one : copies) {
    const auto node = std::ranges::find(all.nodes, one.node, &NodeDescription::id);
    if (node != all.nodes.end()) node->kept_copies = std::move(one.folders);
  }
  return all;
}

Result<std::vector<PartitionDescription>> Admin::partitions(std::string_view topic) const {
  return impl_->ask(message::ListPartitions{std::string(topic)});
}

Result<std::vector<NodeHealth>> Admin::health() const {
  VARVE_TRY_ASSIGN(const NodeConditions conditions, impl_->ask(message::ListHealth{}));
  std::vector<NodeHealth> all;
  for (const auto& [node, condition] : conditions) {
    all.push_back({node, std::string(stream::to_text(condition.health)), condition.reason});
    if (condition.sync_us >= 0) all.back().sync_latency.emplace(condition.sync_us);
    if (condition.clock_ms >= 0) all.back().clock_skew.emplace(condition.clock_skew_ms);
  }
  return all;
}

Result<StopExplanation> Admin::explain_stop(std::int32_t node) const {
  return impl_->ask(message::CheckStop{node, false});
}

Result<StopExplanation> Admin::reserve_stop(std::int32_t node) const {
  return impl_->ask(message::CheckStop{node, true});
}

Result<ClusterVersions> Admin::versions() const { return impl_->ask(message::ListVersions{}); }

Result<std::uint32_t> Admin::finish_upgrade() const {
  VARVE_TRY_ASSIGN(const Outcome outcome, impl_->ask(message::Submit{command::FinishUpgrade{}}));
  return outcome.result;
}

Result<void> Admin::decommission_node(std::int32_t node) const {
  return impl_->submit(command::Drain{node, false});
}

Result<void> Admin::recommission_node(std::int32_t node) const {
  return impl_->submit(command::Drain{node, true});
}

Result<void> Admin::remove_node(std::int32_t node, bool force) const {
  return impl_->submit(command::RemoveNode{node, force});
}

Result<void> Admin::reassign(std::string_view topic, std::int32_t partition,
                             std::vector<std::int32_t> nodes) const {
  if (nodes.empty())
    return Error(stream::Errc::invalid_replica_assignment,
                 "a partition needs at least one replica");
  return impl_->submit(command::Reassign{{std::string(topic), partition}, std::move(nodes)});
}

Result<void> Admin::cancel_reassignment(std::string_view topic, std::int32_t partition) const {
  return impl_->submit(command::Reassign{{std::string(topic), partition}, {}});
}

Result<void> Admin::set_replicas(std::string_view topic, std::uint32_t replicas) const {
  return impl_->submit(command::SetReplicas{std::string(topic), replicas});
}

Result<std::uint32_t> Admin::rebalance() const {
  VARVE_TRY_ASSIGN(const Outcome outcome, impl_->ask(message::Submit{command::Rebalance{}}));
  return outcome.result;
}

Result<std::vector<PartitionRecovery>> Admin::recover_partitions(bool dry_run) const {
  return impl_->ask(message::Recover{dry_run});
}

}  // namespace varve::inline v0::cluster
