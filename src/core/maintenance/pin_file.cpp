#include "maintenance/pin_file.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "maintenance/position_copies.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/replica_format.hpp"
#include "varve/detail/manifest/sync_marks.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/store/byte_source.hpp"
#include "varve/detail/store/checked_write.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/spare_file.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::uint64_t pins_magic = 0x4E49504556524156;  // "VARVEPIN"
constexpr std::size_t pins_header_bytes = 48;
constexpr std::size_t pin_fixed_bytes = 25;
constexpr std::size_t pins_checksum_bytes = 8;
constexpr std::uint64_t pins_file_bytes_max = 8u << 20;
constexpr std::size_t reader_slot_bytes = 4096;
constexpr std::size_t reader_copy_bytes_max =
    pins_header_bytes + pin_fixed_bytes + UINT8_MAX + pins_checksum_bytes;
constexpr std::uint32_t commit_revision = 1;
// The positions in REPLICA are a copy of PINS of the same version.
constexpr std::uint32_t positions_version = 1;
static_assert(positions_version == format_version, "a change of PINS must keep reading them");
// Replaces the first byte of the magic, so that the copy is no longer valid.
constexpr std::array retired_mark{std::byte{'v'}};

struct PinCopy {
  std::uint64_t generation = 0;
  PinList pins{};
  std::uint32_t revision = 0;
};

struct PinCopies {
  PinCopy latest{};
  std::size_t slot = 0;  // of `latest`
  bool both_current = false;
};

Error damaged_pins(const std::string& what, std::string_view file = pins_name) {
  return damage_error(
      std::string(file),
      what + "; after a salvage, or after deleting the file, create the pins again");
}

std::vector<std::byte> encode_pins(std::span<const NamedPin> pins, LogId log,
                                   std::uint64_t generation, std::uint32_t revision = 0) {
  std::size_t size = pins_header_bytes + pins_checksum_bytes;
  for (const NamedPin& pin : pins) size += pin_fixed_bytes + pin.name.size();
  std::vector<std::byte> copy(size);
  std::byte* at = copy.data();
  store_le(at, pins_magic);
  store_le<std::uint32_t>(at + 8, format_version);
  store_le(at + 12, static_cast<std::uint32_t>(size));
  store_le(at + 16, log.low);
  store_le(at + 24, log.high);
  store_le(at + 32, generation);
  store_le(at + 40, static_cast<std::uint32_t>(pins.size()));
  store_le(at + 44, revision);
  at += pins_header_bytes;
  for (const NamedPin& pin : pins) {
    store_le(at, pin.offset.value);
    store_le<std::int64_t>(at + 8, pin.updated.time_since_epoch().count());
    store_le<std::int64_t>(at + 16, pin.expire_after.count());
    store_le(at + 24, static_cast<std::uint8_t>(pin.name.size()));
    at = put_bytes(at + pin_fixed_bytes, bytes(pin.name));
  }
  store_le(at, checksum(Bytes(copy).first(size - pins_checksum_bytes)));
  return copy;
}

std::optional<PinList> decode_pin_entries(Bytes entries, std::uint32_t count) {
  using std::chrono::milliseconds;
  PinList pins;
  while (pins.size() < count) {
    const auto fixed = take_bytes(entries, pin_fixed_bytes);
    if (!fixed) return std::nullopt;
    const std::byte* at = fixed->data();
    const auto name = take_bytes(entries, load_le<std::uint8_t>(at + 24));
    if (!name || (!pins.empty() && pins.back().name >= text(*name))) return std::nullopt;
    pins.push_back({std::string(text(*name)),
                    {load_le<std::uint64_t>(at)},
                    Timestamp(milliseconds(load_le<std::int64_t>(at + 8))),
                    milliseconds(load_le<std::int64_t>(at + 16))});
  }
  if (!entries.empty()) return std::nullopt;
  return pins;
}

// Returns nullopt if the copy at the start of `slot` is torn or damaged.
Result<std::optional<PinCopy>> decode_pin_copy(Bytes slot, LogId log,
                                               std::string_view file = pins_name) {
  constexpr std::size_t least = pins_header_bytes + pins_checksum_bytes;
  std::optional<PinCopy> none;
  const std::byte* at = slot.data();
  if (slot.size() < least || load_le<std::uint64_t>(at) != pins_magic) return none;
  const auto size = load_le<std::uint32_t>(at + 12);
  if (size < least || size > slot.size()) return none;
  const Bytes checked = slot.first(size - pins_checksum_bytes);
  if (checksum(checked) != load_le<std::uint64_t>(at + checked.size())) return none;
  VARVE_TRY(check_version(checked, std::string(file), "format"));
  if (LogId{load_le<std::uint64_t>(at + 16), load_le<std::uint64_t>(at + 24)} != log)
    return damaged_pins("the file belongs to another log", file);
  auto pins =
      decode_pin_entries(checked.subspan(pins_header_bytes), load_le<std::uint32_t>(at + 40));
  if (!pins) return none;
  return std::optional<PinCopy>(
      {load_le<std::uint64_t>(at + 32), *std::move(pins), load_le<std::uint32_t>(at + 44)});
}

