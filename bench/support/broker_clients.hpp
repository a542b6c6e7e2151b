// Clients of Kafka and NATS servers.
#pragma once

#include <librdkafka/rdkafka.h>
#include <nats/nats.h>

#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "support/payload.hpp"
#include "support/server.hpp"

namespace bench {

inline constexpr int timeout_ms = 100'000;

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;
template <class T>
Owned<T> owned(T* object, void (*destroy)(T*)) {
  return {object, destroy};
}

// A librdkafka client of one topic.
class Client {
 public:
  Client(rd_kafka_type_t type, std::map<std::string, std::string> settings,
         const std::string& topic = "bench") {
    std::array<char, 256> error{};
    rd_kafka_conf_t* conf = rd_kafka_conf_new();
    settings.emplace("log_level", "3");
    for (const auto& [name, value] : settings) {
      if (rd_kafka_conf_set(conf, name.c_str(), value.c_str(), error.data(), error.size()) != 0)
        fail(error.data());
    }
    rd_kafka_conf_set_opaque(conf, this);
    rd_kafka_conf_set_dr_msg_cb(conf, [](rd_kafka_t*, const rd_kafka_message_t* sent, void* self) {
      auto& client = *static_cast<Client*>(self);
      ++client.reports_;
      if (sent->err != 0) client.error_ = sent->err;
      if (client.latencies_ != nullptr)
        client.latencies_->push_back(static_cast<double>(rd_kafka_message_latency(sent)) / 1000);
    });
    client_.reset(rd_kafka_new(type, conf, error.data(), error.size()));
    if (!client_) fail(error.data());
    topic_.reset(rd_kafka_topic_new(client_.get(), topic.c_str(), nullptr));
  }

  rd_kafka_t* handle() const { return client_.get(); }
  rd_kafka_topic_t* topic() const { return topic_.get(); }

  void send(std::string_view value, std::int32_t partition = 0) {
    while (rd_kafka_produce(topic_.get(), partition, RD_KAFKA_MSG_F_COPY,
                            const_cast<char*>(value.data()), value.size(), nullptr, 0,
                            nullptr) != 0) {
      require(rd_kafka_last_error() == RD_KAFKA_RESP_ERR__QUEUE_FULL, "produce failed");
      rd_kafka_poll(client_.get(), 10);
    }
    if (++sent_ % 1024 == 0) rd_kafka_poll(client_.get(), 0);
  }

  // Collects the milliseconds from each send() to the handling of its acknowledgement.
  void record_latencies(std::vector<double>& to) { latencies_ = &to; }
  void poll(int wait_ms) { rd_kafka_poll(client_.get(), wait_ms); }

  // Waits until every record is acknowledged.
  void flush() {
    while (reports_ < sent_) require(rd_kafka_poll(client_.get(), timeout_ms) > 0, "no reply");
    if (error_ != 0) fail(rd_kafka_err2str(error_));
  }

 private:
  std::unique_ptr<rd_kafka_t, decltype(&rd_kafka_destroy)> client_{nullptr, rd_kafka_destroy};
  std::unique_ptr<rd_kafka_topic_t, decltype(&rd_kafka_topic_destroy)> topic_{
      nullptr, rd_kafka_topic_destroy};
  std::vector<double>* latencies_ = nullptr;
  std::uint64_t sent_ = 0;
  std::uint64_t reports_ = 0;
  rd_kafka_resp_err_t error_ = RD_KAFKA_RESP_ERR_NO_ERROR;
};

// Connects and creates the topic.
inline void warm_up(Client& producer) {
  producer.send("first");
  producer.flush();
}

inline void write_each_partition(Client& producer, std::int32_t partitions) {
  for (std::int32_t index = 0; index < partitions; ++index) producer.send("record", index);
  producer.flush();
}

inline void produce(Sample& sample, Client& producer, const Payload& payload,
                    std::uint64_t records) {
  sample.time(records, [&] {
    for (std::uint64_t i = 0; i < records; ++i) producer.send(payload(i));
    producer.flush();
  });
}

// Publishes to a new JetStream stream, with many records in flight.
inline void produce_nats(Sample& sample, const Server& server, int replicas,
                         std::size_t record_bytes, std::uint64_t records) {
  natsConnection* connection = nullptr;
  jsCtx* context = nullptr;
  jsOptions options;
  jsOptions_Init(&options);
  options.PublishAsync.MaxPending = 10'000;
  options.PublishAsync.StallWait = timeout_ms;
  jsStreamConfig stream;
  jsStreamConfig_Init(&stream);
  stream.Name = "bench";
  stream.Replicas = replicas;
  require(natsConnection_ConnectTo(&connection, server.address().c_str()) == NATS_OK &&
              natsConnection_JetStream(&context, connection, &options) == NATS_OK,
          "cannot connect to NATS");
  // A cluster refuses this until it has a leader.
  for (const Stopwatch watch;
       js_AddStream(nullptr, context, &stream, nullptr, nullptr) != NATS_OK;) {
    require(watch.seconds() < 60, "cannot create the NATS stream");
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  const Payload payload(record_bytes);
  const auto size = static_cast<int>(record_bytes);
  sample.time(records, [&] {
    for (std::uint64_t i = 0; i < records; ++i)
      require(js_PublishAsync(context, "bench", payload(i).data(), size, nullptr) == NATS_OK,
              "publish failed");
    require(js_PublishAsyncComplete(context, nullptr) == NATS_OK, "publish failed");
  });
  jsStreamInfo* info = nullptr;
  require(js_GetStreamInfo(&info, context, "bench", nullptr, nullptr) == NATS_OK &&
              info->State.Msgs == records,
          "NATS did not store every record");
  jsStreamInfo_Destroy(info);
  jsCtx_Destroy(context);
  natsConnection_Destroy(connection);
}

}  // namespace bench
