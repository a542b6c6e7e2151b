#include "varve/batch.hpp"

#include <algorithm>
#include <utility>

#include "varve/result.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

std::optional<std::string> owned_text(const std::optional<Bytes>& view) {
  if (!view) return std::nullopt;
  return std::string(text(*view));
}

}  // namespace
}  // namespace detail

OwnedRecord to_owned(const RecordView& record) {
  OwnedRecord owned{record.offset,
                    record.epoch,
                    record.timestamp,
                    record.append_time,
                    detail::owned_text(record.key),
                    detail::owned_text(record.value)};
  owned.headers.reserve(record.headers.size());
  for (const Header& header : record.headers)
    owned.headers.push_back({std::string(header.name), detail::owned_text(header.value)});
  return owned;
}

// A block never grows beyond its capacity, so the bytes in it never move.
struct Batch::Storage {
  static constexpr std::size_t block_bytes_min = 512;
  static constexpr std::size_t block_bytes_max = 64u << 10;

  std::optional<Bytes> copy(const std::optional<Bytes>& from) {
    if (!from) return std::nullopt;
    if (blocks.empty() || blocks.back().capacity() - blocks.back().size() < from->size()) {
      const std::size_t doubled = blocks.empty() ? 0 : 2 * blocks.back().capacity();
      std::vector<std::byte> block;
      block.reserve(std::max(from->size(), std::clamp(doubled, block_bytes_min, block_bytes_max)));
      blocks.push_back(std::move(block));
    }
    std::vector<std::byte>& block = blocks.back();
    block.resize(block.size() + from->size());
    const std::span<std::byte> to = std::span(block).last(from->size());
    std::copy(from->begin(), from->end(), to.begin());
    return to;
  }

  Header copy(const Header& header) {
    return {text(*copy(bytes(header.name))), copy(header.value)};
  }

  std::vector<std::vector<std::byte>> blocks{};
  std::vector<std::vector<Header>> headers{};  // one list for each record that has any
};

Batch::Batch() = default;
Batch::Batch(Batch&& other) noexcept = default;
Batch::~Batch() = default;

Batch::Batch(const Batch& other) : Batch() {
  for (const Record& record : other) add(record);
}

Batch& Batch::operator=(const Batch& other) {
  if (this != &other) *this = Batch(other);
  return *this;
}

Batch& Batch::operator=(Batch&& other) noexcept = default;

Batch& Batch::add_copy(const Record& record) {
  if (!storage_) storage_ = std::make_unique<Storage>();
  Record added{storage_->copy(record.key), storage_->copy(record.value), {}, record.timestamp};
  if (record.headers.empty()) {
    records_.push_back(added);
    return *this;
  }
  std::vector<Header> headers;
  headers.reserve(record.headers.size());
  for (const Header& header : record.headers) headers.push_back(storage_->copy(header));
  // header() extends the last list, so none may be added without its record.
  if (records_.size() == records_.capacity()) records_.reserve(2 * records_.size() + 1);
  added.headers = storage_->headers.emplace_back(std::move(headers));
  records_.push_back(added);
  return *this;
}

Batch& Batch::add_copy(const RecordView& record) {
  const std::vector<Header> headers(record.headers.begin(), record.headers.end());
  return add(Record{record.key, record.value, headers, record.timestamp});
}

Batch& Batch::add_copy(const OwnedRecord& record) {
  std::vector<Header> headers;
  headers.reserve(record.headers.size());
  for (const OwnedHeader& header : record.headers) headers.push_back({header.name, header.value});
  return add(Record{record.key, record.value, headers, record.timestamp});
}

Batch& Batch::header(AnyBytes name, std::optional<AnyBytes> value) {
  Record& record = last();
  const Header added = storage_->copy(Header{name, value});
  if (record.headers.empty())
    storage_->headers.emplace_back(1, added);
  else
    storage_->headers.back().push_back(added);
  record.headers = storage_->headers.back();
  return *this;
}

Batch& Batch::timestamp(AnyTime time) {
  last().timestamp = time;
  return *this;
}

Record& Batch::last() {
  if (records_.empty())
    detail::throw_error({Errc::invalid_argument, "the Batch is empty; call add() first"});
  return records_.back();
}

void Batch::clear() noexcept {
  records_.clear();
  storage_.reset();
}

}  // namespace varve::inline v0