Result<PinCopies> decode_pin_file(Bytes file, LogId log) {
  VARVE_TRY_ASSIGN(auto first, decode_pin_copy(file, log));
  VARVE_TRY_ASSIGN(auto second, decode_pin_copy(file.subspan(file.size() / 2), log));
  if (!first && !second) return damaged_pins("both copies of the named pins are damaged");
  if (!first || (second && second->generation > first->generation))
    return PinCopies{*std::move(second), 1, false};
  const bool both_current = second && second->generation == first->generation;
  return PinCopies{*std::move(first), 0, both_current};
}

// They follow the copies of the replicator's state, and are as far apart.
struct PositionSlots {
  std::uint64_t begin = 0;
  std::uint64_t stride = 0;
  PinCopy latest{};
  std::optional<Error> unknown{};  // a copy is of a later version

  std::uint64_t of(std::uint64_t generation) const { return begin + generation % 2 * stride; }
};

Result<PositionSlots> read_position_slots(const StorageFile& replica, LogId log) {
  VARVE_TRY_ASSIGN(const std::uint64_t size, replica.size());
  const ReplicaLayout& layout = size >= wide_layout.file_bytes ? wide_layout : narrow_layout;
  PositionSlots slots{layout.file_bytes, layout.copies[1] - layout.copies[0]};
  std::vector<std::byte> slot(state_copy_bytes);
  for (std::uint64_t i = 0; i < 2 && slots.of(i) < size; ++i) {
    VARVE_TRY_ASSIGN(const std::size_t length, replica.read_at({slots.of(i)}, slot));
    auto copy = decode_pin_copy(Bytes(slot).first(length), log, replica_name);
    if (!copy.has_value() && copy.error() == Errc::unsupported_format) slots.unknown = copy.error();
    if (copy.has_value() && *copy && (*copy)->generation > slots.latest.generation)
      slots.latest = std::move(**copy);
  }
  return slots;
}

// Returns null if there is no such file.
Result<std::unique_ptr<StorageFile>> open_pin_file(StorageBackend& storage, OpenMode mode,
                                                   std::string_view name = pins_name) {
  auto file = storage.open(name, mode);
  if (!file && is_missing(file.error())) return std::unique_ptr<StorageFile>();
  return file;
}

Result<std::size_t> pin_file_size(const StorageFile& file) {
  VARVE_TRY_ASSIGN(const std::uint64_t size, file.size());
  if (size == 0 || size > pins_file_bytes_max) return damaged_pins("the file has a wrong size");
  return static_cast<std::size_t>(size);
}

// A failed sync must never look transient: a later one could succeed without writing the data.
template <class Sync>
Result<void> sync_pins(Sync sync) {
  return keep_failure([&]() -> Result<void> {
    auto synced = sync();
    if (synced || !is_transient(synced.error())) return synced;
    return Error(std::make_error_code(std::errc::io_error),
                 std::string(pins_name) + ": sync failed (" + synced.error().message() + ")");
  });
}

std::vector<std::byte> both_slots(Bytes copy, std::size_t slot_bytes) {
  std::vector<std::byte> content(2 * slot_bytes);
  put_bytes(content.data(), copy);
  put_bytes(content.data() + slot_bytes, copy);
  return content;
}

// The caller syncs the names.
Result<void> create_pin_file(StorageBackend& storage, const std::string& name, Bytes content) {
  const std::string new_name = name + ".new";
  VARVE_TRY(write_new_file(storage, new_name, content));
  auto renamed = storage.rename(new_name, name);
  if (!renamed) (void)storage.remove(new_name);
  return renamed;
}

// A hash, because a pin's name may be too long for a file, or contain a slash.
std::string hashed_pin_name(std::string_view pin_name, std::string_view suffix) {
  return offset_name({checksum(bytes(pin_name)) >> 1U}, suffix);
}

