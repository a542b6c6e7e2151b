#include "stream/table/table_format.hpp"

#include <algorithm>
#include <utility>

#include "stream/format/wire.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::uint32_t table_segment_bytes = 8u << 20;
constexpr std::uint64_t table_rewrite_bytes_min = 1u << 20;
constexpr std::uint64_t table_batch_bytes_max = 7u << 20;  // leaves room for LZ4's worst case

std::uint64_t entry_bytes(std::string_view key, std::size_t value_bytes) {
  constexpr std::uint64_t overhead = 16;
  return overhead + key.size() + value_bytes;
}

}  // namespace

std::uint64_t change_bytes(const KeyValue& change) {
  return entry_bytes(change.key, change.value ? change.value->size() : 0);
}

Options table_log_options(const Context& context) {
  Options options;
  options.epoch = CopyEpoch::next;
  options.segment_bytes = table_segment_bytes;
  options.batch_bytes_max = table_segment_bytes - 8192;
  options.reserve_bytes = 64u << 10;
  options.codecs = {compress::lz4()};
  options.cipher = context.options.cipher;
  options.logger = context.options.logger;
  options.environment = context.options.environment;
  return options;
}

Error undecodable_table(const Context& context, const std::string& folder) {
  return {varve::Errc::unsupported_format,
          context.volume->describe() + "/" + folder +
              " has an entry that this version of varve cannot read; use a newer version"};
}

bool TableMap::apply(const KeyValue& change) {
  const auto old = values_.find(change.key);
  if (old == values_.end() ? !change.value : change.value == old->second) return false;
  if (old != values_.end()) {
    live_bytes_ -= entry_bytes(old->first, old->second.size());
    values_.erase(old);
  }
  if (!change.value) return true;
  values_.emplace(change.key, *change.value);
  live_bytes_ += change_bytes(change);
  return true;
}

std::optional<std::string> TableMap::get(std::string_view key) const {
  const auto found = values_.find(key);
  return found == values_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<KeyValue> TableMap::scan(std::string_view prefix) const {
  std::vector<KeyValue> found;
  for (auto at = values_.lower_bound(prefix); at != values_.end() && at->first.starts_with(prefix);
       ++at)
    found.push_back({at->first, at->second});
  return found;
}

bool TableMap::needs_rewrite(std::uint64_t log_bytes) const {
  return log_bytes > std::max(4 * live_bytes_, table_rewrite_bytes_min);
}

std::vector<KeyValue> TableMap::next_chunk(std::string& key) const {
  std::vector<KeyValue> chunk;
  std::uint64_t size = 0;
  for (auto at = values_.lower_bound(key); at != values_.end(); ++at) {
    size += entry_bytes(at->first, at->second.size());
    if (!chunk.empty() && size > table_chunk_bytes) break;
    chunk.push_back({at->first, at->second});
  }
  if (!chunk.empty()) key = chunk.back().key + '\0';
  return chunk;
}

std::vector<Record> to_records(std::span<const KeyValue> changes) {
  std::vector<Record> records;
  for (const KeyValue& change : changes) {
    records.push_back({bytes(change.key)});
    if (change.value) records.back().value = bytes(*change.value);
  }
  return records;
}

KeyValue to_change(const RecordView& record) {
  KeyValue change{std::string(text(*record.key))};
  if (record.value) change.value = text(*record.value);
  return change;
}

std::optional<Offset> to_checkpoint(const RecordView& record) {
  if (record.key || !record.value) return std::nullopt;
  WireReader in = WireReader::versioned(text(*record.value));
  const Offset begin{static_cast<std::uint64_t>(in.i64())};
  if (!in.done() || begin > record.offset) return std::nullopt;
  return begin;
}

Result<void> TableBatches::add(std::span<const KeyValue> changes) {
  return add_records(to_records(changes));
}

Result<void> TableBatches::add_checkpoint(Offset begin) {
  const std::string value =
      WireWriter::versioned().i64(static_cast<std::int64_t>(begin.value)).take();
  const Record record{.value = bytes(value)};
  return add_records({&record, 1});
}

// Log::submit takes encoded batches only.
Result<void> TableBatches::add_records(std::span<const Record> records) {
  if (records.empty()) return {};
  const std::uint64_t size = native_body_size(records, now_);
  if (size > table_batch_bytes_max)
    return Error(Errc::message_too_large, "one change of the cluster's state is limited to 7 MiB");
  Buffer native(size);
  (void)write_native_body(records, now_, native);
  const auto codec = compress::lz4();
  Buffer packed(codec->compressed_bytes_max(native.size()));
  VARVE_TRY_ASSIGN(const std::size_t used,
                   codec->compress(native, packed, codec->levels().default_level));
  const Bytes body = Bytes(buffers_.emplace_back(std::move(packed))).first(used);
  batches_.push_back({codec->id(), static_cast<std::uint32_t>(records.size()),
                      static_cast<std::uint32_t>(size), now_, now_, body});
  records_ += records.size();
  return {};
}

}  // namespace varve::inline v0::stream
