// LeaderRetry: repeats the requests that librdkafka fails at once when a partition's leader changes.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <thread>

#include "client.hpp"

namespace varve::cli {

// For one request, which must be safe to repeat. --timeout counts from the construction.
class LeaderRetry {
 public:
  explicit LeaderRetry(const Client& client)
      : client_(client),
        deadline_(std::chrono::steady_clock::now() + client.connection().timeout) {}

  // Whether to send the request again after this result. If so, it pauses and refreshes the leaders.
  bool again(rd_kafka_resp_err_t code, const rd_kafka_topic_partition_list_t& results) const {
    const bool changed =
        is_leader_change(code) ||
        std::ranges::any_of(span_of(results.elems, results.cnt),
                            [](const auto& one) { return is_leader_change(one.err); });
    if (!changed || std::chrono::steady_clock::now() >= deadline_) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    return client_.all_topics().has_value();
  }

 private:
  static bool is_leader_change(rd_kafka_resp_err_t code) {
    constexpr std::array codes{
        RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION, RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE,
        RD_KAFKA_RESP_ERR_FENCED_LEADER_EPOCH, RD_KAFKA_RESP_ERR_UNKNOWN_LEADER_EPOCH,
        RD_KAFKA_RESP_ERR_OFFSET_NOT_AVAILABLE};
    return std::ranges::count(codes, code) != 0;
  }

  const Client& client_;
  const std::chrono::steady_clock::time_point deadline_;
};

}  // namespace varve::cli