// The caller syncs the names.
Result<void> create_reader_file(StorageBackend& storage, std::string_view pin_name, Bytes copy) {
  const std::vector<std::byte> content = both_slots(copy, reader_slot_bytes);
  const std::string spare = hashed_pin_name(pin_name, reader_pin_spare_suffix);
  if (const auto status = storage.stat(spare)) {
    // The writer may still be allocating a shorter one, and would then zero or truncate the pin.
    if (status->size >= content.size() && fill_spare(storage, spare, content))
      return storage.rename(spare, reader_pin_file(pin_name));
    (void)storage.remove(spare);  // a reader that runs as another user can only free its space
  }
  return create_pin_file(storage, reader_pin_file(pin_name), content);
}

std::vector<std::byte> encode_reader_pin(const ReaderPin& stored, LogId log) {
  return encode_pins({&stored.pin, 1}, log, stored.epoch, stored.is_commit ? commit_revision : 0);
}

Result<void> write_reader_slots(StorageFile& file, Bytes copy) {
  for (const std::size_t position : {std::size_t{0}, reader_slot_bytes}) {
    VARVE_TRY(file.write_at({position}, copy));
    VARVE_TRY(file.sync());
  }
  return {};
}

}  // namespace

Result<PinList> PinFile::recover() {
  VARVE_TRY_ASSIGN(const auto file, open_pin_file(*storage_, OpenMode::write));
  if (!file) return PinList();
  VARVE_TRY_ASSIGN(const std::size_t size, pin_file_size(*file));
  std::vector<std::byte> cached(size);
  VARVE_TRY(file->read_at({0}, cached));
  const bool is_marked = is_replica_ && has_sync_mark(*storage_, SyncMarks::pins_at,
                                                      SyncMarks(*storage_).of_pins(cached));
  // Retention acts on the result, so it must not be a state that a power loss can undo.
  if (!is_marked) {
    VARVE_TRY(file->sync());
    VARVE_TRY(storage_->sync_names());
  }
  MediumSource disk(*file, std::string(pins_name), size);
  VARVE_TRY_ASSIGN(const Bytes content, disk.at({0}, size));
  VARVE_TRY_ASSIGN(PinCopies found, decode_pin_file(content.first(size), log_));
  if (!is_marked) (void)file->allocate(size);  // a copy of the file may have holes or shared blocks
  if (!is_marked) VARVE_TRY(renew_pages(*file, {0}, {size}));
  generation_ = found.latest.generation;
  valid_slot_ = found.slot;
  slot_bytes_ = size == 2 * whole_pages(size / 2) ? size / 2 : 0;
  // After a failed sync, readers and snapshots would find a change that the disk does not have.
  if (!found.both_current || !std::ranges::equal(cached, content.first(size))) {
    auto repaired = store(found.latest.pins);
    if (!repaired && !is_transient(repaired.error())) return repaired.error();
  } else if (!is_marked) {
    mark_synced();
  }
  return std::move(found.latest.pins);
}

Result<void> PinFile::store(const PinList& pins) {
  const std::vector<std::byte> copy = encode_pins(pins, log_, ++generation_);
  std::unique_ptr<StorageFile> file;
  if (copy.size() <= slot_bytes_) {
    VARVE_TRY_ASSIGN(file, open_pin_file(*storage_, OpenMode::write));
  }
  VARVE_TRY(file ? overwrite(*file, copy) : replace(copy));
  mark_synced();
  return {};
}

// A failure only costs the next opening its syncs.
void PinFile::mark_synced() noexcept {
  if (!is_replica_) return;
  (void)keep_failure([&]() -> Result<void> {
    VARVE_TRY_ASSIGN(const auto pins, storage_->open(pins_name, OpenMode::read));
    VARVE_TRY_ASSIGN(const std::size_t size, pin_file_size(*pins));
    std::vector<std::byte> content(size);
    VARVE_TRY(pins->read_at({0}, content));
    std::array<std::byte, 8> mark{};
    store_le(mark.data(), SyncMarks(*storage_).of_pins(content));
    VARVE_TRY_ASSIGN(const auto replica, storage_->open(replica_name, OpenMode::write));
    return replica->write_at({SyncMarks::pins_at}, mark);
  });
}

Result<void> PinFile::overwrite(StorageFile& file, Bytes copy) {
  for (const std::size_t slot : std::array{1 - valid_slot_, valid_slot_}) {
    VARVE_TRY(file.write_at({slot * slot_bytes_}, copy));
    VARVE_TRY(sync_pins([&] { return file.sync(); }));
    valid_slot_ = slot;
  }
  return {};
}

