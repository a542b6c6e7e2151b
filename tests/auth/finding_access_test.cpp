// What findings tell a caller who may describe only some topics.
#include "auth/finding_access.hpp"

#include "stream/api/checks.hpp"
#include "stream/api/service.hpp"
#include "support/catch.hpp"
#include "varve/stream/broker.hpp"

namespace varve::test {
namespace {

struct ReaderOfOrders {
  static bool allows(auth::Operation /*operation*/, auth::ResourceType /*type*/,
                     std::string_view name) {
    return name == "orders";
  }
};

TEST_CASE("auth: findings name only the topics that the caller may describe", "[auth]") {
  auto broker = stream::Broker::open(stream::make_memory_volume()).value();
  for (const char* topic : {"orders", "secret-1", "secret-2"}) broker.create_topic(topic).value();
  stream::Findings all;
  for (const std::string topic : {"orders", "secret-1", "secret-2", "(metadata)"})
    all.emplace_back(stream::checks::leaderless, "of '" + topic + "'", "",
                     stream::FindingScope{topic, 0});
  all.emplace_back(stream::checks::dead_letters_blocked, "it's 'secret-1' that fails", "",
                   stream::FindingScope{"orders", 0, "workers"});
  all.back().caused_by = all[1].key();

  auth::hide_denied_findings(ReaderOfOrders(), broker.service()->catalog(), all);
  REQUIRE(all.size() == 4);
  CHECK(all[0].cause == "of 'orders'");
  CHECK(all[1].key() == stream::FindingKey{"leaderless"});
  CHECK(all[1].severity == stream::Severity::error);
  CHECK(all[2].cause == "of '(metadata)'");
  CHECK(all[3].caused_by == all[1].key());
  for (const stream::Finding& one : all) CHECK_THAT(one.cause, !Catch::Contains("secret"));
}

}  // namespace
}  // namespace varve::test
