#include "maintenance/value_file.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/store/byte_source.hpp"
#include "varve/detail/store/checked_write.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/spare_file.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::uint64_t values_magic = 0x4C41564556524156;  // "VARVEVAL"
constexpr std::size_t values_header_bytes = 48;
constexpr std::size_t values_checksum_bytes = 8;
constexpr std::size_t values_frame_bytes = values_header_bytes + values_checksum_bytes;
constexpr std::uint32_t values_encrypted_version = 2;
constexpr std::size_t value_slots = 4;  // slot i belongs to pair i % 2, so twins are not neighbours
constexpr std::uint64_t values_file_bytes_max = 16u << 20;

struct ValueCopy {
  std::uint64_t generation = 0;
  PackedValues values{};
};

struct ValueCopies {
  ValueCopy latest{};
  std::size_t pair = 0;     // of `latest`
  bool is_settled = false;  // both twins have it, and the other pair has nothing
};

std::vector<std::byte> encode_values(const PackedValues& values, LogId log,
                                     std::uint64_t generation, std::size_t slot_bytes) {
  std::vector<std::byte> copy(values_frame_bytes + values.body.size());
  std::byte* const at = copy.data();
  store_le(at, values_magic);
  store_le<std::uint32_t>(at + 8, values.is_encrypted ? values_encrypted_version : format_version);
  store_le(at + 12, static_cast<std::uint32_t>(copy.size()));
  store_le(at + 16, log.low);
  store_le(at + 24, log.high);
  store_le(at + 32, generation);
  store_le<std::uint64_t>(at + 40, slot_bytes);
  std::byte* const end = put_bytes(at + values_header_bytes, bytes(values.body));
  store_le(end, checksum(Bytes(copy).first(copy.size() - values_checksum_bytes)));
  return copy;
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
  const bool is_encrypted = load_le<std::uint32_t>(at + 8) == values_encrypted_version;
  if (!is_encrypted) VARVE_TRY(check_version(checked, std::string(values_name), "format"));
  if (LogId{load_le<std::uint64_t>(at + 16), load_le<std::uint64_t>(at + 24)} != log)
    return damaged_values("the file belongs to another log");
  if (load_le<std::uint64_t>(at + 40) != slot.size())
    return damaged_values("the file has a wrong size");
  PackedValues values{std::string(text(checked.subspan(values_header_bytes))), is_encrypted};
  if (!is_encrypted) VARVE_TRY(unpack_values(values, nullptr));
  return std::optional<ValueCopy>({load_le<std::uint64_t>(at + 32), std::move(values)});
}

// Whether anything but the current pair's copies is left: plain text, or that of an earlier key.
bool has_old_value_bytes(Bytes file, const ValueCopies& found) {
  const std::size_t slot_bytes = file.size() / value_slots;
  const std::size_t copy_bytes = values_frame_bytes + found.latest.values.body.size();
  for (std::size_t slot = 0; slot < value_slots; ++slot) {
    const Bytes rest = file.subspan(slot * slot_bytes, slot_bytes)
                           .subspan(slot % 2 == found.pair ? copy_bytes : 0);
    if (std::ranges::any_of(rest, [](std::byte one) { return one != std::byte{0}; })) return true;
  }
  return false;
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
  if (found.latest.values.is_encrypted && has_old_value_bytes(file, found))
    found.is_settled = false;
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

// For a file that was not found. Damage to the manifest is reported by others.
Result<void> check_values_unlisted(StorageBackend& storage) {
  const auto manifest = load_manifest(storage);
  if (!manifest.has_value())
    return manifest.error() == Errc::corrupt ? Result<void>() : manifest.error();
  if (*manifest && (*manifest)->has_values) return damaged_values("the file is missing");
  return {};
}

Result<PackedValues> read_values_once(StorageBackend& storage, LogId log) {
  const auto file = storage.open(values_name, OpenMode::read);
  if (!file) {
    if (!is_missing(file.error())) return file.error();
    VARVE_TRY(check_values_unlisted(storage));
    return PackedValues();
  }
  VARVE_TRY_ASSIGN(const std::vector<std::byte> content, read_value_file(**file));
  VARVE_TRY_ASSIGN(ValueCopies found, decode_value_file(content, log));
  return std::move(found.latest.values);
}

}  // namespace