Result<void> PinFile::replace(Bytes copy) {
  const auto slot_bytes = static_cast<std::size_t>(whole_pages(2 * copy.size()));
  VARVE_TRY(create_pin_file(*storage_, std::string(pins_name), both_slots(copy, slot_bytes)));
  slot_bytes_ = slot_bytes;
  return sync_pin_names(*storage_);
}

Result<PinList> read_pins(StorageBackend& storage, LogId log) {
  // One read can overlap the writes of both copies, so damage counts only if it persists.
  for (int attempt = 1;; ++attempt) {
    VARVE_TRY_ASSIGN(const auto file, open_pin_file(storage, OpenMode::read));
    if (!file) return PinList();
    VARVE_TRY_ASSIGN(const std::size_t size, pin_file_size(*file));
    std::vector<std::byte> content(size);
    VARVE_TRY_ASSIGN(const std::size_t read, file->read_at({0}, content));
    auto found = decode_pin_file(Bytes(content).first(read), log);
    if (found) return std::move(found->latest.pins);
    if (attempt == attempts_beside_writer) return found.error();
  }
}

Result<std::vector<Damage>> check_pins(StorageBackend& storage, LogId log) {
  std::vector<Damage> found;
  const auto note = [&](const std::string& name, const auto& read) -> Result<void> {
    if (read) return {};
    if (read.error() != Errc::corrupt) return read.error();
    found.push_back(file_damage(name, without_name(read.error().context(), name)));
    return {};
  };
  // The inventory reports a link or directory under this name.
  const auto status = storage.stat(pins_name);
  if (!status || status->kind == FileKind::file)
    VARVE_TRY(note(std::string(pins_name), read_pins(storage, log)));
  VARVE_TRY_ASSIGN(const auto files, list_reader_pin_files(storage));
  for (const std::string& file : files) VARVE_TRY(note(file, read_reader_pin(storage, file, log)));
  return found;
}

bool lower_pins(PinList& pins, Offset end) noexcept {
  bool any = false;
  for (NamedPin& pin : pins) {
    any = any || pin.offset > end;
    pin.offset = std::min(pin.offset, end);
  }
  return any;
}

Result<void> sync_pin_names(StorageBackend& storage) {
  return sync_pins([&] { return storage.sync_names(); });
}

std::string reader_pin_file(std::string_view pin_name) {
  return hashed_pin_name(pin_name, reader_pin_suffix);
}

bool reserve_reader_pin(StorageBackend& storage, std::string_view pin_name) {
  return !storage.stat(reader_pin_file(pin_name)) &&
         keep_spare(storage, hashed_pin_name(pin_name, reader_pin_spare_suffix),
                    2 * reader_slot_bytes);
}

void unreserve_reader_pin(StorageBackend& storage, std::string_view pin_name) {
  (void)storage.remove(hashed_pin_name(pin_name, reader_pin_spare_suffix));
}

Result<std::vector<std::string>> list_reader_pin_files(const StorageBackend& storage) {
  VARVE_TRY_ASSIGN(auto entries, storage.list());
  std::vector<std::string> files;
  for (FileEntry& entry : entries)
    if (entry.kind == FileKind::file && parse_offset_name(entry.name, reader_pin_suffix))
      files.push_back(std::move(entry.name));
  return files;
}

Result<std::optional<ReaderFile>> ReaderFile::open(StorageBackend& storage, std::string_view name,
                                                   LogId log, OpenMode mode) {
  VARVE_TRY_ASSIGN(auto file, open_pin_file(storage, mode, name));
  if (!file) return std::optional<ReaderFile>();
  return std::optional(ReaderFile(std::move(file), name, log));
}

Result<ReaderSlots> ReaderFile::decode(Bytes content) const {
  ReaderSlots slots;
  for (std::optional<ReaderPin>& slot : slots) {
    const Bytes part = content.first(std::min(content.size(), reader_slot_bytes));
    content = content.subspan(part.size());
    VARVE_TRY_ASSIGN(auto copy, decode_pin_copy(part, log_, name_));
    if (copy && copy->pins.size() == 1 && reader_pin_file(copy->pins.front().name) == name_)
      slot = ReaderPin{std::move(copy->pins.front()), copy->generation, copy->revision != 0};
  }
  return slots;
}

