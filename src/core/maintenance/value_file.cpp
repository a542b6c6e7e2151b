#include "maintenance/value_file.hpp"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>
#include <vector>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/store/byte_source.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/spare_file.hpp"
#include "varve/values.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::uint64_t values_magic = 0x4C41564556524156;  // "VARVEVAL"
constexpr std::size_t values_header_bytes = 48;
constexpr std::size_t values_checksum_bytes = 8;
constexpr std::size_t values_frame_bytes = values_header_bytes + values_checksum_bytes;
constexpr std::size_t value_fixed_bytes = 5;
constexpr std::size_t value_slots = 4;  // slot i belongs to pair i % 2, so twins are not neighbours
constexpr std::uint64_t values_file_bytes_max = 16u << 20;

struct ValueCopy {
  std::uint64_t generation = 0;
  ValueMap values{};
};

struct ValueCopies {
  ValueCopy latest{};
  std::size_t pair = 0;     // of `latest`
  bool is_settled = false;  // both twins have it, and the other pair has nothing
};

Error damaged_values(const std::string& what) {
  return damage_error(std::string(values_name), what,
                      "; run `varve salvage`, and then store the values again");
}

std::size_t value_entry_bytes(const ValueMap& values) noexcept {
  std::size_t size = 0;
  for (const auto& [name, value] : values) size += value_fixed_bytes + name.size() + value.size();
  return size;
}

std::vector<std::byte> encode_values(const ValueMap& values, LogId log, std::uint64_t generation,
                                     std::size_t slot_bytes) {
  std::vector<std::byte> copy(values_frame_bytes + value_entry_bytes(values));
  std::byte* at = copy.data();
  store_le(at, values_magic);
  store_le<std::uint32_t>(at + 8, format_version);
  store_le(at + 12, static_cast<std::uint32_t>(copy.size()));
  store_le(at + 16, log.low);
  store_le(at + 24, log.high);
  store_le(at + 32, generation);
  store_le<std::uint64_t>(at + 40, slot_bytes);
  at += values_header_bytes;
  for (const auto& [name, value] : values) {
    store_le(at, static_cast<std::uint32_t>(value.size()));
    store_le(at + 4, static_cast<std::uint8_t>(name.size()));
    at = put_bytes(put_bytes(at + value_fixed_bytes, bytes(name)), bytes(value));
  }
  store_le(at, checksum(Bytes(copy).first(copy.size() - values_checksum_bytes)));
  return copy;
}

Result<ValueMap> decode_value_entries(Bytes entries) {
  ValueMap values;
  while (!entries.empty()) {
    const auto fixed = take_bytes(entries, value_fixed_bytes);
    const auto name = fixed ? take_bytes(entries, load_le<std::uint8_t>(fixed->data() + 4)) : fixed;
    const auto value = name ? take_bytes(entries, load_le<std::uint32_t>(fixed->data())) : name;
    if (!value) return damaged_values("a value exceeds its copy");
    values.emplace(text(*name), text(*value));
  }
  return values;
}

// Returns nullopt if the slot is erased, torn or damaged.
Result<std::optional<ValueCopy>> decode_value_slot(Bytes slot, LogId log) {
  const std::byte* at = slot.data();
  const auto size = load_le<std::uint32_t>(at + 12);
  if (load_le<std::uint64_t>(at) != values_magic || size < values_frame_bytes || size > slot.size())
    return std::optional<ValueCopy>();
  const Bytes checked = slot.first(size - values_checksum_bytes);
  if (checksum(checked) != load_le<std::uint64_t>(at + checked.size()))
    return std::optional<ValueCopy>();
  VARVE_TRY(check_version(checked, std::string(values_name), "format"));
  if (LogId{load_le<std::uint64_t>(at + 16), load_le<std::uint64_t>(at + 24)} != log)
    return damaged_values("the file belongs to another log");
  if (load_le<std::uint64_t>(at + 40) != slot.size())
    return damaged_values("the file has a wrong size");
  VARVE_TRY_ASSIGN(ValueMap values, decode_value_entries(checked.subspan(values_header_bytes)));
  return std::optional<ValueCopy>({load_le<std::uint64_t>(at + 32), std::move(values)});
}

// `file` has a size that read_value_file() accepts.
Result<ValueCopies> decode_value_file(Bytes file, LogId log) {
  const std::size_t slot_bytes = file.size() / value_slots;
  ValueCopies found;
  std::size_t valid = 0;
  for (std::size_t slot = 0; slot < value_slots; ++slot) {
    VARVE_TRY_ASSIGN(auto copy,
                     decode_value_slot(file.subspan(slot * slot_bytes, slot_bytes), log));
    if (!copy) continue;
    found.is_settled = ++valid == 2 && copy->generation == found.latest.generation;
    if (valid > 1 && copy->generation <= found.latest.generation) continue;
    found.latest = *std::move(copy);
    found.pair = slot % 2;
  }
  if (valid == 0) return damaged_values("both copies of the values are damaged");
  return found;
}

Result<std::vector<std::byte>> read_value_file(const StorageFile& file) {
  VARVE_TRY_ASSIGN(const std::uint64_t size, file.size());
  if (size == 0 || size > values_file_bytes_max || size % (value_slots * 4096) != 0)
    return damaged_values("the file has a wrong size");
  std::vector<std::byte> content(static_cast<std::size_t>(size));
  VARVE_TRY(file.read_at({0}, content));
  return content;
}

}  // namespace

