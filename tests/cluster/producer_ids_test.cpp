// The ids of producers without transactions.
#include <set>

#include "cluster/test_cluster.hpp"

namespace varve::cluster {
namespace {

// As a Kafka client asks for it.
stream::InitProducerResult ask_producer_id(TestCluster& nodes, std::int32_t node) {
  return nodes.service(node).direct().ask(stream::InitProducer{});
}

std::int64_t producer_id_from(TestCluster& nodes, std::int32_t node) {
  stream::InitProducerResult result;
  REQUIRE(comes_true([&] {
    result = ask_producer_id(nodes, node);
    return result.status.code != stream::Errc::coordinator_load_in_progress;
  }));
  REQUIRE(result.status.code == stream::Errc::none);
  return result.producer.id;
}

}  // namespace

TEST_CASE("cluster: every node hands out producer ids, or asks for a retry", "[cluster]") {
  TestCluster nodes;
  nodes.start();
  std::set<std::int64_t> ids;
  for (const int node : {1, 2, 3}) CHECK(ids.insert(producer_id_from(nodes, node)).second);
  nodes.wipe(2);
  nodes.wipe(3);
  CHECK(ask_producer_id(nodes, 1).status.code == stream::Errc::coordinator_load_in_progress);
}

}  // namespace varve::cluster
