// One Produce request with a record for each of many partitions. Kafka's Java client sends such
// requests, while librdkafka sends one for each partition.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "support/record_batch.hpp"
#include "support/server.hpp"

namespace bench {

using Partitions = std::vector<std::int32_t>;
using Offsets = std::map<std::int32_t, std::int64_t>;  // by partition

// Version 3, with acks=all and the same batch for each partition.
inline std::string produce_request(const std::string& topic, const Partitions& partitions,
                                   const std::string& batch) {
  std::string body = request_header(0, 3);
  body += fixed<2>(-1) + fixed<2>(-1) + fixed<4>(60'000);  // transactional id, acks, timeout
  body += fixed<4>(1) + sized<2>(topic) + fixed<4>(std::ssize(partitions));
  for (const std::int32_t partition : partitions) body += fixed<4>(partition) + sized<4>(batch);
  return sized<4>(body);
}

// Has its own connection.
class WideRequest {
 public:
  WideRequest(std::uint16_t port, const std::string& topic, const Partitions& partitions,
              std::string_view value)
      : socket_(connect_to(port)),
        answers_position_(18 + topic.size()),
        request_(produce_request(topic, partitions, RecordBatch().add(value).encode())),
        response_(answers_position_ + partitions.size() * answer_bytes + 4, '\0') {}

  // Returns whether every partition has acknowledged its record.
  bool exchange() {
    socket_.send(request_);
    require(socket_.receive(response_), "the broker closed the connection");
    for (std::size_t at = answers_position_; at + answer_bytes < response_.size();
         at += answer_bytes)
      if (number_at<std::int16_t>(at + 4) != 0) return false;
    return true;
  }

  // Where the last exchange stored its records.
  Offsets offsets() const {
    Offsets all;
    for (std::size_t at = answers_position_; at + answer_bytes < response_.size();
         at += answer_bytes)
      all[number_at<std::int32_t>(at)] = number_at<std::int64_t>(at + 6);
    return all;
  }

 private:
  static constexpr std::size_t answer_bytes = 22;  // partition, error, offset, append time

  template <class Number>
  Number number_at(std::size_t position) const {
    return FieldReader(std::string_view(response_).substr(position)).read<Number>();
  }

  Socket socket_;
  std::size_t answers_position_;
  std::string request_;
  std::string response_;
};

}  // namespace bench
