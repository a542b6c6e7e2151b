#include "kafka/shared_address.hpp"

#include "kafka/rig.hpp"

namespace varve::kafka {
namespace {

TEST_CASE("kafka: an address that another node advertises too is a finding", "[kafka][health]") {
  stream::ClusterView view{.ready = true, .self = 3};
  for (const std::int32_t id : {1, 2, 3}) {
    view.nodes.push_back({.id = id,
                          .address = "host" + std::to_string(id) + ":7400",
                          .endpoints = {{"kafka", ":9092"}},
                          .alive = true});
  }
  const auto verdict = [&](const char* host) -> std::string {
    stream::Findings all;
    add_shared_address_finding(view, {"kafka", host, 9092, "0.0.0.0", 9092}, all);
    return all.empty() ? "fine" : all.at(0).stops_serving ? "unready" : all.at(0).check;
  };
  CHECK(verdict("") == "fine");
  CHECK(verdict("host2") == "unready");
  SECTION("the other node has taken this one's address") {
    view.nodes[1].endpoints["kafka"] = "host3:9092";
    CHECK(verdict("") == "unreachable");
  }
  SECTION("it is unknown to which of the two it leads") {
    view.nodes[1].endpoints["kafka"] = "public:9092";
    CHECK(verdict("public") == "unreachable");
  }
  SECTION("all nodes share it") {
    view.nodes[0].endpoints["kafka"] = "host2:9092";
    CHECK(verdict("host2") == "unreachable");
  }
  SECTION("this node replaces the other") {
    view.nodes[1].alive = false;
    CHECK(verdict("host2") == "fine");
  }
}

}  // namespace
}  // namespace varve::kafka
