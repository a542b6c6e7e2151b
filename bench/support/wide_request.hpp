// One Produce request with a record for each of many partitions. Kafka's Java client sends such
// requests, while librdkafka sends one for each partition.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "support/kafka_fields.hpp"
#include "support/server.hpp"

namespace bench {

using Partitions = std::vector<std::int32_t>;
using Offsets = std::map<std::int32_t, std::int64_t>;  // by partition

// Version 3, with acks=all, on its own connection.
class WideRequest {
 public:
  WideRequest(std::uint16_t port, const std::string& topic, const Partitions& partitions,
              std::string_view value)
      : socket_(connect_to(port)),
        answers_position_(18 + topic.size()),
        response_(answers_position_ + partitions.size() * answer_bytes + 4, '\0') {
    std::string body = request_header(0, 3);
    body += fixed<2>(-1) + fixed<2>(-1) + fixed<4>(60'000);  // transactional id, acks, timeout
    body += fixed<4>(1) + sized<2>(topic) + fixed<4>(std::ssize(partitions));
    const std::string batch = sized<4>(encode_batch(value));
    for (const std::int32_t partition : partitions) body += fixed<4>(partition) + batch;
    request_ = sized<4>(body);
  }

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

  static std::string varint_sized(std::string_view content) {
    std::string out;
    std::size_t zigzag = 2 * content.size();
    for (; zigzag >= 0x80; zigzag >>= 7) out.push_back(static_cast<char>(zigzag | 0x80));
    out.push_back(static_cast<char>(zigzag));
    return out.append(content);
  }

  static std::uint32_t crc32c(std::string_view content) {
    std::uint32_t crc = 0xFFFFFFFF;
    for (const char byte : content) {
      crc ^= static_cast<std::uint8_t>(byte);
      for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ (crc & 1) * 0x82F63B78;
    }
    return ~crc;
  }

  static std::string encode_batch(std::string_view value) {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const std::string time = fixed<8>(now / std::chrono::milliseconds(1));
    const std::string no_producer = fixed<14>(-1);
    const std::string null_key = fixed<1>(1);
    // Attributes, deltas and the number of headers are zero.
    const std::string record = fixed<3>(0) + null_key + varint_sized(value) + fixed<1>(0);
    const std::string checked =
        fixed<6>(0) + time + time + no_producer + fixed<4>(1) + varint_sized(record);
    return fixed<8>(0) + sized<4>(fixed<4>(-1) + fixed<1>(2) + fixed<4>(crc32c(checked)) + checked);
  }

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
