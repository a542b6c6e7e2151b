// The encoding of records and of requests between nodes: big-endian numbers, and a 32-bit count before strings and
// lists. A struct is its members in the order that its fields() function gives.
#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "stream/api/groups.hpp"
#include "stream/api/health.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/shares.hpp"
#include "stream/api/transactions.hpp"
#include "stream/format/wire.hpp"

namespace varve::inline v0::cluster::encoding {

// A struct lists its fields in a member, or in a function of this namespace.
void visit_fields(auto& io, auto& value) {
  if constexpr (requires { value.fields(io); })
    value.fields(io);
  else
    fields(io, value);
}

class Encoder {
 public:
  template <class... T>
  void operator()(const T&... values) {
    (put(values), ...);
  }

  // For the fields that a protocol level adds to a struct of a message, at any depth. They follow
  // the message in one section for each level, so a node that does not know them skips them.
  // Within a field of the same or a later level, they are part of that field. Stored records cannot
  // have any.
  template <class... T>
  void since(std::uint8_t level, const T&... values) {
    if (level <= level_) return (*this)(values...);
    const std::uint8_t outer = std::exchange(level_, level);
    out_.swap(sections_[level]);
    (*this)(values...);
    out_.swap(sections_[level]);
    level_ = outer;
  }

  // As since(), for the only such fields of a message: it gets no section while all are zero or
  // empty, which must be their defaults.
  template <class... T>
  void since_if_set(std::uint8_t level, const T&... values) {
    if (((values != T{}) || ...)) since(level, values...);
  }

  stream::Buffer take() {
    for (const auto& [level, section] : sections_) (*this)(level, section);
    return std::move(out_);
  }

 private:
  template <class T>
  void put(const T& value) {
    if constexpr (std::same_as<T, bool>) {
      put(static_cast<std::uint8_t>(value));
    } else if constexpr (std::is_enum_v<T>) {
      put(static_cast<std::underlying_type_t<T>>(value));
    } else if constexpr (std::integral<T>) {
      out_.resize(out_.size() + sizeof(T));
      stream::store_be(out_.data() + out_.size() - sizeof(T), value);
    } else {
      visit_fields(*this, const_cast<T&>(value));  // one list of fields serves both directions
    }
  }
  void put(const Bytes& value) {
    put(static_cast<std::uint32_t>(value.size()));
    out_.insert(out_.end(), value.begin(), value.end());
  }
  void put(const std::string& value) { put(bytes(value)); }
  void put(const stream::Buffer& value) { put(Bytes(value)); }
  void put(const stream::Millis& value) { put(std::int64_t{value.count()}); }
  void put(const stream::Uuid& value) {
    for (const std::uint8_t byte : value) put(byte);
  }
  template <class T>
  void put(const std::optional<T>& value) {
    put(value.has_value());
    if (value) put(*value);
  }
  template <class T>
  void put(const std::vector<T>& values) {
    put(static_cast<std::uint32_t>(values.size()));
    for (const T& value : values) put(value);
  }

  stream::Buffer out_;
  std::map<std::uint8_t, stream::Buffer> sections_;
  std::uint8_t level_ = 0;  // of the section in `out_`
};

// Allocates only for elements that are present. Decoded Bytes borrow from the input.
class Decoder {
 public:
  explicit Decoder(Bytes in) : in_(text(in)) {}

  template <class... T>
  void operator()(T&... values) {
    (get(values), ...);
  }

  void since_if_set(std::uint8_t level, auto&... values) { since(level, values...); }

  // See Encoder::since(). They keep their defaults if the sender does not know them.
  template <class... T>
  void since(std::uint8_t level, T&... values) {
    if (level <= level_) return (*this)(values...);
    wants_sections_ = true;
    const auto section = sections_.find(level);
    if (section == sections_.end()) return;
    const std::uint8_t outer = std::exchange(level_, level);
    std::swap(in_, section->second);
    (*this)(values...);
    std::swap(in_, section->second);
    level_ = outer;
    if (!section->second.ok()) fail();
  }

  // Decodes all that is left of a message, with its sections, and returns ok(). A stored record
  // must be done() instead.
  template <class... T>
  bool rest(T&... values) {
    const stream::WireReader begin = in_;
    (*this)(values...);
    while (ok() && !done()) {
      const auto level = static_cast<std::uint8_t>(in_.i8());
      sections_.emplace(level, in_.raw(in_.count()));
    }
    if (!ok() || !wants_sections_ || sections_.empty()) return ok();
    in_ = begin;  // only the first pass shows where the sections begin
    (*this)(values...);
    return ok();
  }

  bool ok() const { return in_.ok(); }
  bool done() const { return in_.done(); }
  void fail() { in_.fail(); }

 private:
  static bool is_valid(stream::Errc) { return true; }
  static bool is_valid(stream::Health value) {
    return static_cast<std::size_t>(value) < stream::health_names.size();
  }
  static bool is_valid(Ack value) { return value <= Ack::quorum; }
  static bool is_valid(stream::Isolation value) {
    return value <= stream::Isolation::read_committed;
  }
  static bool is_valid(stream::Purpose value) { return value <= stream::Purpose::resend; }
  static bool is_valid(stream::GroupState value) { return value <= stream::GroupState::dead; }
  static bool is_valid(stream::ShareVerdict value) { return value <= stream::ShareVerdict::undo; }
  static bool is_valid(stream::RewindOffsets::Loss value) {
    return value <= stream::RewindOffsets::Loss::certain;
  }
  static bool is_valid(stream::TransactionState value) {
    return value <= stream::TransactionState::complete_abort;
  }

  template <class T>
  void get(T& value) {
    if constexpr (std::same_as<T, bool>) {
      value = in_.flag();
    } else if constexpr (std::is_enum_v<T>) {
      std::underlying_type_t<T> number{};
      get(number);
      value = static_cast<T>(number);
      if (!is_valid(value)) in_.fail();
    } else if constexpr (std::integral<T>) {
      const std::string_view taken = in_.raw(sizeof(T));
      value = in_.ok() ? stream::load_be<T>(bytes(taken).data()) : T{};
    } else {
      visit_fields(*this, value);
    }
  }
  void get(Bytes& value) { value = bytes(in_.raw(in_.count())); }
  void get(std::string& value) { value = in_.string(); }
  void get(stream::Buffer& value) {
    const Bytes taken = bytes(in_.raw(in_.count()));
    value.assign(taken.begin(), taken.end());
  }
  void get(stream::Millis& value) {
    constexpr stream::Millis longest = std::chrono::hours(100 * 366 * 24);  // no clock overflows
    value = std::clamp(stream::Millis(in_.i64()), -longest, longest);
  }
  void get(stream::Uuid& value) { value = in_.uuid(); }
  template <class T>
  void get(std::optional<T>& value) {
    value.reset();
    if (in_.flag()) get(value.emplace());
  }
  template <class T>
  void get(std::vector<T>& values) {
    values.clear();
    for (std::size_t left = in_.count(); left > 0 && in_.ok(); --left) get(values.emplace_back());
  }

  stream::WireReader in_;
  std::map<std::uint8_t, stream::WireReader> sections_;
  std::uint8_t level_ = 0;  // of the section in `in_`
  bool wants_sections_ = false;
};

}  // namespace varve::inline v0::cluster::encoding
