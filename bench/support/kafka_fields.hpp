// Numbers and strings as Kafka's protocol encodes them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "support/sample.hpp"

namespace bench {

template <std::size_t Size>
std::string fixed(std::int64_t value) {
  std::string out(Size, '\0');
  for (std::size_t i = Size; i-- > 0; value >>= 8) out[i] = static_cast<char>(value);
  return out;
}
template <std::size_t Size>
std::string sized(const std::string& content) {
  return fixed<Size>(std::ssize(content)) + content;
}

inline std::string request_header(int api, int version) {
  return fixed<2>(api) + fixed<2>(version) + fixed<4>(0) + sized<2>("bench");
}

class FieldReader {
 public:
  explicit FieldReader(std::string_view input) : rest_(input) {}

  template <class Number>
  Number read() {
    std::uint64_t value = 0;
    for (const char byte : take(sizeof(Number)))
      value = value << 8 | static_cast<std::uint8_t>(byte);
    return static_cast<Number>(value);
  }
  std::string_view take(std::size_t size) {
    require(size <= rest_.size(), "a response is too short");
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  void skip_string() {
    if (const auto size = read<std::int16_t>(); size > 0) take(static_cast<std::size_t>(size));
  }

 private:
  std::string_view rest_;
};

}  // namespace bench
