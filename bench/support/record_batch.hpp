// Kafka's uncompressed record batches, without a producer id.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "support/kafka_fields.hpp"

namespace bench {

class RecordBatch {
 public:
  RecordBatch& add(std::string_view value, std::optional<std::string_view> key = {}) {
    const std::string null_key = fixed<1>(1);
    // Attributes, the timestamp delta and the number of headers are zero.
    records_ +=
        varint_sized(fixed<2>(0) + varint(count_++) + (key ? varint_sized(*key) : null_key) +
                     varint_sized(value) + fixed<1>(0));
    return *this;
  }

  std::int64_t count() const { return count_; }

  std::string encode() const {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const std::string time = fixed<8>(now / std::chrono::milliseconds(1));
    const std::string no_producer = fixed<14>(-1);
    const std::string checked =
        fixed<6>(count_ - 1) + time + time + no_producer + fixed<4>(count_) + records_;
    return fixed<8>(0) + sized<4>(fixed<4>(-1) + fixed<1>(2) + fixed<4>(crc32c(checked)) + checked);
  }

 private:
  static std::string varint(std::int64_t not_negative) {
    std::string out;
    std::int64_t zigzag = 2 * not_negative;
    for (; zigzag >= 0x80; zigzag >>= 7) out.push_back(static_cast<char>(zigzag | 0x80));
    out.push_back(static_cast<char>(zigzag));
    return out;
  }

  static std::string varint_sized(std::string_view content) {
    return varint(std::ssize(content)).append(content);
  }

  static std::uint32_t crc32c(std::string_view content) {
    std::uint32_t crc = 0xFFFFFFFF;
    for (const char byte : content) {
      crc ^= static_cast<std::uint8_t>(byte);
      for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ (crc & 1) * 0x82F63B78;
    }
    return ~crc;
  }

  std::string records_;
  std::int64_t count_ = 0;
};

}  // namespace bench
