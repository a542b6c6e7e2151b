// A topic on any broker that speaks Kafka's protocol.
#pragma once

#include <optional>

#include "support/broker_clients.hpp"
#include "support/wide_request.hpp"

namespace bench {

class Topic {
 public:
  using Leaders = std::map<std::uint16_t, Partitions>;  // by the leader's port
  using Settings = std::map<std::string, std::string>;

  Topic(std::string address, std::int32_t partitions, int replicas, std::string prefix = "bench",
        Settings settings = {})
      : address_(std::move(address)),
        partitions_(partitions),
        replicas_(replicas),
        prefix_(std::move(prefix)),
        settings_(std::move(settings)) {}

  std::string name() const { return prefix_ + "-" + std::to_string(partitions_); }
  int replicas() const { return replicas_; }

  Client client(rd_kafka_type_t type, std::map<std::string, std::string> settings) const {
    settings.insert({{"bootstrap.servers", address_},
                     {"socket.nagle.disable", "true"},
                     {"allow.auto.create.topics", "false"}});
    return {type, std::move(settings), name()};
  }

  // Creates it unless it exists, and waits until the first replica of each partition leads.
  // Skips the sample if the broker refuses the settings.
  Leaders create() const {
    retry("the topic was not created", [&] { return try_create(); });
    return *retry("the topic has no leaders", [&] { return find_leaders(true); });
  }

  void replace_settings(const Settings& settings) const {
    const auto wanted = owned(rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, name().c_str()),
                              rd_kafka_ConfigResource_destroy);
    for (const auto& [key, value] : settings)
      rd_kafka_ConfigResource_set_config(wanted.get(), key.c_str(), value.c_str());
    const auto error =
        administer(rd_kafka_AlterConfigs, wanted.get(), rd_kafka_AlterConfigs_result_resources,
                   rd_kafka_ConfigResource_error);
    if (error != 0) fail(rd_kafka_err2str(error));
  }

  void remove() const {
    const auto wanted =
        owned(rd_kafka_DeleteTopic_new(name().c_str()), rd_kafka_DeleteTopic_destroy);
    const auto error = administer(rd_kafka_DeleteTopics, wanted.get(),
                                  rd_kafka_DeleteTopics_result_topics, rd_kafka_topic_result_error);
    if (error != 0) fail(rd_kafka_err2str(error));
  }

  void wait_in_sync() const {
    retry("the replicas are not in sync", [&] { return find_leaders(false); });
  }

  // Appends `value` to every partition, at least once. Returns the offsets of the last copies.
  Offsets write_all(std::string_view value) const {
    return *retry("the topic accepts no writes", [&]() -> std::optional<Offsets> {
      const auto leaders = find_leaders(false);
      if (!leaders) return std::nullopt;
      Offsets offsets;
      for (const auto& [port, partitions] : *leaders) {
        WideRequest request(port, name(), partitions, value);
        if (!request.exchange()) return std::nullopt;
        offsets.merge(request.offsets());
      }
      return offsets;
    });
  }

 private:
  template <class Attempt>
  static std::invoke_result_t<Attempt> retry(const char* failure, Attempt attempt) {
    for (const Stopwatch watch; watch.seconds() < 180;) {
      if (auto result = attempt()) return result;
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    fail(failure);
  }

  // Sends one of librdkafka's admin requests for one item, and returns its error.
  template <class Send, class Item, class Results, class ErrorOf>
  rd_kafka_resp_err_t administer(Send send, Item* item, Results results, ErrorOf error_of) const {
    const Client admin = client(RD_KAFKA_PRODUCER, {{"log_level", "0"}});
    const auto queue = owned(rd_kafka_queue_new(admin.handle()), rd_kafka_queue_destroy);
    send(admin.handle(), &item, 1, nullptr, queue.get());
    const auto reply = owned(rd_kafka_queue_poll(queue.get(), timeout_ms), rd_kafka_event_destroy);
    if (!reply) return RD_KAFKA_RESP_ERR__TIMED_OUT;
    if (const auto error = rd_kafka_event_error(reply.get()); error != 0) return error;
    std::size_t count = 0;
    return error_of(*results(reply.get(), &count));
  }

  bool try_create() const {
    if (!ask_metadata()) return false;  // the broker is starting
    const auto wanted =
        owned(rd_kafka_NewTopic_new(name().c_str(), partitions_, replicas_, nullptr, 0),
              rd_kafka_NewTopic_destroy);
    std::string listed;
    for (const auto& [key, value] : settings_) {
      rd_kafka_NewTopic_set_config(wanted.get(), key.c_str(), value.c_str());
      listed.append(" ").append(key).append("=").append(value);
    }
    const auto error = administer(rd_kafka_CreateTopics, wanted.get(),
                                  rd_kafka_CreateTopics_result_topics, rd_kafka_topic_result_error);
    if (error == RD_KAFKA_RESP_ERR_INVALID_CONFIG && !settings_.empty())
      skip("the broker refuses" + listed);
    return error == 0 || error == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS;
  }

  // Metadata version 1 from the first broker. librdkafka's reconnection delays would be measured.
  std::optional<std::string> ask_metadata() const {
    const Socket socket;
    const int port = std::stoi(address_.substr(address_.find(':') + 1));
    if (!socket.connect(static_cast<std::uint16_t>(port))) return std::nullopt;
    socket.send(sized<4>(request_header(3, 1) + fixed<4>(1) + sized<2>(name())));
    std::string response(4, '\0');
    if (!socket.receive(response)) return std::nullopt;
    response.resize(FieldReader(response).read<std::uint32_t>());
    if (!socket.receive(response)) return std::nullopt;
    return response;
  }

  // Nullopt unless every partition has a leader and all its replicas in sync.
  std::optional<Leaders> find_leaders(bool preferred) const {
    const auto response = ask_metadata();
    if (!response) return std::nullopt;
    FieldReader in(*response);
    const auto next = [&] { return in.read<std::int32_t>(); };
    in.take(4);  // correlation id
    std::map<std::int32_t, std::uint16_t> ports;
    for (std::int32_t brokers = next(); brokers > 0; --brokers) {
      const std::int32_t id = next();
      in.skip_string();  // host
      ports[id] = static_cast<std::uint16_t>(next());
      in.skip_string();  // rack
    }
    in.take(13 + name().size());  // controller, topic count, error, name, internal flag
    if (next() != partitions_) return std::nullopt;
    Leaders leaders;
    for (std::int32_t i = 0; i < partitions_; ++i) {
      in.take(2);  // error
      const std::int32_t partition = next();
      const std::int32_t leader = next();
      FieldReader replicas(in.take(4 * std::size_t{in.read<std::uint32_t>()}));
      if (!ports.contains(leader) || next() != replicas_ ||
          (preferred && leader != replicas.read<std::int32_t>()))
        return std::nullopt;
      in.take(4 * static_cast<std::size_t>(replicas_));
      leaders[ports[leader]].push_back(partition);
    }
    return leaders;
  }

  std::string address_;
  std::int32_t partitions_;
  int replicas_;
  std::string prefix_;
  Settings settings_;
};

}  // namespace bench