Result<ReaderSlots> ReaderFile::read() {
  std::array<std::byte, 2 * reader_slot_bytes> content;
  // One read can overlap the writes of both copies, so damage counts only if it persists.
  for (int attempt = 1; attempt <= attempts_beside_writer; ++attempt) {
    VARVE_TRY_ASSIGN(const std::size_t size, file_->read_at({0}, content));
    if (attempt == attempts_beside_writer)
      for (const std::size_t position : {std::size_t{0}, reader_slot_bytes})
        if (position < size && content[position] == retired_mark[0])
          content[position] = std::byte{'V'};
    VARVE_TRY_ASSIGN(ReaderSlots slots, decode(Bytes(content).first(size)));
    if (!slots[0] && !slots[1]) continue;
    known_.assign(content.data(), content.data() + size);
    return slots;
  }
  return damaged_pins("both copies of a reader's pin are damaged", name_);
}

bool ReaderFile::is_unchanged() {
  if (known_.size() != 2 * reader_slot_bytes) return false;
  if (!mapping_) {
    auto mapped = file_->map(known_.size(), MapMode::read);
    if (!mapped) return false;
    mapping_ = *std::move(mapped);
  }
  const auto is_known = [this](std::size_t at) {
    return text(Bytes(mapping_->data() + at, reader_copy_bytes_max)) ==
           text(Bytes(known_.data() + at, reader_copy_bytes_max));
  };
  return is_known(0) && is_known(reader_slot_bytes) && !mapping_->faulted();
}

Result<void> ReaderFile::overwrite(std::size_t slot, Bytes start) {
  const std::size_t position = slot * reader_slot_bytes;
  if (position + start.size() <= known_.size())
    put_bytes(known_.data() + position, start);
  else
    known_.clear();
  return file_->write_at({position}, start);
}

Result<void> ReaderFile::write(std::size_t slot, const ReaderPin& stored) {
  return overwrite(slot, encode_reader_pin(stored, log_));
}

Result<void> ReaderFile::retire(std::size_t slot) { return overwrite(slot, retired_mark); }

Result<ReaderSlots> read_reader_pin(StorageBackend& storage, const std::string& file, LogId log) {
  VARVE_TRY_ASSIGN(auto opened, ReaderFile::open(storage, file, log, OpenMode::read));
  return opened ? opened->read() : ReaderSlots();
}

Result<void> store_reader_pin(StorageBackend& storage, const ReaderPin& stored, LogId log) {
  const std::string name = reader_pin_file(stored.pin.name);
  const std::vector<std::byte> copy = encode_reader_pin(stored, log);
  VARVE_TRY_ASSIGN(const auto file, open_pin_file(storage, OpenMode::write, name));
  if (file) {
    VARVE_TRY(write_reader_slots(*file, copy));
  } else {
    VARVE_TRY(create_reader_file(storage, stored.pin.name, copy));
  }
  return sync_pin_names(storage);  // always: the file's creator may have crashed before this step
}

namespace {

Result<void> write_position_copy(StorageBackend& storage, LogId log, const PinList& positions) {
  VARVE_TRY_ASSIGN(const auto file, storage.open(replica_name, OpenMode::write));
  VARVE_TRY_ASSIGN(PositionSlots slots, read_position_slots(*file, log));
  // After a downgrade such a copy would go out of date.
  if (slots.unknown) {
    VARVE_TRY(file->resize(slots.begin));
    slots.latest = {};
  }
  if (slots.latest.pins == positions) return {};
  const std::uint64_t generation = slots.latest.generation + 1;
  const std::vector<std::byte> copy = encode_pins(positions, log, generation);
  if (copy.size() > state_copy_bytes) return Error(Errc::invalid_argument, "too many positions");
  // Room for both, so that later writes succeed on a full disk.
  if (generation == 1) VARVE_TRY(file->allocate(slots.begin + slots.stride + state_copy_bytes));
  return file->write_at({slots.of(generation)}, copy);
}

}  // namespace

Result<void> PositionCopies::write(StorageBackend& storage, LogId log, PinList positions) {
  if (stored_ == positions) return {};
  stored_.reset();  // a failed write may have changed the file
  VARVE_TRY(write_position_copy(storage, log, positions));
  stored_ = std::move(positions);
  return {};
}

Result<PinList> read_position_copy(StorageBackend& storage, LogId log) {
  VARVE_TRY_ASSIGN(const auto file, storage.open(replica_name, OpenMode::read));
  VARVE_TRY_ASSIGN(PositionSlots slots, read_position_slots(*file, log));
  if (slots.unknown) return *slots.unknown;
  return std::move(slots.latest.pins);
}

}  // namespace varve::inline v0::detail
