#include "cluster_settings.hpp"

#include "component.hpp"
#include "server_log.hpp"

#ifdef VARVE_CLI_CLUSTER
#include "varve/cluster/admin.hpp"
#include "varve/cluster/broker.hpp"
#endif

namespace varve::cli::serve {

void ClusterSettings::declare(Settings& settings) {
  settings.add_address("cluster.listen", options_.listen)
      .add_flag("--cluster", "HOST:PORT", "Be a node of a cluster, and listen here for the others");
  Setting& advertise = settings.add_text("cluster.advertise", options_.address);
  advertise.field = "cluster.address";
  advertise.add_flag(
      "--cluster-advertise", "HOST:PORT",
      "The permanent address at which the other nodes reach this one (default: --cluster)");
  settings.add_list("cluster.peers", options_.peers)
      .add_flag("--peers", "A,B,C", "The addresses of all nodes that start the cluster together");
  settings.add_list("cluster.join", options_.join)
      .add_flag("--join", "HOST:PORT", "Join the cluster of this node; HOST may be a DNS name");
  settings.add_text("cluster.rack", options_.rack)
      .add_flag("--rack", "NAME", "The node's rack or zone; replicas are spread over racks");
  settings.add_text("cluster.name", options_.name)
      .add_flag("--cluster-name", "NAME", "Refuse nodes with another name (default: varve)");
  settings.add_path("cluster.certificate", tls_.certificate)
      .add_flag("--cluster-certificate", "FILE", "The node's certificate for the other nodes");
  settings.add_path("cluster.key", tls_.key)
      .add_flag("--cluster-key", "FILE", "The private key of that certificate");
  settings.add_path("cluster.authority", tls_.authority)
      .add_flag("--cluster-authority", "FILE", "The CA that signs the certificates of all nodes");
  settings.add_bool("cluster.insecure", options_.insecure);
  settings.add_duration("cluster.election_timeout", options_.election).field = "cluster.election";
  settings.add_duration("cluster.heartbeat_interval", options_.heartbeat).field =
      "cluster.heartbeat";
  settings.add_bool("cluster.balance_leaders", options_.balance_leaders);
  settings.add_duration("cluster.balance_delay", options_.balance_delay, {});
  settings.add_duration("cluster.request_timeout", options_.request_timeout);
  settings.add_duration("cluster.handover_timeout", options_.handover_timeout, {});
  settings.add_duration("cluster.heal_after", options_.heal_after, {});
  settings.add_count("cluster.heal_nodes_max", options_.heal_nodes_max);
  settings.add_duration("cluster.rebalance_after", options_.rebalance_after, {});
  settings.add_count("cluster.auto_moves_max", options_.auto_moves_max);
  settings.add_size("cluster.auto_move_bytes_per_second", options_.auto_move_bytes_per_second);
  settings.add_duration("cluster.snapshot_spread", options_.snapshot_spread, {});
  settings.add_bool("cluster.auto_upgrade", options_.auto_upgrade);
}

Result<void> ClusterSettings::resolve([[maybe_unused]] const Settings& settings, bool insecure) {
  const auto invalid = [](std::string why) {
    return Error(Errc::invalid_argument, std::move(why));
  };
  if (!is_on()) {
    if (options_.peers.empty() && options_.join.empty() && options_.address.empty()) return {};
    return invalid("--peers, --join and --cluster-advertise need --cluster HOST:PORT");
  }
  const bool has_tls = !tls_.certificate.empty();
  if (has_tls == tls_.key.empty() || has_tls == tls_.authority.empty())
    return invalid(
        "TLS between nodes needs all of --cluster-certificate, --cluster-key and "
        "--cluster-authority");
  if (has_tls) options_.tls = tls_;
  options_.insecure = !has_tls && (options_.insecure || insecure);
#ifdef VARVE_CLI_CLUSTER
  return settings.explain("cluster.", cluster::check_node_options(options_));
#else
  return {};
#endif
}

#ifdef VARVE_CLI_CLUSTER

Result<stream::Broker> ClusterSettings::open(const std::filesystem::path& directory,
                                             const stream::BrokerOptions& broker,
                                             const stream::DeclaredTopics& topics) const {
  if (!is_on()) return stream::open_with_declared_settings(directory, broker, topics);
  auto opened = cluster::open_with_declared_settings(directory, broker, options_, topics);
  if (!opened) return with_remedy(opened.error(), "--cluster");
  report(*broker.logger, LogLevel::info, "listening",
         {{"listener", "cluster"}, {"address", cluster::status(*opened).address}});
  return opened;
}

Result<std::optional<std::string>> waiting_for(const stream::Broker& broker) {
  cluster::NodeStatus status = cluster::status(broker);
  if (status.failure) return *std::move(status.failure);
  return status.ready ? std::nullopt : std::optional(std::move(status.waiting_for));
}

void hand_over_leadership(const stream::Broker& broker) { cluster::hand_over(broker); }

#else

Result<stream::Broker> ClusterSettings::open(const std::filesystem::path& directory,
                                             const stream::BrokerOptions& broker,
                                             const stream::DeclaredTopics& topics) const {
  if (!is_on()) return stream::open_with_declared_settings(directory, broker, topics);
  return Error(Errc::invalid_argument,
               "--cluster needs a build with -DVARVE_WITH_RAFT=ON -DVARVE_WITH_CLUSTER=ON");
}

Result<std::optional<std::string>> waiting_for(const stream::Broker& /*broker*/) {
  return std::optional<std::string>();
}

void hand_over_leadership(const stream::Broker& /*broker*/) {}

#endif

}  // namespace varve::cli::serve
