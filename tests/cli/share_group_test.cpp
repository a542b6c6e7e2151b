// The command with share groups, and with what holds a group back.
#ifdef VARVE_CLI_CLIENT

#include <atomic>
#include <random>

#include <nlohmann/json.hpp>

#include "command.hpp"
#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "support/temp_dir.hpp"
#include "varve/kafka/server.hpp"
#include "varve/stream/broker.hpp"

namespace varve::test {

TEST_CASE("cli: share groups are listed, described and reset", "[cli][client]") {
  const TempDir directory;
  auto broker = stream::Broker::open(directory.path() / "data").value();
  const auto server = kafka::Server::start(broker, {.listen = "127.0.0.1:0"}).value();
  const auto group = [&](Arguments arguments) {
    arguments.insert(arguments.begin(), "group");
    arguments.insert(arguments.end(), {"--json", "--broker", server.address()});
    return run_varve(arguments);
  };
  const auto object = [&](const Arguments& arguments) {
    return nlohmann::json::parse(group(arguments).out);
  };
  const auto take = [](stream::ShareConsumer& worker) {
    return worker.next(std::chrono::minutes(1)).value().value().location();
  };
  auto producer = broker.producer().value();
  for (int i = 0; i < 3; ++i) producer.append("jobs", {.value = bytes("job")}).value();
  {
    auto worker = broker.share_consumer({"jobs"}, {.group = "workers"}).value();
    take(worker);
    worker.acknowledge(take(worker)).value();
    worker.commit().value();
    CHECK(object({"list"}) == nlohmann::json{{"group", "workers"},
                                             {"type", "share"},
                                             {"state", "Stable"},
                                             {"members", 1},
                                             {"lag", 2}});
    auto described = object({"describe", "workers"});
    CHECK(described["members"][0]["host"] == "in-process");
    CHECK(described["partitions"][0]["committed_offset"] == 0);
    CHECK(described["partitions"][0]["end_offset"] == 3);
    CHECK_THAT(group({"reset", "workers", "--to", "end"}).err, Catch::Contains("active members"));
    CHECK_THAT(group({"delete", "workers", "--dry-run"}).err, Catch::Contains("active members"));
  }
  CHECK(object({"reset", "workers", "--to", "end", "--dry-run"})["new_offset"] == 3);
  CHECK(object({"reset", "workers", "--to", "1"})["old_offset"] == 0);
  auto worker = broker.share_consumer({"jobs"}, {.group = "workers"}).value();
  CHECK(take(worker).offset.value == 1);
}

TEST_CASE("cli: an open transaction and a missing dead-letter topic are named", "[cli][client]") {
  struct SetClock final : Environment {
    Timestamp now() noexcept override { return Timestamp(std::chrono::seconds(seconds)); }
    std::uint64_t random() noexcept override { return std::random_device()(); }
    std::atomic<std::int64_t> seconds{1'700'000'000};
  };
  const auto clock = std::make_shared<SetClock>();
  stream::BrokerOptions options;
  options.environment = clock;
  const TempDir directory;
  auto broker = stream::Broker::open(directory.path() / "data", options).value();
  const auto server = kafka::Server::start(broker, {.listen = "127.0.0.1:0"}).value();
  const auto ask = [&](Arguments arguments) {
    arguments.insert(arguments.end(), {"--broker", server.address()});
    return run_varve(arguments);
  };
  broker.create_topic("dead", {}).value();
  broker.configure_group("workers", {{"errors.deadletterqueue.topic.name", "dead"}}).value();
  CHECK(ask({"health"}).out == "healthy\n");
  ask({"topic", "delete", "dead"});
  CHECK_THAT(ask({"health"}).out, Catch::Contains("'workers' without 'dead'"));

  broker.create_topic("t", {}).value();
  ask({"group", "reset", "g", "--topic", "t", "--to", "start"});
  auto producer =
      broker.producer({.transactional_id = "id", .transaction_timeout = std::chrono::minutes(15)})
          .value();
  auto open = producer.begin().value();
  producer.send("t", {.value = bytes("open")}).value();
  producer.flush().value();
  const Arguments topic{"topic", "describe", "t", "--json"};
  const Arguments group{"group", "describe", "g", "--json"};
  RunningVarve waiting(
      {"consume", "t", "--follow", "--broker", server.address(), "--timeout", "5s"});
  // Whether that is a fault is for the broker to say.
  const auto described = ask(topic);
  CHECK_THAT(described.out, Catch::Contains(R"("held_back":1)"));
  CHECK(described.err.empty());
  CHECK(ask(group).err.empty());
  CHECK_THAT(ask({"consume", "t"}).err, Catch::Contains("stopped before the end of topic 't'"));
  CHECK(waiting.errors().empty());

  clock->seconds += 40;
  const std::string finding = "began 40 s ago holds back consumers of partition 0 of 't'";
  CHECK_THAT(ask({"health"}).out, Catch::Contains(finding));
  CHECK_THAT(ask(topic).out, Catch::Contains(finding));
  CHECK_THAT(ask(group).err, Catch::Contains(finding));
  CHECK_THAT(ask({"consume", "t"}).err,
             Catch::Contains(finding) && Catch::Contains("--uncommitted"));
  CHECK(ask({"consume", "t", "--uncommitted"}).err.empty());
  CHECK(comes_true([&] { return waiting.errors().find(finding) != std::string::npos; }));
  open.commit().value();
  // The marker follows the reply to the commit.
  CHECK(comes_true([&] { return ask(group).err.empty(); }));
  CHECK_THAT(ask(topic).out, !Catch::Contains("held_back"));
}

}  // namespace varve::test

#endif
