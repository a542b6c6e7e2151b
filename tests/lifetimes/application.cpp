// application ADDRESS OWNER: starts every module, leaves records in flight, and lets OWNER
// destroy all handles. With `check` instead, it verifies that those records are stored.
#include <openssl/rand.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <memory>
#include <string>
#include <string_view>

#include "varve/auth/access_control.hpp"
#include "varve/cluster/broker.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/encrypt/keys.hpp"
#include "varve/grpc/client.hpp"
#include "varve/grpc/server.hpp"
#include "varve/http/json_server.hpp"
#include "varve/http/server.hpp"
#include "varve/journal.hpp"
#include "varve/kafka/server.hpp"
#include "varve/telemetry/monitor.hpp"
#include "varve/tier/archive.hpp"
#include "varve/tier/stores.hpp"
#include "varve/varve.hpp"

namespace {

using namespace varve;

constexpr std::uint64_t queued_records = 2000;

void require(bool holds, const char* what) {
  if (holds) return;
  std::fprintf(stderr, "failed: %s\n", what);
  std::_Exit(1);
}

std::shared_ptr<const Cipher> cipher() {
  const encrypt::Key keys[] = {{1, {std::byte{7}}}};
  return encrypt::make_cipher(keys, 1).value();
}

Tls tls() { return {"certificate.pem", "key.pem", "certificate.pem"}; }

Log open_log() {
  Options options;
  options.cipher = cipher();
  options.compression = {compress::zstd()};
  options.journal = Journal::open("journal").value();
  return Log::open("log", options).value();
}

stream::Broker open_broker(const std::string& address) {
  stream::BrokerOptions options;
  options.cipher = cipher();
  if (address.empty()) return stream::Broker::open("broker", options).value();
  cluster::Options node;
  node.listen = address;
  node.peers = {node.listen};
  node.tls = tls();
  if (!std::filesystem::exists("broker")) cluster::init_cluster("broker", node, cipher()).value();
  stream::Broker broker = cluster::open_broker("broker", options, node).value();
  cluster::wait_until_ready(broker, std::chrono::minutes(1)).value();
  return broker;
}

template <class Server, class ServerOptions>
Server serve(stream::Broker& broker, ServerOptions options) {
  options.listen = "127.0.0.1:0";
  options.security.tls = tls();
  options.security.allow_anonymous = true;
  return Server::start(broker, options).value();
}

// The application's own HTTP server stands in for the object store and the trace collector. It
// refuses their requests, but only after a TLS handshake.
std::string ask_store(const std::string& endpoint) {
  tier::StoreOptions options{.endpoint = endpoint, .region = "test", .ca_file = tls().authority};
  options.retry.attempts = 1;
  options.variable = [](const std::string& name) {
    return name == "AWS_ACCESS_KEY_ID" || name == "AWS_SECRET_ACCESS_KEY" ? "test" : "";
  };
  const auto listed = tier::open_store("s3://bucket", options).value()->list("", {});
  return listed ? "" : listed.error().message();
}

struct Application {
  explicit Application(const std::string& address) : broker(open_broker(address)) {
    for (const char* topic : {"batched", "other"}) broker.create_topic(topic).value();
    use_modules();
    log.append({.value = bytes("first")}).value();
    log.roll().value();
    archive.push(log).value();
    producer.send("batched", {.value = bytes("last")}).value();
  }
  ~Application() {
    if (at_exit) use_modules();
    for (std::uint64_t i = 0; i < queued_records; ++i)
      log.append_async({.value = bytes("queued")}, {}, {}).value();
  }

  void use_modules() {
    const Record record{.value = bytes("value")};
#ifdef VARVE_TEST_WITH_GRPC
    client.produce("other", 0, {&record, 1}).value();
    varve::grpc::Client::connect({rpc.address(), tls()}).value().topics().value();
#endif
    access->set_password("user", "a long password").value();
    for (const auto& codec : compress::all_codecs())
      broker.producer({.compression = {codec}}).value().append("other", record).value();
    serve<kafka::Server>(broker, kafka::ServerOptions()).stop();
    require(ask_store(url).find("404") != std::string::npos, "the store's request is answered");
    require(!broker.create_topic("other").error().message().empty(), "errors have a text");
  }

  bool at_exit = false;
  Log log = open_log();
  tier::Archive archive = tier::Archive::open(tier::open_store("archive").value()).value();
  stream::Broker broker;
  std::shared_ptr<auth::AccessControl> access = auth::AccessControl::open(broker).value();
  kafka::Server listener = serve<kafka::Server>(broker, kafka::ServerOptions());
  http::JsonServer json =
      serve<http::JsonServer>(broker, http::JsonServerOptions{.topic = "other"});
  http::Server web = serve<http::Server>(broker, http::ServerOptions());
  std::string url = "https://" + web.address();
  std::shared_ptr<telemetry::Monitor> monitor =
      telemetry::Monitor::start(broker, {.tracing = {.endpoint = url, .ca_file = tls().authority}})
          .value();
#ifdef VARVE_TEST_WITH_GRPC
  varve::grpc::Server rpc =
      serve<varve::grpc::Server>(broker, varve::grpc::ServerOptions{.observer = monitor});
  varve::grpc::Client client = varve::grpc::Client::connect({rpc.address(), tls()}).value();
#endif
  stream::Producer producer = broker.producer().value();
};

std::unique_ptr<Application> application;

void check(const std::string& address) {
  const Log log = open_log();
  require(log.recovery().clean, "the log was closed");
  require(log.end_offset().value == queued_records + 1, "the log has all records");
  stream::Broker broker = open_broker(address);
  stream::Consumer consumer = broker.consumer({"batched"}).value();
  require(consumer.next(std::chrono::seconds(30)).value().has_value(), "the batch was flushed");
}

void end_in_handler(std::string_view owner) {
  std::promise<void> returned;
  const auto ended = std::make_shared<std::promise<void>>();
  const auto end = [ended, call = returned.get_future().share()](const auto&...) {
    call.wait();
    application.reset();
    ended->set_value();
  };
  const std::future<void> destroyed = ended->get_future();
  if (owner == "append") application->producer.append_async("other", {}, end).value();
  if (owner == "password") application->access->check_password("user", "wrong", "host", end);
  if (owner == "download") application->archive.try_load({0}, end).value();
  returned.set_value();
  destroyed.wait();
}

}  // namespace

int main(int argc, char** argv) {
  require(argc == 3, "two arguments");
  const std::string address = argv[1];  // of the cluster node; empty: a single broker
  const std::string_view owner = argv[2];
  std::array<unsigned char, 1> random{};
  require(RAND_bytes(random.data(), 1) == 1, "the application uses OpenSSL first");
  if (owner == "check") {
    check(address);
    return 0;
  }
  application = std::make_unique<Application>(address);
  application->at_exit = owner == "global";
  if (owner != "global") end_in_handler(owner);
}