Result<const PackedValues*> ValueFile::load() {
  if (values_) return &*values_;
  const auto file = storage_->open(values_name, OpenMode::write);
  if (!file && !is_missing(file.error())) return file.error();
  VARVE_TRY(file ? recover(**file) : check_values_unlisted(*storage_));
  (void)storage_->remove(values_new_name);  // an interrupted change may have left plain text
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
  (void)file.allocate(cached.size());  // a copy of the file may have holes or shared blocks
  VARVE_TRY(written(renew_pages(file, {0}, {cached.size()})));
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

Result<void> ValueFile::store(PackedValues values) {
  const std::size_t size = values.body.size();
  Result<std::unique_ptr<StorageFile>> file = std::unique_ptr<StorageFile>();
  if (values_frame_bytes + size <= slot_bytes_) file = storage_->open(values_name, OpenMode::write);
  if (!file && !is_missing(file.error())) return file.error();
  const auto slot_bytes = static_cast<std::size_t>(whole_pages(2 * (values_frame_bytes + size)));
  VARVE_TRY(file && *file ? overwrite(**file, values) : replace(values, slot_bytes));
  values_ = std::move(values);
  return {};
}

Result<void> ValueFile::overwrite(StorageFile& file, const PackedValues& values) {
  std::vector<std::byte> copy = encode_values(values, log_, ++generation_, slot_bytes_);
  // Whole slots, so that neither plain text nor the data of a retired key stays behind.
  if (values.is_encrypted) copy.resize(slot_bytes_);
  const std::vector<std::byte> erased(values.is_encrypted ? slot_bytes_ : values_header_bytes);
  const auto write_pair = [&](std::size_t pair, Bytes data) -> Result<void> {
    for (std::size_t slot = pair; slot < value_slots; slot += 2)
      VARVE_TRY(file.write_at({slot * slot_bytes_}, data));
    return {};
  };
  VARVE_TRY(written(write_pair(1 - pair_, copy)));
  VARVE_TRY(synced([&] { return file.sync(); }));
  pair_ = 1 - pair_;
  // The values are durable without this, and the next load() repeats it if it is lost.
  (void)guarded([&] { (void)write_pair(1 - pair_, erased); });
  return {};
}

Result<void> ValueFile::replace(const PackedValues& values, std::size_t slot_bytes) {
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

Result<PackedValues> read_values(StorageBackend& storage, LogId log) {
  // One read can see a pair before it is written and the other after it is erased, or miss the file
  // just before it is created and listed.
  for (int attempt = 1;; ++attempt) {
    auto read = read_values_once(storage, log);
    if (read || read.error() != Errc::corrupt || attempt == attempts_beside_writer) return read;
  }
}

Result<std::optional<Damage>> check_values(StorageBackend& storage, LogId log) {
  // The inventory reports a link or directory under this name.
  if (const auto status = storage.stat(values_name); status && status->kind != FileKind::file)
    return std::optional<Damage>();
  const auto read = read_values(storage, log);
  if (read) return std::optional<Damage>();
  if (read.error() != Errc::corrupt) return read.error();
  const std::string name(values_name);
  return std::optional(file_damage(name, without_name(read.error().context(), name)));
}

Result<bool> copy_values(StorageBackend& from, StorageBackend& to, LogId log) {
  VARVE_TRY_ASSIGN(PackedValues values, read_values(from, log));
  if (!values.exists()) return false;
  VARVE_TRY(ValueFile(to, log).store(std::move(values)));
  return true;
}

}  // namespace varve::inline v0::detail
