// A connected librdkafka handle, with ownership of its objects and blocking requests.
#pragma once

#include <librdkafka/rdkafka.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "connection.hpp"
#include "varve/result.hpp"

namespace varve::cli {

template <auto Destroy>
struct Destroyer {
  template <class T>
  void operator()(T* object) const {
    Destroy(object);
  }
};

// Owns an object of a C library.
template <class T, auto Destroy>
using Owned = std::unique_ptr<T, Destroyer<Destroy>>;

using KafkaEvent = Owned<rd_kafka_event_t, rd_kafka_event_destroy>;
using KafkaMetadata = Owned<const rd_kafka_metadata_t, rd_kafka_metadata_destroy>;
using KafkaPartitions =
    Owned<rd_kafka_topic_partition_list_t, rd_kafka_topic_partition_list_destroy>;
using KafkaQueue = Owned<rd_kafka_queue_t, rd_kafka_queue_destroy>;
using KafkaTopic = Owned<rd_kafka_topic_t, rd_kafka_topic_destroy>;

template <class T>
std::span<T> span_of(T* first, int count) {
  return {first, static_cast<std::size_t>(count)};
}

struct TopicPartition {
  std::string topic{};
  std::int32_t partition = 0;

  friend auto operator<=>(const TopicPartition&, const TopicPartition&) = default;
};

// An offset for each partition.
using PartitionOffsets = std::map<TopicPartition, std::int64_t>;

KafkaPartitions to_kafka(const PartitionOffsets& offsets);

// Fails with the first error of a partition. `list` may be null.
Result<PartitionOffsets> from_kafka(const rd_kafka_topic_partition_list_t* list,
                                    std::string_view what);

// For one thread. Objects made from a client must be destroyed before it.
class Client {
 public:
  struct Settings {
    rd_kafka_type_t type = RD_KAFKA_PRODUCER;
    std::map<std::string, std::string> properties{};
    std::function<void(const rd_kafka_message_t&)> on_delivery{};
    // Called with the new assignment, or with null before the old one is revoked. It may set the
    // offsets at which the partitions begin.
    std::function<void(rd_kafka_topic_partition_list_t*)> on_rebalance{};
  };

  // Returns once a broker has sent metadata. It waits for a starting broker, but a refused
  // connection or login fails within seconds, although librdkafka would keep trying.
  static Result<std::unique_ptr<Client>> connect(const Connection& connection, Settings settings);
  static Result<std::unique_ptr<Client>> connect(const Connection& connection);

  rd_kafka_t* handle() const { return handle_.get(); }
  const Connection& connection() const { return connection_; }
  int timeout_ms() const { return static_cast<int>(connection_.timeout.count()); }

  // True once after all connections were lost.
  bool take_disconnected();
  // The end of the pauses that brokers have announced for a quota. They are no lack of progress.
  std::chrono::steady_clock::time_point throttled_until() const { return throttled_until_; }

  // Sends the admin request that `send` makes, and waits for its result. `what` starts errors.
  using Send = std::function<void(rd_kafka_AdminOptions_t*, rd_kafka_queue_t*)>;
  Result<KafkaEvent> request(std::string_view what, const Send& send) const;

  // kafka_error(), but the cause of a timeout or storage error comes from diagnose().
  Error failure(std::string_view what, rd_kafka_resp_err_t code, const char* detail = nullptr,
                const PartitionOffsets& positions = {}) const;

  Result<KafkaMetadata> all_topics() const;

  // Has exactly one topic, and fails if that does not exist.
  Result<KafkaMetadata> topic(const std::string& name) const;

  // The partitions of the topics, or only `partition` of each, with offset 0.
  Result<PartitionOffsets> partitions(const std::vector<std::string>& topics,
                                      std::optional<std::int32_t> partition = {}) const;

  // The first offset at or after `time` in each partition, or -1 if there is none. `time` is in
  // milliseconds since 1970, RD_KAFKA_OFFSET_BEGINNING or RD_KAFKA_OFFSET_END.
  Result<PartitionOffsets> offsets_at(PartitionOffsets partitions, std::int64_t time) const;

 private:
  Client(Connection connection, Settings settings);

  Result<PartitionOffsets> look_up_offsets(PartitionOffsets partitions, std::int64_t time) const;
  Result<void> create_handle();
  Result<void> wait_for_broker();
  void note_error(int code, std::string_view reason);

  Connection connection_;
  Settings settings_;
  std::string last_error_;
  // Requests that fail together share one diagnosis.
  mutable std::string diagnosis_;
  mutable std::chrono::steady_clock::time_point diagnosis_expires_;
  std::chrono::steady_clock::time_point throttled_until_;
  bool login_failed_ = false;
  bool disconnected_ = false;
  Owned<rd_kafka_t, rd_kafka_destroy> handle_;
};

}  // namespace varve::cli
