// A broker with a server in the test's process, and a blocking client that can send any bytes.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <deque>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "kafka/samples.hpp"
#include "stream/format/records.hpp"
#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "varve/kafka/server.hpp"

namespace varve::test {

using wire::Code;

inline int port_of(const kafka::Server& server) {
  return std::stoi(server.address().substr(server.address().rfind(':') + 1));
}

class KafkaClient {
 public:
  // `receive_buffer` limits what the kernel accepts for a client that does not read.
  explicit KafkaClient(const kafka::Server& server, int receive_buffer = 0)
      : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    const timeval patience{60, 0};
    ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    ::setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    if (receive_buffer > 0)
      ::setsockopt(socket_, SOL_SOCKET, SO_RCVBUF, &receive_buffer, sizeof receive_buffer);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<std::uint16_t>(port_of(server)));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    REQUIRE(::connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
  }
  KafkaClient(const KafkaClient&) = delete;
  KafkaClient& operator=(const KafkaClient&) = delete;
  ~KafkaClient() { ::close(socket_); }

  // A server that has closed the connection shows in the next receive.
  void send_bytes(std::string_view data) const {
    while (!data.empty()) {
      const ssize_t sent = ::send(socket_, data.data(), data.size(), MSG_NOSIGNAL);
      if (sent <= 0) return;
      data.remove_prefix(static_cast<std::size_t>(sent));
    }
  }

  template <class Request>
  void send(Request request, int version = Request::api.version_max) {
    send_bytes(request_frame(std::move(request), version, ++sent_));
  }

  // The next frame without its prefix, or nothing if the server has closed the connection.
  std::optional<std::string> receive_frame() const {
    const auto prefix = receive_bytes(4);
    if (!prefix) return std::nullopt;
    std::int32_t size = 0;
    wire::Decoder(bytes(*prefix), 0, false)(size);
    return receive_bytes(static_cast<std::size_t>(size));
  }

  // Records in the response stay valid as long as the client.
  template <class Request>
  typename Request::Response receive(int version = Request::api.version_max) {
    auto frame = receive_frame();
    REQUIRE(frame.has_value());
    wire::Decoder decoder(bytes(frames_.emplace_back(*std::move(frame))), version,
                          Request::api.flexible(version));
    decoder(correlation_id);
    if (Request::api.key != wire::api_versions_key) decoder.skip_tags();
    typename Request::Response response;
    decoder(response);
    REQUIRE((decoder.ok() && decoder.rest().empty()));
    return response;
  }

  template <class Request>
  typename Request::Response call(Request request, int version = Request::api.version_max) {
    send(std::move(request), version);
    auto response = receive<Request>(version);
    REQUIRE(correlation_id == sent_);
    return response;
  }

  bool is_disconnected() const { return !receive_frame(); }
  bool is_served() { return call(wire::MetadataRequest{}).brokers.size() == 1; }

  std::int32_t correlation_id = 0;  // of the last response

 private:
  std::optional<std::string> receive_bytes(std::size_t size) const {
    std::string data(size, '\0');
    for (std::size_t have = 0; have < size;) {
      const ssize_t got = ::recv(socket_, data.data() + have, size - have, 0);
      if (got < 0 && errno == EAGAIN) throw std::runtime_error("the server did not answer");
      if (got <= 0) return std::nullopt;
      have += static_cast<std::size_t>(got);
    }
    return data;
  }

  int socket_;
  std::int32_t sent_ = 0;
  std::deque<std::string> frames_;
};

inline stream::Broker memory_broker(stream::BrokerOptions options = {}) {
  options.groups.initial_rebalance_delay = {};
  return stream::Broker::open(stream::make_memory_volume(), std::move(options)).value();
}

// The broker has a topic "x" with two partitions.
struct KafkaRig {
  explicit KafkaRig(kafka::Limits limits = {}, stream::BrokerOptions options = {})
      : broker(memory_broker(std::move(options))),
        server(kafka::Server::start(broker, {.listen = "127.0.0.1:0", .limits = limits}).value()) {
    broker.create_topic("x", {.partitions = 2}).value();
  }

  stream::Broker broker;
  kafka::Server server;
};

inline std::string size_prefix(std::uint32_t size) {
  const std::uint32_t big_endian = htonl(size);
  return {reinterpret_cast<const char*>(&big_endian), sizeof big_endian};
}

inline stream::Buffer batch_of(std::string_view value, const stream::BatchOptions& options = {}) {
  const Record record{.value = bytes(value)};
  return stream::encode_batch({&record, 1}, Timestamp(std::chrono::seconds(1)), options).value();
}

inline wire::ProduceRequest produce_of(Bytes batch, std::int16_t acks = -1,
                                       std::string topic = "x") {
  return {.acks = acks, .timeout_ms = 30'000, .topics = {{std::move(topic), {{0, {batch}}}}}};
}

// For version 12, the last with topic names.
inline wire::FetchRequest fetch_of(std::int64_t offset, std::int32_t wait_ms = 0) {
  constexpr std::int32_t most = 64 << 20;
  return {.wait_ms = wait_ms,
          .bytes_min = 1,
          .bytes_max = most,
          .topics = {{.name = "x", .partitions = {{.offset = offset, .bytes_max = most}}}}};
}

inline std::string_view records_of(const wire::FetchResponse& response) {
  return text(response.topics.at(0).partitions.at(0).records.data);
}

}  // namespace varve::test
