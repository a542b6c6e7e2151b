// A broker with all gateways, and with a Consumer and a Producer that the tables drive.
//
//   varve_broker_probe DIRECTORY [GATE]
//
// It prints the addresses of Kafka, HTTP, JSON over TCP and gRPC. Then it answers each line of its
// input with one line, which begins with "error " if the call has failed.
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <iostream>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>

#include "gated_volume.hpp"
#include "produce.hpp"
#include "varve/grpc/server.hpp"
#include "varve/http/json_server.hpp"
#include "varve/http/server.hpp"
#include "varve/kafka/server.hpp"
#include "varve/stream/broker.hpp"

namespace varve::test {
namespace {

using namespace std::chrono_literals;

struct Gateways {
  Gateways(stream::Broker& broker, std::istream& addresses)
      : kafka_server(kafka::Server::start(broker, {.listen = take_word(addresses)}).value()),
        http_server(http::Server::start(broker, {.listen = take_word(addresses)}).value()),
        json_server(http::JsonServer::start(broker, {.listen = take_word(addresses)}).value()),
        grpc_server(grpc::Server::start(broker, {.listen = take_word(addresses)}).value()) {}

  kafka::Server kafka_server;
  http::Server http_server;
  http::JsonServer json_server;
  grpc::Server grpc_server;
};

std::string describe(const Result<std::optional<stream::Message>>& next) {
  if (!next.has_value()) return "error " + next.error().message();
  const std::optional<stream::Message>& message = *next;
  return message ? "record " + std::string(text(message->record.value.value())) : "timeout";
}

Result<stream::Broker> open_broker(const char* directory, const char* gate) {
  stream::BrokerOptions options;
  options.groups.initial_rebalance_delay = 0ms;
  if (gate == nullptr) return stream::Broker::open(directory, options);
  options.journal_bytes = 0;  // or its sync could stand in for the segment's
  return stream::Broker::open(
      std::make_shared<GatedVolume>(stream::open_file_volume(directory).value(), gate), options);
}

class Probe {
 public:
  Probe(const char* directory, const char* gate)
      : directory_(directory), broker_(open_broker(directory, gate).value()) {
    std::istringstream any_ports("127.0.0.1:0 127.0.0.1:0 127.0.0.1:0 127.0.0.1:0");
    gateways_.emplace(broker_, any_ports);
    std::cout << gateways_->kafka_server.address() << ' ' << gateways_->http_server.address() << ' '
              << gateways_->json_server.address() << ' ' << gateways_->grpc_server.address()
              << std::endl;
  }

  std::string answer(const std::string& line) try {
    std::istringstream words(line);
    const std::string verb = take_word(words);
    if (verb == "close") {
      gateways_.reset();
      broker_.close().value();
    } else if (verb == "start") {  // after "close", with the four addresses
      broker_ = open_broker(directory_, nullptr).value();
      gateways_.emplace(broker_, words);
    } else if (verb == "produce") {
      stream::Producer producer = broker_.producer().value();
      if (!produce(producer, words)) return "error it does not compile";
    } else if (verb == "open") {
      open(words);
    } else if (verb == "leave") {
      consumer_.reset();
    } else {
      return use(consumer_.value(), verb, words);
    }
    return "ok";
  } catch (const Exception& failure) {
    return "error " + failure.error().message();
  }

 private:
  // TOPIC earliest|latest [GROUP]
  void open(std::istream& words) {
    topic_ = take_word(words);
    stream::ConsumerOptions how;
    if (take_word(words) == "latest") how.start = stream::Start::latest;
    how.group = take_word(words);
    consumer_.reset();
    consumer_.emplace(broker_.consumer({topic_}, how).value());
  }

  std::string use(stream::Consumer& consumer, const std::string& verb, std::istream& words) const {
    if (verb == "next") return describe(consumer.next(20ms));
    if (verb == "try_next") return describe(consumer.try_next());
    if (verb == "watch") return describe(next_when_ready(consumer));
    if (verb == "next_in_child") return next_in_child(consumer);
    if (verb == "seek") {
      consumer.seek({topic_, 0, {std::stoull(take_word(words))}}).value();
    } else if (verb == "resume") {
      for (const stream::Location& point : consumer.resume_points()) consumer.seek(point).value();
    } else if (verb == "commit") {
      consumer.commit().value();
    } else {
      return "error no such verb: " + verb;
    }
    return "ok";
  }

  static Result<std::optional<stream::Message>> next_when_ready(stream::Consumer& consumer) {
    for (;;) {
      if (auto next = consumer.try_next(); !next.has_value() || *next) return next;
      const auto ready = std::make_shared<std::promise<void>>();
      const Watch watch = consumer.watch([ready](const auto&) { ready->set_value(); }).value();
      ready->get_future().wait();
    }
  }

  // The child writes the line, and the parent ends it.
  static std::string next_in_child(stream::Consumer& consumer) {
    const pid_t child = ::fork();
    if (child == 0) {
      std::cout << describe(consumer.next(20ms)) << std::flush;
      ::_exit(0);
    }
    ::waitpid(child, nullptr, 0);
    return {};
  }

  const char* directory_;
  stream::Broker broker_;
  std::optional<Gateways> gateways_;
  std::optional<stream::Consumer> consumer_;
  std::string topic_;
};

}  // namespace
}  // namespace varve::test

int main(int argc, char** argv) try {
  if (argc < 2) return 2;
  varve::test::Probe probe(argv[1], argv[2]);
  for (std::string line; std::getline(std::cin, line);)
    std::cout << probe.answer(line) << std::endl;
  return 0;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
