// Batched produce through gRPC and HTTP, beside the same servers with a broker that stores nothing.
#include <curl/curl.h>

#include <future>
#include <memory>
#include <string>
#include <vector>

#include <varve/grpc/client.hpp>
#include <varve/grpc/server.hpp>
#include <varve/http/server.hpp>

#include "support/discarding_service.hpp"
#include "support/files.hpp"

namespace bench {
namespace {

constexpr std::size_t clients = 4;
constexpr std::size_t batch_records = 500;
constexpr std::size_t record_bytes = 100;

varve::stream::Broker open_broker(const Directory& directory, bool discard) {
  auto broker = varve::stream::Broker::open(directory.path()).value();
  broker.create_topic("bench").value();
  if (discard) varve::stream::DiscardingService::install(broker);
  return broker;
}

// Runs `client(batches)` on several threads, and checks how many records the broker has stored.
template <class Client>
void measure(Sample& sample, const varve::stream::Broker& broker, bool discard, Client client) {
  const std::uint64_t batches = scaled(300);
  const std::uint64_t records = clients * batches * batch_records;
  sample.time(records, [&] {
    std::vector<std::future<void>> running(clients);
    for (auto& one : running) one = std::async(std::launch::async, client, batches);
    for (auto& one : running) one.get();
  });
  require(broker.service()->counters().records_in == (discard ? 0 : records),
          "records are missing");
}

void produce_grpc(Sample& sample, bool discard) {
  const Directory directory;
  auto broker = open_broker(directory, discard);
  const auto server = varve::grpc::Server::start(broker, {.listen = "127.0.0.1:0"}).value();
  const std::string value(record_bytes, 'x');
  const std::vector<varve::Record> batch(batch_records, {.value = varve::bytes(value)});
  measure(sample, broker, discard, [&](std::uint64_t batches) {
    auto client = varve::grpc::Client::connect({.address = server.address()}).value();
    while (batches-- > 0) client.produce("bench", 0, batch).value();
  });
}

std::size_t ignore_reply(char* /*data*/, std::size_t size, std::size_t count, void* /*user*/) {
  return size * count;
}

void produce_http(Sample& sample, bool discard) {
  const Directory directory;
  auto broker = open_broker(directory, discard);
  const auto server = varve::http::Server::start(broker, {.listen = "127.0.0.1:0"}).value();
  const std::string url = "http://" + server.address() + "/v1/topics/bench/records";
  std::string body;
  for (std::size_t i = 0; i < batch_records; ++i)
    body.append(R"({"value":")").append(record_bytes, 'x').append("\"}\n");
  curl_global_init(CURL_GLOBAL_DEFAULT);
  measure(sample, broker, discard, [&](std::uint64_t batches) {
    const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> curl(curl_easy_init(),
                                                                   curl_easy_cleanup);
    curl_easy_setopt(curl.get(), CURLOPT_URL, url.c_str());
    curl_easy_setopt(curl.get(), CURLOPT_PROXY, "");
    curl_easy_setopt(curl.get(), CURLOPT_POSTFIELDS, body.c_str());
    curl_easy_setopt(curl.get(), CURLOPT_FAILONERROR, 1L);
    curl_easy_setopt(curl.get(), CURLOPT_WRITEFUNCTION, ignore_reply);
    while (batches-- > 0) require(curl_easy_perform(curl.get()) == CURLE_OK, "a request failed");
  });
}

const Registration samples([] {
  for (const bool discard : {false, true}) {
    const std::string kind = discard ? "discard" : "varve";
    add("gateway/grpc/" + kind, [discard](Sample& sample) { produce_grpc(sample, discard); });
    add("gateway/http/" + kind, [discard](Sample& sample) { produce_http(sample, discard); });
  }
});

}  // namespace
}  // namespace bench
