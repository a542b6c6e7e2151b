// Big-endian numbers and counted strings, for Kafka's encodings and the broker's stored state.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "stream/api/common.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::stream {

template <std::integral T>
T reversed_bytes(T value) noexcept {
  const auto bits = std::uint64_t{static_cast<std::make_unsigned_t<T>>(value)};
  return static_cast<T>(__builtin_bswap64(bits) >> (64 - 8 * sizeof(T)));
}

template <std::integral T>
T load_be(const std::byte* from) noexcept {
  return reversed_bytes(detail::load_le<T>(from));
}

template <std::integral T>
void store_be(std::byte* to, T value) noexcept {
  detail::store_le(to, reversed_bytes(value));
}

// The first byte of every stored value.
inline constexpr std::int8_t stored_version = 1;

class WireWriter {
 public:
  // For a stored value: begins with its version.
  static WireWriter versioned() {
    WireWriter writer;
    writer.i8(stored_version);
    return writer;
  }

  WireWriter& i8(std::int8_t value) { return number(value); }
  WireWriter& i16(std::int16_t value) { return number(value); }
  WireWriter& i32(std::int32_t value) { return number(value); }
  WireWriter& i64(std::int64_t value) { return number(value); }
  WireWriter& flag(bool value) { return i8(value ? 1 : 0); }
  WireWriter& count(std::size_t value) { return i32(static_cast<std::int32_t>(value)); }
  WireWriter& string(std::string_view value) { return count(value.size()).raw(value); }
  WireWriter& string16(std::string_view value) {
    return i16(static_cast<std::int16_t>(value.size())).raw(value);
  }
  WireWriter& uuid(const Uuid& id) { return raw(text(std::as_bytes(std::span(id)))); }
  WireWriter& raw(std::string_view value) {
    out_ += value;
    return *this;
  }

  std::string take() { return std::move(out_); }

 private:
  template <class T>
  WireWriter& number(T value) {
    std::byte encoded[sizeof(T)];
    store_be(encoded, value);
    return raw(text(encoded));
  }

  std::string out_;
};

// After the first read beyond the end, ok() is false and all reads return zero or nothing.
class WireReader {
 public:
  explicit WireReader(std::string_view in) : in_(in) {}

  // For a stored value: fails unless it has this build's version.
  static WireReader versioned(std::string_view in) {
    WireReader reader(in);
    if (reader.i8() != stored_version) reader.fail();
    return reader;
  }

  bool ok() const noexcept { return ok_; }
  bool done() const noexcept { return ok_ && in_.empty(); }
  void fail() noexcept {
    ok_ = false;
    in_ = {};
  }

  std::int8_t i8() { return number<std::int8_t>(); }
  std::int16_t i16() { return number<std::int16_t>(); }
  std::int32_t i32() { return number<std::int32_t>(); }
  std::int64_t i64() { return number<std::int64_t>(); }
  bool flag() { return i8() != 0; }

  // Never more than there are bytes left.
  std::size_t count() {
    const auto value = static_cast<std::size_t>(number<std::uint32_t>());
    if (value > in_.size()) fail();
    return ok_ ? value : 0;
  }
  std::string string() { return std::string(raw(count())); }
  std::string string16() { return std::string(raw(number<std::uint16_t>())); }
  Uuid uuid() {
    Uuid id{};
    for (std::uint8_t& byte : id) byte = number<std::uint8_t>();
    return id;
  }
  std::string_view raw(std::size_t size) {
    if (size > in_.size()) fail();
    const std::string_view taken = in_.substr(0, size);
    in_.remove_prefix(taken.size());
    return taken;
  }

 private:
  template <class T>
  T number() {
    const std::string_view taken = raw(sizeof(T));
    return ok_ ? load_be<T>(bytes(taken).data()) : T{0};
  }

  std::string_view in_;
  bool ok_ = true;
};

}  // namespace varve::inline v0::stream
