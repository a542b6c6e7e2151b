// Batch and OwnedRecord: records that own their bytes.
#pragma once

#include <concepts>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/export.hpp"
#include "varve/owning_span.hpp"
#include "varve/record.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

// A Header that owns its bytes. The strings may hold binary data.
struct OwnedHeader {
  std::string name{};
  std::optional<std::string> value{};

  friend bool operator==(const OwnedHeader&, const OwnedHeader&) = default;
};

// A copy of a stored record that does not depend on a Reader or Log. The fields are those of
// RecordView. The strings may hold binary data.
struct OwnedRecord {
  Offset offset{};
  Epoch epoch{};
  Timestamp timestamp{};
  Timestamp append_time{};
  std::optional<std::string> key{};
  std::optional<std::string> value{};
  std::vector<OwnedHeader> headers{};

  friend bool operator==(const OwnedRecord&, const OwnedRecord&) = default;
};

// Copies `record`. May throw std::bad_alloc.
VARVE_EXPORT OwnedRecord to_owned(const RecordView& record);

namespace detail {
template <class T>
concept WholeRecord =
    std::convertible_to<T, Record> || std::same_as<T, RecordView> || std::same_as<T, OwnedRecord>;
}  // namespace detail

// Builds an atomic batch for Log::append. Every add() copies its arguments, so they may be
// temporaries:
//
//   Batch batch;
//   batch.add("key" + std::to_string(i), "value").header("trace", id);
//   log.append(batch);
//
// A Batch is a contiguous range of Record. The records borrow from it and stay valid until it is
// next modified or destroyed. Not thread-safe. Members that add may throw std::bad_alloc, and then
// leave the batch unchanged.
class VARVE_EXPORT Batch {
 public:
  Batch();
  Batch(const Batch& other);
  Batch(Batch&& other) noexcept;
  Batch& operator=(const Batch& other);
  Batch& operator=(Batch&& other) noexcept;
  ~Batch();

  // Adds a record without a key, one with a key, or a tombstone for a key.
  Batch& add(AnyBytes value) VARVE_LIFETIMEBOUND { return add_copy(Record{.value = value}); }
  Batch& add(AnyBytes key, AnyBytes value) VARVE_LIFETIMEBOUND {
    return add_copy(Record{.key = key, .value = value});
  }
  Batch& add_tombstone(AnyBytes key) VARVE_LIFETIMEBOUND { return add_copy(Record{.key = key}); }

  // Adds a copy of `record` and of everything that it points to.
  Batch& add(const AnyRecord& record) VARVE_LIFETIMEBOUND { return add_copy(record.view()); }
  void push_back(const AnyRecord& record) { add(record); }

  // The same for a Record, or for the key, value, headers and timestamp of a record that was read.
  // This is a template so that add({.value = ...}) has one meaning.
  template <detail::WholeRecord Whole>
  Batch& add(const Whole& record) VARVE_LIFETIMEBOUND {
    return add_copy(record);
  }

  // Add a header to, or set the timestamp of, the record that was added last. On an empty batch
  // they throw varve::Exception with Errc::invalid_argument.
  Batch& header(AnyBytes name, std::optional<AnyBytes> value) VARVE_LIFETIMEBOUND;
  Batch& timestamp(AnyTime time) VARVE_LIFETIMEBOUND;

  void clear() noexcept;

  std::span<const Record> records() const& noexcept VARVE_LIFETIMEBOUND { return records_; }
  // A temporary moves its records into the result.
  OwningSpan<Record> records() && {
    return OwningSpan<Record>(std::make_shared<const Batch>(std::move(*this)));
  }
  const Record* begin() const noexcept { return records_.data(); }
  const Record* end() const noexcept { return records_.data() + records_.size(); }
  std::size_t size() const noexcept { return records_.size(); }
  bool empty() const noexcept { return records_.empty(); }

 private:
  struct Storage;

  Batch& add_copy(const Record& record);
  Batch& add_copy(const RecordView& record);
  Batch& add_copy(const OwnedRecord& record);
  Record& last();

  std::vector<Record> records_;
  std::unique_ptr<Storage> storage_;  // null until something is added
};

}  // namespace varve::inline v0
