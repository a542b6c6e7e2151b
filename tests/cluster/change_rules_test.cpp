#include "cluster/metadata/change_rules.hpp"

#include "support/catch.hpp"

namespace varve::cluster {
namespace {

TEST_CASE("metadata: a change that could lose a replica breaks a rule", "[metadata]") {
  const Assignment old{.replicas = {1, 2},
                       .factor = 2,
                       .voters = 2,
                       .write_quorum = 2,
                       .version = 5,
                       .start_offset = 9};
  Metadata metadata;
  REQUIRE(metadata.apply(
      {put(ClusterRecord{4}), put(NodeRecord{1, "a:1"}), put(NodeRecord{2, "b:1"}),
       put(NodeRecord{3, "c:1"}), put(metadata_group, old), put(coordinator_group, old)},
      1));
  Assignment next = old;
  const auto rule = [&] {
    return std::string(find_broken_rule(metadata, {put(coordinator_group, next)}));
  };
  next.replicas = {1, 3};
  CHECK_THAT(rule(), Catch::Contains("until the move has ended"));
  next.moving = true;
  next.leaving = {2};
  CHECK(rule().empty());
  next.replicas = {1, 7};
  CHECK_THAT(rule(), Catch::Contains("known nodes"));
  next.replicas = {1, 2};
  CHECK_THAT(rule(), Catch::Contains("at most one replica"));
  next.start_offset = 0;
  CHECK_THAT(rule(), Catch::Contains("start offset"));
  next.version = 4;
  CHECK_THAT(rule(), Catch::Contains("version"));
  CHECK_FALSE(find_broken_rule(metadata, {put(ClusterRecord{3})}).empty());
}

}  // namespace
}  // namespace varve::cluster
