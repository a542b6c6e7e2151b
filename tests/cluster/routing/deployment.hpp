// A single node or a cluster of three with the topic "t", for rules that hold in both.
#pragma once

#include "cluster/test_cluster.hpp"
#include "stream/transactional_client.hpp"
#include "varve/raft/node.hpp"

namespace varve::stream {

// The clock stands still, also across a restore.
class Deployment final : public ServiceCalls {
 public:
  explicit Deployment(std::int32_t size, std::uint32_t replicas = 0) : nodes(size) {
    for (std::int32_t id = 1; id <= size; ++id) {
      BrokerOptions& options = nodes.node(id).broker_options;
      options.environment = clock;
      options.expiration_interval = 50ms;
      options.groups.offset_retention = 7 * 24h;
      options.topic_defaults = {{"segment.bytes", "65536"}};
      nodes.node(id).options.balance_leaders = false;
    }
    start();
    nodes[1].create_topic("t", {.replicas = replicas}).value();
  }

  bool is_cluster() const { return nodes.size() > 1; }
  Service& service() override { return nodes.service(nodes.any()); }

  // As Kafka clients reach them.
  Service& coordinator() {
    return is_cluster() ? nodes.service(coordinator_node()).direct() : service();
  }
  Service& leader() { return is_cluster() ? nodes.service(leader_node()).direct() : service(); }

  std::int32_t coordinator_node() {
    return await_node([](Service& node) { return node.ask(ListGroups{}).error == Errc::none; });
  }
  std::int32_t leader_node() {
    return await_node([](Service& node) { return node.ask(ListOffset{{"t", 0}}).status.ok(); });
  }

  void move_coordinator(std::int32_t to) {
    move("_coordinator", to, [this] { return coordinator_node(); });
  }
  void move_leader(std::int32_t to) {
    move(folder(), to, [this] { return leader_node(); });
  }
  std::string folder() { return "t-0." + to_text(service().catalog().topic("t")->id); }

  void start() {
    if (is_cluster()) return nodes.start();
    auto& only = nodes.node(1);
    only.broker.emplace(Broker::open(only.directory, only.broker_options).value());
  }

  // These stop all nodes and start them again.
  void back_up() { copy_all("", ".backup"); }
  void restore_files() { copy_all(".backup", ""); }
  // As from a snapshot of the file system, which a node cannot detect.
  void restore() {
    for (std::int32_t id = 1; id <= nodes.size(); ++id)
      std::filesystem::remove_all(nodes.node(id).directory.string() + ".backup/_stamp");
    restore_files();
  }

  // The only file in the node's folder `_stamp`.
  std::string stamp(std::int32_t id) {
    Strings names;
    for (const auto& file :
         std::filesystem::directory_iterator(nodes.node(id).directory / "_stamp"))
      names.push_back(file.path().filename());
    return names.size() == 1 ? names.front() : "";
  }
  // Waits until the node has replaced a stamp that was copied.
  void await_new_stamp(std::int32_t id, const std::string& copied) {
    REQUIRE(comes_true([&] {
      const std::string now = stamp(id);
      return now.starts_with("1-") && now != copied;
    }));
  }

  const std::shared_ptr<TestClock> clock = std::make_shared<TestClock>();
  cluster::TestCluster nodes;

 private:
  std::int32_t await_node(const std::function<bool(Service&)>& serves) {
    std::int32_t id = 0;
    REQUIRE(comes_true([&] {
      for (id = 1; id <= nodes.size(); ++id)
        if (nodes.node(id).broker && serves(nodes.service(id).direct())) return true;
      return false;
    }));
    return id;
  }

  void move(const std::string& log, std::int32_t to, const std::function<std::int32_t()>& holder) {
    REQUIRE(comes_true([&] {
      const auto& from = nodes.node(holder());
      if (&from == &nodes.node(to)) return true;
      (void)raft::Cluster(from.options.listen, {.cluster = from.options.name})
          .transfer(log, nodes.node(to).options.listen);
      return false;
    }));
  }

  void copy_all(const std::string& from, const std::string& to) {
    nodes.stop_all();
    for (std::int32_t id = 1; id <= nodes.size(); ++id) {
      const std::string directory = nodes.node(id).directory;
      std::filesystem::remove_all(directory + to);
      std::filesystem::copy(directory + from, directory + to,
                            std::filesystem::copy_options::recursive);
    }
    start();
  }
};

// Joins the group "g" as its only member, which reads "t".
inline MemberRef join_alone(ServiceCalls& at, MemberRef member = {"g"}) {
  const JoinGroup request{
      member, "client", "host", 10min, 10min, "consumer", {{"range", encode_subscription({"t"})}}};
  const auto joined = at.ask(request);
  REQUIRE(joined.error == Errc::none);
  member.generation = joined.generation;
  member.member_id = joined.member_id;
  REQUIRE(at.ask(SyncGroup{member}).error == Errc::none);
  return member;
}

}  // namespace varve::stream
