// The servers in an application's process. clients/ tests the protocols.
#include "varve/http/server.hpp"

#include <array>
#include <cstdio>
#include <mutex>
#include <stdexcept>
#include <string>
#include <vector>

#include "support/catch.hpp"
#include "support/temp_dir.hpp"
#include "varve/http/json_server.hpp"

namespace varve::test {
namespace {

// The body, a space and the status.
std::string curl(const http::Server& server, const std::string& path,
                 const std::string& more = "") {
  const std::string command =
      "curl -s --noproxy '*' -w ' %{http_code}' " + more + " http://" + server.address() + path;
  FILE* const pipe = ::popen(command.c_str(), "r");
  REQUIRE(pipe != nullptr);
  std::array<char, 4096> buffer{};
  const std::size_t size = std::fread(buffer.data(), 1, buffer.size(), pipe);
  ::pclose(pipe);
  return {buffer.data(), size};
}

struct SeenRequests final : stream::RequestObserver {
  void completed(const stream::CompletedRequest& request) noexcept override {
    const std::lock_guard lock(mutex);
    std::string& line = lines.emplace_back(request.gateway);
    for (const auto part : {request.operation, request.error, request.topic, request.traceparent})
      line.append("|").append(part);
  }
  std::mutex mutex;
  std::vector<std::string> lines;
};

TEST_CASE("http: a server does not ignore the broker's users", "[http]") {
  const TempDir directory;
  auto broker = stream::Broker::open(directory.path()).value();
  const auto start = [&](const auth::ListenerSecurity& security) {
    return http::Server::start(broker, {.listen = "127.0.0.1:0", .security = security});
  };
  const auto access = auth::AccessControl::open(broker).value();
  const auto unaware = start({}).value();
  const auto aware = start({.access = access}).value();
  CHECK_THAT(curl(unaware, "/v1/cluster"), Catch::EndsWith(" 200"));
  CHECK_THAT(curl(aware, "/v1/cluster"), Catch::EndsWith(" 200"));

  access->set_password("alice", "secret").value();
  CHECK_THAT(curl(unaware, "/v1/cluster"), Catch::EndsWith(" 403"));
  CHECK_THAT(curl(aware, "/v1/cluster"), Catch::EndsWith(" 401"));
  CHECK_THAT(curl(aware, "/v1/cluster", "-u alice:secret"), Catch::EndsWith(" 200"));
  CHECK_THAT(start({}).error().message(), Catch::Contains("allow_anonymous"));
  CHECK_THAT(curl(start({.allow_anonymous = true}).value(), "/v1/cluster"),
             Catch::EndsWith(" 200"));
}

TEST_CASE("http: an application supplies metrics and observes requests", "[http]") {
  const TempDir directory;
  auto broker = stream::Broker::open(directory.path()).value();
  const auto seen = std::make_shared<SeenRequests>();
  const auto metrics = [calls = 0]() mutable -> std::string {
    if (++calls == 2) throw std::runtime_error("no metrics");
    return "up 1\n";
  };
  auto server =
      http::Server::start(broker, {.listen = "127.0.0.1:0", .metrics = metrics, .observer = seen})
          .value();
  CHECK(curl(server, "/metrics") == "up 1\n 200");
  CHECK_THAT(curl(server, "/metrics"), Catch::EndsWith(" 500"));
  CHECK_THAT(curl(server, "/v1/topics/a/records", R"(-H 'traceparent: x' -d '{"value":""}')"),
             Catch::EndsWith(" 200"));
  server.stop();
  CHECK(seen->lines == std::vector<std::string>{"http|get_metrics|||", "http|get_metrics|500||",
                                                "http|produce_records||a|x"});
}

TEST_CASE("http: a closed broker is reported, and stopping releases the port", "[http]") {
  const TempDir directory;
  auto broker = stream::Broker::open(directory.path()).value();
  auto server = http::Server::start(broker, {.listen = "127.0.0.1:0"}).value();
  CHECK(http::JsonServer::start(broker, {.listen = server.address()}).error().code() ==
        std::errc::address_in_use);
  CHECK_THAT(curl(server, "/readyz"), Catch::EndsWith(" 200"));
  broker.close().value();
  CHECK_THAT(curl(server, "/healthz"), Catch::EndsWith(" 200"));
  CHECK_THAT(curl(server, "/readyz"), Catch::EndsWith(" 503"));
  CHECK_THAT(curl(server, "/v1/topics/a/records", R"(-d '{"value":""}')"), Catch::EndsWith(" 503"));
  server.stop();
  server.stop();
  CHECK(http::JsonServer::start(broker, {.listen = server.address()}));
}

TEST_CASE("http: invalid options are refused", "[http]") {
  const TempDir directory;
  auto broker = stream::Broker::open(directory.path()).value();
  for (const http::ServerOptions& options :
       {http::ServerOptions{.listen = "nonsense"}, http::ServerOptions{.listen = "0.0.0.0:0"},
        http::ServerOptions{.listen = "127.0.0.1:0", .limits = {.request_bytes_max = 0}},
        http::ServerOptions{.listen = "127.0.0.1:0", .origins = {"*"}}}) {
    const auto started = http::Server::start(broker, options);
    REQUIRE(!started);
    CHECK(started.error() == Errc::invalid_argument);
  }
  CHECK(!http::JsonServer::start(broker, {.listen = "127.0.0.1:0", .topic = "a/b"}));
}

}  // namespace
}  // namespace varve::test
