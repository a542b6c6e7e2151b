// Record, what is appended, and RecordView, what is read.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <span>
#include <string_view>

#include "varve/detail/base/varint.hpp"
#include "varve/record_fields.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

// A named annotation that travels with a record. Names may repeat; order is kept. A value of
// nullopt is distinct from an empty one.
struct Header {
  NameField name{};
  BytesField value{};
};

struct AnyRecord;

// A record to append. Borrows everything it points to until append returns, so its fields do not
// convert from a temporary string or vector. Put that in a Batch, or in braces within the call.
//
// Zero-length keys and values are legal and distinct from absent ones. A record with a key and no
// value is a tombstone: it says that the key is gone.
struct Record {
  BytesField key{};
  BytesField value{};
  SpanField<Header> headers{};
  std::optional<AnyTime> timestamp{};  // nullopt: the time of the append

  operator AnyRecord() const noexcept;
};

// The parameter of a call that stores a record: a Record, or its fields in braces. Those may be
// temporaries, as in `log.append({.key = id, .value = to_json(order)})`. So use it only as a
// parameter.
struct AnyRecord {
  std::optional<AnyBytes> key{};
  std::optional<AnyBytes> value{};
  std::span<const Header> headers{};
  std::optional<AnyTime> timestamp{};

  Record view() const noexcept { return {key, value, headers, timestamp}; }
};

inline Record::operator AnyRecord() const noexcept { return {key, value, headers, timestamp}; }

// The headers of a record that was read: a forward range of Header, decoded while it is walked.
// Borrows from its RecordView's storage.
class HeadersView {
 public:
  class Iterator {
   public:
    using iterator_concept = std::forward_iterator_tag;
    using iterator_category = std::input_iterator_tag;
    using value_type = Header;
    using difference_type = std::ptrdiff_t;
    using pointer = const Header*;
    using reference = Header;

    Iterator() = default;
    Iterator(std::uint32_t left, Bytes encoded) : left_(left), encoded_(encoded) {
      if (left_ != 0) decode();
    }

    Header operator*() const noexcept { return header_; }
    const Header* operator->() const noexcept { return &header_; }
    Iterator& operator++() {
      if (--left_ != 0) decode();
      return *this;
    }
    Iterator operator++(int) {
      Iterator before = *this;
      ++*this;
      return before;
    }
    friend bool operator==(const Iterator& a, const Iterator& b) noexcept {
      return a.left_ == b.left_;
    }

   private:
    // A header is: varint length of the name, the name, varint 0 (no value) or 1 + its length, the
    // value. The bytes were checked when the record was taken from storage, but a medium that fails
    // afterwards makes zeros of them: then the headers end.
    void decode() {
      detail::FieldCursor fields(encoded_);
      header_.name = text(fields.take(fields.number()));
      header_.value.reset();
      if (const std::uint64_t size = fields.number(); size != 0)
        header_.value.emplace(fields.take(size - 1));
      encoded_ = fields.rest();
      if (fields.good()) return;
      left_ = 0;
      header_ = {};
    }

    std::uint32_t left_ = 0;
    Bytes encoded_{};
    Header header_{};
  };

  HeadersView() = default;
  HeadersView(std::uint32_t size, Bytes encoded) : size_(size), encoded_(encoded) {}

  std::uint32_t size() const noexcept { return size_; }
  bool empty() const noexcept { return size_ == 0; }
  Iterator begin() const { return {size_, encoded_}; }
  Iterator end() const { return {}; }

  // The last header of that name, as Kafka's clients read them, or nullopt.
  std::optional<Header> find(std::string_view name) const {
    std::optional<Header> found;
    for (const Header& header : *this)
      if (header.name == name) found = header;
    return found;
  }

 private:
  std::uint32_t size_ = 0;
  Bytes encoded_{};
};

// Appends within this time of one another may share the append time of the first.
inline constexpr std::chrono::milliseconds append_time_precision{25};

// A record as the log holds it. Its bytes live in the log's own storage or, of a compressed batch,
// in the Reader that gave it: they stay valid until that moves on or is destroyed.
struct RecordView {
  Offset offset{};
  Epoch epoch{};
  Timestamp timestamp{};  // the record's own, or the time of its append
  // When the log took it, to append_time_precision; never runs backwards. Compaction may give a
  // record that of a later neighbour.
  Timestamp append_time{};
  std::optional<Bytes> key{};
  std::optional<Bytes> value{};
  HeadersView headers{};
};

}  // namespace varve::inline v0
