// The "flexible" encoding of Kafka messages, as far as WireClient's users need it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "report.hpp"

namespace varve::cli {

class WireWriter {
 public:
  template <class Integer>
  WireWriter& integer(Integer value) {
    for (std::size_t i = sizeof value; i-- > 0;)
      bytes_ += static_cast<char>(static_cast<std::uint64_t>(value) >> (8 * i) & 0xFF);
    return *this;
  }

  // The length of an array or a string.
  WireWriter& count(std::size_t count) {
    for (++count; count >= 0x80; count >>= 7) bytes_ += static_cast<char>((count & 0x7F) | 0x80);
    bytes_ += static_cast<char>(count);
    return *this;
  }

  WireWriter& null() { return integer(std::int8_t{0}); }
  WireWriter& string(const std::optional<std::string>& text) {
    return text ? count(text->size()).raw(*text) : null();
  }
  // A string of the encoding before flexible versions.
  WireWriter& classic_string(std::string_view text) {
    return integer(static_cast<std::int16_t>(text.size())).raw(text);
  }
  WireWriter& raw(std::string_view text) {
    bytes_ += text;
    return *this;
  }
  // Ends a structure, with no tagged fields.
  WireWriter& end() { return null(); }

  const std::string& bytes() const { return bytes_; }

 private:
  std::string bytes_;
};

// Reading past the end returns zeros and empty strings, and makes status() fail.
class WireReader {
 public:
  explicit WireReader(std::string bytes) : bytes_(std::move(bytes)) {}

  template <class Integer>
  Integer integer() {
    std::uint64_t value = 0;
    for (const char c : take(sizeof(Integer))) value = value << 8 | static_cast<unsigned char>(c);
    return static_cast<Integer>(value);
  }

  // The length of an array or a string; 0 for null.
  std::size_t count() {
    const std::size_t encoded = length();
    return encoded == 0 ? 0 : encoded - 1;
  }

  std::string string() { return std::string(take(count())); }

  // Skips the tagged fields that end a structure.
  void end() {
    for (std::size_t fields = length(); fields > 0; --fields) {
      varint();
      take(varint());
    }
  }

  // Reads an error code and its message, and fails if there is an error.
  Result<void> outcome(std::string_view what) {
    const auto code = integer<std::int16_t>();
    const std::string message = string();
    return code == 0 ? status() : kafka_error(what, code, message.c_str());
  }

  Result<void> status() const {
    if (!truncated_) return {};
    return broker_error("the response is not valid; check that --broker is a Kafka listener");
  }

 private:
  std::string_view take(std::size_t size) {
    truncated_ = truncated_ || size > bytes_.size() - position_;
    if (truncated_) return {};
    position_ += size;
    return std::string_view(bytes_).substr(position_ - size, size);
  }

  std::size_t varint() {
    std::size_t value = 0;
    for (unsigned shift = 0; shift < 35; shift += 7) {
      const auto byte = integer<std::uint8_t>();
      value |= std::size_t{byte & 0x7Fu} << shift;
      if (byte < 0x80) break;
    }
    return value;
  }

  // A varint that counts things of at least one byte each.
  std::size_t length() {
    const std::size_t value = varint();
    truncated_ = truncated_ || value > bytes_.size() - position_ + 1;
    return truncated_ ? 0 : value;
  }

  std::string bytes_;
  std::size_t position_ = 0;
  bool truncated_ = false;
};

}  // namespace varve::cli
