// Messages of the control plane that arrive late or twice change nothing.
#include <thread>

#include "cluster/protocol/messages.hpp"
#include "cluster/test_cluster.hpp"
#include "raft/node/node_control.hpp"

namespace varve::cluster {
namespace {

// Sends a message in the name of node `from`, as a slow network would deliver an earlier one.
template <class M>
Response<typename M::Response> deliver(TestCluster& nodes, std::int32_t from, std::int32_t to,
                                       M message) {
  const std::string address = nodes.node(to).options.listen;
  const auto greeting = decode_response<Greeting>(
      raft::call_node(address, encode_request({{}, message::Hello{}}), {}));
  const raft::Node sender = raft::Node::start({.address = nodes.node(from).options.listen}).value();
  const auto reply = stream::wait_for<Result<stream::Buffer>>([&](const auto& done) {
    raft::NodeControl(sender).call(
        address, encode_request({greeting.value.cluster, std::move(message)}), patience, done);
  });
  return decode_response<typename M::Response>(reply);
}

GroupId start_with_group(TestCluster& nodes) {
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 1}).value();
  append_values(nodes[1], "t", numbered(0, 3));
  nodes.settle();
  return {nodes.service(1).catalog().topic("t")->id, 0};
}

}  // namespace

TEST_CASE("cluster: a command that its sender no longer awaits is dropped", "[cluster][late]") {
  TestCluster nodes;
  start_with_group(nodes);
  const std::int32_t controller = nodes.leader(metadata_topic);
  const auto response = deliver(nodes, controller % 3 + 1, controller,
                                message::Execute{7, command::DeleteTopic{"t"}});
  CHECK(response.status.code == stream::Errc::request_timed_out);
  CHECK(all_values(nodes[controller], "t") == numbered(0, 3));
}

TEST_CASE("cluster: a late request to discard does not delete a member", "[cluster][late]") {
  TestCluster nodes;
  const GroupId group = start_with_group(nodes);
  const std::int32_t leader = nodes.leader("t");
  const std::int32_t follower = leader % 3 + 1;
  const auto epoch = nodes.admin().partitions("t").value().at(0).leader_epoch;
  CHECK(deliver(nodes, leader, follower, message::Discard{group, 0, std::uint32_t(epoch)}).value);
  std::this_thread::sleep_for(2 * nodes.node(1).options.election);
  CHECK(nodes.node(follower).events->count("replica_discarded") == 0);
}

TEST_CASE("cluster: a late report does not replace a newer one", "[cluster][late]") {
  TestCluster nodes;
  const GroupId group = start_with_group(nodes);
  const std::int32_t leader = nodes.leader("t");
  const std::int32_t other = leader % 3 + 1;
  const auto epoch = std::uint32_t(nodes.admin().partitions("t").value().at(0).leader_epoch);
  const std::uint64_t boot = deliver(nodes, other, leader, message::Hello{}).value.boot;

  message::Report first{.node = leader, .boot = boot, .ready = true, .sequence = 1};
  first.groups = {{group, 0, epoch, true, 0, false, {leader}}};
  REQUIRE(deliver(nodes, leader, other, first).status.ok());
  const auto listed = Admin(nodes[other]).partitions("t").value().at(0);
  CHECK(std::ranges::count(listed.replicas, true, &ReplicaDescription::in_sync) == 3);
}

}  // namespace varve::cluster