Result<const ValueMap*> ValueFile::load() {
  if (values_) return &*values_;
  const auto file = storage_->open(values_name, OpenMode::write);
  if (!file && !is_missing(file.error())) return file.error();
  if (file) VARVE_TRY(recover(**file));
  return values_ ? &*values_ : &values_.emplace();
}

Result<void> ValueFile::recover(StorageFile& file) {
  VARVE_TRY_ASSIGN(const std::vector<std::byte> cached, read_value_file(file));
  // The application acts on the result, so it must not be one that a power loss can undo.
  VARVE_TRY(synced([&] { return file.sync(); }));
  VARVE_TRY(synced([&] { return storage_->sync_names(); }));
  MediumSource disk(file, std::string(values_name), cached.size());
  VARVE_TRY_ASSIGN(const Bytes window, disk.at({0}, cached.size()));
  const Bytes content = window.first(cached.size());
  VARVE_TRY_ASSIGN(ValueCopies found, decode_value_file(content, log_));
  generation_ = found.latest.generation;
  slot_bytes_ = cached.size() / value_slots;
  pair_ = found.pair;
  // After a failed sync, the cache shows readers and snapshots a change that the disk does not have.
  if (!found.is_settled || !std::ranges::equal(cached, content)) {
    auto repaired = overwrite(file, found.latest.values);
    if (failed_) return repaired;
  }
  values_ = std::move(found.latest.values);
  return {};
}

Result<void> ValueFile::store(ValueMap values) {
  const std::size_t size = value_entry_bytes(values);
  if (size > values_bytes_max)
    return Error(Errc::invalid_argument,
                 "the values of the log would take " + std::to_string(size) +
                     " bytes, and the limit is " + std::to_string(values_bytes_max) +
                     "; remove some, or store large ones as records or a checkpoint");
  Result<std::unique_ptr<StorageFile>> file = std::unique_ptr<StorageFile>();
  if (values_frame_bytes + size <= slot_bytes_) file = storage_->open(values_name, OpenMode::write);
  if (!file && !is_missing(file.error())) return file.error();
  const auto slot_bytes = static_cast<std::size_t>(whole_pages(2 * (values_frame_bytes + size)));
  VARVE_TRY(file && *file ? overwrite(**file, values) : replace(values, slot_bytes));
  values_ = std::move(values);
  return {};
}

Result<void> ValueFile::overwrite(StorageFile& file, const ValueMap& values) {
  const std::vector<std::byte> copy = encode_values(values, log_, ++generation_, slot_bytes_);
  const auto write_pair = [&](std::size_t pair, Bytes data) -> Result<void> {
    for (std::size_t slot = pair; slot < value_slots; slot += 2)
      VARVE_TRY(file.write_at({slot * slot_bytes_}, data));
    return {};
  };
  VARVE_TRY(written(write_pair(1 - pair_, copy)));
  VARVE_TRY(synced([&] { return file.sync(); }));
  pair_ = 1 - pair_;
  // The values are durable without this, and the next load() repeats it if it is lost.
  constexpr std::array<std::byte, values_header_bytes> erased{};
  (void)guarded([&] { (void)write_pair(1 - pair_, erased); });
  return {};
}

Result<void> ValueFile::replace(const ValueMap& values, std::size_t slot_bytes) {
  const std::vector<std::byte> copy = encode_values(values, log_, ++generation_, slot_bytes);
  std::vector<std::byte> content(value_slots * slot_bytes);
  for (std::size_t slot = 0; slot < value_slots; slot += 2)
    put_bytes(content.data() + slot * slot_bytes, copy);
  VARVE_TRY(write_new_file(*storage_, values_new_name, content));
  VARVE_TRY(written(storage_->rename(values_new_name, values_name)));
  slot_bytes_ = slot_bytes;
  pair_ = 0;
  return synced([&] { return storage_->sync_names(); });
}

Result<void> ValueFile::written(Result<void> result) noexcept {
  if (!result && !is_transient(result.error())) failed_ = true;
  return result;
}

// A failed sync is never transient: a later one could succeed without writing the data.
Result<void> ValueFile::synced(const std::function<Result<void>()>& sync) noexcept {
  Result<void> result = keep_failure(std::cref(sync));
  if (!result) failed_ = true;
  return result;
}

Result<ValueMap> read_values(StorageBackend& storage, LogId log) {
  // One read can see a pair before it is written and the other after it is erased.
  for (int attempt = 1;; ++attempt) {
    const auto file = storage.open(values_name, OpenMode::read);
    if (!file) return is_missing(file.error()) ? Result<ValueMap>(ValueMap()) : file.error();
    VARVE_TRY_ASSIGN(const std::vector<std::byte> content, read_value_file(**file));
    auto found = decode_value_file(content, log);
    if (found) return std::move(found->latest.values);
    if (attempt == attempts_beside_writer) return found.error();
  }
}

Result<std::optional<Damage>> check_values(StorageBackend& storage, LogId log) {
  // The inventory reports a link or directory under this name.
  const auto status = storage.stat(values_name);
  if (status ? status->kind != FileKind::file : is_missing(status.error()))
    return std::optional<Damage>();
  const auto read = read_values(storage, log);
  if (read) return std::optional<Damage>();
  if (read.error() != Errc::corrupt) return read.error();
  const std::string name(values_name);
  return std::optional(file_damage(name, without_name(read.error().context(), name)));
}

Result<void> copy_values(StorageBackend& from, StorageBackend& to, LogId log) {
  VARVE_TRY_ASSIGN(ValueMap values, read_values(from, log));
  return values.empty() ? Result<void>() : ValueFile(to, log).store(std::move(values));
}

}  // namespace varve::inline v0::detail
