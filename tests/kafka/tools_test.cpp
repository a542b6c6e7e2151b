// The requests of Kafka's stock tools on a single node.
#include "kafka/tools_suite.hpp"
#include "kafka/wire/pattern_syntax.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {

TEST_CASE("kafka tools: a single node serves them, and keeps its settings") {
  const TempDir directory;
  for (const bool restarted : {false, true}) {
    auto broker = stream::Broker::open(directory.path()).value();
    const auto server = kafka::Server::start(broker, {.listen = "127.0.0.1:0"}).value();
    KafkaClient client(server);
    if (!restarted) {
      broker.create_topic("x").value();
      check_tool_requests(server, 1, 1);
      CHECK(alter_node(client, "1", leader_rate, "5") == Code::none);
    }
    CHECK(node_setting(client, "1", leader_rate) == "5/2");
  }
}

TEST_CASE("kafka tools: group settings without an effect are checked and accepted") {
  KafkaRig rig;
  for (const char* name : {"consumer.assignment.interval.ms", "share.assignment.interval.ms",
                           "streams.num.standby.replicas"}) {
    CHECK(rig.broker.configure_group("g", {{name, "1"}}));
    CHECK_FALSE(rig.broker.configure_group("g", {{name, "soon"}}));
  }
  const auto name_of = [&](std::size_t size) {
    return rig.broker.configure_group("g", {{"streams.assignor.name", std::string(size, 'a')}});
  };
  CHECK(name_of(249));
  CHECK_THAT(name_of(250).error().message(), Catch::Contains("249 bytes"));
}

TEST_CASE("kafka tools: a pattern may name its groups as in Java") {
  CHECK(wire::to_re2_syntax(R"([a]\Qb\E(?<c>d)\\(?<e>f))") == R"([a]\Qb\E(?P<c>d)\\(?P<e>f))");
  for (const char* same :
       {"\\(?<a", "[(?<]", "[^](?<]", "[[:alpha:](?<]", "\\Q(?<", "(?<=a)", "\\"})
    CHECK(wire::to_re2_syntax(same) == same);
}

}  // namespace varve::test
