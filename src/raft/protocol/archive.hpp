// Archives: one io() a message describes its bytes in both directions. Little endian, as everything
// of varve's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "varve/types.hpp"

namespace varve::inline v0::raft {

template <class T>
concept Plain = std::is_integral_v<T> || std::is_enum_v<T>;

class Encoder {
 public:
  static constexpr bool reads = false;

  explicit Encoder(std::vector<std::byte>& out) : out_(&out) {}

  // Measures the parts first, so that their bytes are allocated and copied once.
  template <class... Parts>
  static std::vector<std::byte> encode_all(Parts&... parts) {
    Encoder encoder;
    encoder(parts...);
    std::vector<std::byte> out;
    out.reserve(encoder.size_);
    encoder.out_ = &out;
    encoder(parts...);
    return out;
  }

  void require(bool /*is_valid*/) noexcept {}

  template <class... Parts>
  void operator()(Parts&... parts) {
    (part(parts), ...);
  }

 private:
  Encoder() = default;

  template <Plain T>
  void part(T value) {
    put(&value, sizeof value);
  }
  void part(Bytes& bytes) {
    part(static_cast<std::uint32_t>(bytes.size()));
    put(bytes.data(), bytes.size());
  }
  void part(std::string& text) {
    Bytes all = bytes(text);
    part(all);
  }
  template <class T>
  void part(std::vector<T>& list) {
    part(static_cast<std::uint32_t>(list.size()));
    for (T& one : list) part(one);
  }
  template <class T>
  requires std::is_class_v<T>
  void part(T& message) { io(*this, message); }

  void put(const void* data, std::size_t size) {
    const auto* const begin = static_cast<const std::byte*>(data);
    size_ += size;
    if (out_ != nullptr) out_->insert(out_->end(), begin, begin + size);
  }

  std::vector<std::byte>* out_ = nullptr;  // null: it only measures
  std::size_t size_ = 0;
};

// Bytes that it reads borrow from its input. What does not fit makes it fail(), and everything read
// from then on is empty.
class Decoder {
 public:
  static constexpr bool reads = true;

  explicit Decoder(Bytes in) : in_(in) {}

  bool ok() const noexcept { return !failed_; }
  bool done() const noexcept { return !failed_ && in_.empty(); }  // all of it, and no more
  void require(bool is_valid) noexcept { failed_ = failed_ || !is_valid; }

  template <class... Parts>
  void operator()(Parts&... parts) {
    (part(parts), ...);
  }

 private:
  template <Plain T>
  void part(T& value) {
    const Bytes raw = take(sizeof value);
    value = {};
    if (failed_) return;
    if constexpr (std::is_same_v<T, bool>) {
      value = raw[0] == std::byte{1};
      failed_ = !value && raw[0] != std::byte{0};
    } else {
      std::memcpy(&value, raw.data(), sizeof value);
    }
  }
  void part(Bytes& bytes) {
    std::uint32_t size = 0;
    part(size);
    bytes = take(size);
  }
  void part(std::string& text) {
    Bytes all;
    part(all);
    text = varve::text(all);
  }
  template <class T>
  void part(std::vector<T>& list) {
    std::uint32_t size = 0;
    part(size);
    list.clear();
    // An element takes a byte at least, so no more memory is taken than was sent.
    if (size > in_.size()) failed_ = true;
    for (std::uint32_t i = 0; i < size && !failed_; ++i) part(list.emplace_back());
  }
  template <class T>
  requires std::is_class_v<T>
  void part(T& message) { io(*this, message); }

  Bytes take(std::size_t size) {
    if (failed_ || size > in_.size()) {
      failed_ = true;
      return {};
    }
    const Bytes taken = in_.first(size);
    in_ = in_.subspan(size);
    return taken;
  }

  Bytes in_;
  bool failed_ = false;
};

template <class Message>
std::vector<std::byte> encode(Message message) {
  return Encoder::encode_all(message);
}

template <class Message>
std::optional<Message> decode_whole(Bytes payload) {
  Message message;
  Decoder decoder(payload);
  decoder(message);
  return decoder.done() ? std::optional(std::move(message)) : std::nullopt;
}

// For a message from another node, which may end with fields that a later release has added.
template <class Message>
std::optional<Message> decode_known(Bytes payload) {
  Message message;
  Decoder decoder(payload);
  decoder(message);
  return decoder.ok() ? std::optional(std::move(message)) : std::nullopt;
}

}  // namespace varve::inline v0::raft
