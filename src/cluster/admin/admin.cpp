#include "varve/cluster/admin.hpp"

#include <algorithm>
#include <utility>

#include "cluster/node/cluster_node.hpp"
#include "cluster/planning/disk_verdict.hpp"
#include "cluster/planning/stop_check.hpp"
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

  // What a release before 0.4 knows of the nodes. One before 0.3 has only the description.
  Result<std::map<NodeId, NodeReport>> last_reports() const {
    VARVE_TRY_ASSIGN(const ClusterDescription all, ask(message::Describe{}));
    const auto conditions = ask(message::ListHealth{});
    if (!conditions && conditions.error() != stream::Errc::invalid_request)
      return conditions.error();
    std::map<NodeId, NodeReport> reports;
    for (const auto& [node, condition] : conditions.value_or(NodeConditions()))
      reports[node].condition = condition;
    for (const NodeDescription& node : all.nodes) {
      NodeReport& report = reports[node.id];
      report.serves = node.alive;
      if (node.alive && node.disk_full) report.condition = full_disk_condition();
    }
    return reports;
  }

  Result<StopExplanation> check_stop(const message::CheckStop& check) const {
    auto explained = ask(check);
    if (explained || explained.error() != stream::Errc::invalid_request) return explained;
    VARVE_TRY_ASSIGN(const auto reports, last_reports());
    if (!reports.contains(check.node)) return no_such_node(check.node).error();
    VARVE_TRY_ASSIGN(auto described, ask(message::ListPartitions{}));
    return explain_stop_of(check.node, std::move(described), reports);
  }

  // For a release before 0.4. An upgraded node has the whole list, and any other tells its own level.
  Result<ClusterVersions> ask_each_version() const {
    VARVE_TRY_ASSIGN(const ClusterDescription all, ask(message::Describe{}));
    ClusterVersions versions;
    for (const NodeDescription& node : all.nodes) {
      NodeVersion& found = versions.nodes.emplace_back(NodeVersion{node.id});
      if (!node.alive) continue;
      Impl other{node.address, options};
      other.options.timeout = std::min(options.timeout, Millis(2000));
      auto listed = other.ask(message::ListVersions{});
      if (listed) return listed;
      if (listed.error() != stream::Errc::invalid_request) continue;
      const auto reply = other.call(encode_request({{}, message::AskRelease{}}));
      if (const auto release = older_release(decode_response<Release>(reply)))
        found = {node.id, release->version, release->level};
    }
    return versions;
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
  auto copies = impl_->ask(message::ListCopies{});
  if (!copies && copies.error() == stream::Errc::invalid_request) return all;  // release 0.1
  if (!copies) return copies.error();
  for (NodeCopies& one : *copies) {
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

Result<StopCheck> Admin::check_stop(std::int32_t node) const {
  VARVE_TRY_ASSIGN(StopExplanation explained, explain_stop(node));
  return std::move(explained.check);
}

Result<StopExplanation> Admin::explain_stop(std::int32_t node) const {
  return impl_->check_stop({node, false});
}

Result<StopExplanation> Admin::reserve_stop(std::int32_t node) const {
  return impl_->check_stop({node, true});
}

Result<ClusterVersions> Admin::versions() const {
  auto listed = impl_->ask(message::ListVersions{});
  if (listed || listed.error() != stream::Errc::invalid_request) return listed;
  return impl_->ask_each_version();
}

Result<std::uint32_t> Admin::finish_upgrade() const {
  const auto outcome = impl_->ask(message::Submit{command::FinishUpgrade{}});
  if (outcome) return outcome->result;
  // A single broker refuses every request with this code.
  if (outcome.error() != stream::Errc::invalid_request || !impl_->ask(message::Hello{}))
    return outcome.error();
  return Error(stream::Errc::unsupported_version,
               "a node runs a release before 0.4; find it with 'varve node list', and upgrade it "
               "first");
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
