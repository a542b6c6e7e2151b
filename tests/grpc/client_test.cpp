// grpc::Client against a grpc::Server in the same process.
#include "varve/grpc/client.hpp"

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "support/catch.hpp"
#include "support/temp_dir.hpp"
#include "varve/grpc/server.hpp"

using namespace std::chrono_literals;
using varve::Batch;
using varve::Offset;
using varve::grpc::Client;
using varve::grpc::Server;
namespace stream = varve::stream;

namespace {

// Holds back the response to the first Produce until the client has given up on it.
struct LateResponse final : stream::RequestObserver {
  void completed(const stream::CompletedRequest& request) noexcept override {
    if (request.operation == "Produce" && request.error.empty() && ++produced == 1)
      std::this_thread::sleep_for(2s);
  }
  std::atomic<int> produced{0};
};

struct Rig {
  varve::test::TempDir directory;
  stream::Broker broker = stream::Broker::open(directory.path() / "data").value();
  Server server = Server::start(broker, {.listen = "127.0.0.1:0"}).value();
  Client client = Client::connect({.address = server.address(), .timeout = 2min}).value();
};

}  // namespace

// connect() opens no connection.
TEST_CASE("the gRPC client sends no password unencrypted off this machine", "[grpc]") {
  varve::grpc::ClientOptions options{.address = "127.0.0.1:9094", .user = "a", .password = "b"};
  CHECK(Client::connect(options).has_value());
  SECTION("another host") { options.address = "broker.invalid:9094"; }
  SECTION("a proxy") { options.use_proxy = true; }
  CHECK_THAT(Client::connect(options).error().message(), Catch::Contains("unencrypted"));
  options.insecure = true;
  CHECK(Client::connect(options).has_value());
}

TEST_CASE("the gRPC client writes, reads and commits", "[grpc]") {
  Rig rig;
  Client& client = rig.client;
  client.create_topic("orders", 2, {{"cleanup.policy", "compact"}}).value();
  CHECK(client.create_topic("orders").error() == stream::Errc::topic_already_exists);
  Batch batch;
  batch.add("a", "1").header("h", std::nullopt).timestamp(varve::Timestamp(5ms)).add_tombstone("b");
  CHECK(client.produce("orders", 1, batch).value() == Offset{0});
  CHECK(client.produce("orders", 1, Batch().add("no key")).error() == stream::Errc::invalid_record);
  CHECK(client.produce("orders", 1, batch).value() == Offset{2});

  const auto page = client.consume("orders", 1, {.records_max = 2}).value();
  REQUIRE(page.records.size() == 2);
  CHECK(page.records[0].value == "1");
  CHECK(page.records[0].timestamp == varve::Timestamp(5ms));
  CHECK(page.records[0].headers == std::vector<varve::OwnedHeader>{{"h", std::nullopt}});
  CHECK(!page.records[1].value);

  const stream::Location next{"orders", 1, page.next};
  client.commit("billing", next).value();
  CHECK(client.committed("billing").value() == std::vector{next});
  CHECK(client.consume("orders", 1, {.group = "billing"}).value().records.at(0).offset ==
        Offset{2});
  CHECK(client.partitions("orders").value().at(1).end == Offset{4});
  client.remove_topic("orders").value();
  CHECK(client.topics().value().empty());
}

TEST_CASE("the gRPC client retries a late Produce without a duplicate", "[grpc]") {
  Rig rig;
  const auto late = std::make_shared<LateResponse>();
  const auto server =
      Server::start(rig.broker, {.listen = "127.0.0.1:0", .observer = late}).value();
  auto client =
      Client::connect({.address = server.address(), .timeout = 2min, .attempt_timeout = 1s})
          .value();
  CHECK(client.produce("orders", 0, Batch().add("once")).value() == Offset{0});
  CHECK(late->produced.load() > 1);
  CHECK(client.produce("orders", 0, Batch().add("next")).value() == Offset{1});
}

TEST_CASE("a gRPC call ends at its deadline, and a port has one server", "[grpc]") {
  Rig rig;
  const std::string address = rig.server.address();
  const auto second = Server::start(rig.broker, {.listen = address});
  REQUIRE(!second);
  CHECK(second.error().code() == std::errc::address_in_use);

  rig.client.create_topic("orders").value();
  auto hasty = Client::connect({.address = address, .timeout = 100ms}).value();
  rig.server.stop();
  CHECK(hasty.topics().error() == varve::Errc::timed_out);
  rig.server = Server::start(rig.broker, {.listen = address}).value();
  CHECK(rig.client.topics().value() == std::vector<std::string>{"orders"});
}
