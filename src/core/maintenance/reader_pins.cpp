#include "maintenance/reader_pins.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "maintenance/named_pins.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/state/readers_file.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::string_view missing_pins = "the file of the named pins is missing";

// A later epoch reuses the offsets that a crash or truncate_suffix removed. A replica's pins are
// at committed offsets, which are never reused.
Offset surviving_offset(Offset offset, std::uint64_t epoch, const ManifestFacts& log) {
  if (log.replicated) return offset;
  for (const EpochStart& start : log.epochs)
    if (start.epoch > epoch) offset = std::min(offset, Offset{start.offset});
  return offset;
}

// Returns the slot of the copy that counts. If they differ, the lower one is durable, unless the
// log's start has passed it: retention saw it replaced or retired, and then the power failed. The
// higher one is the latest only after a commit; any other move counts once it has both slots.
std::size_t current_slot(const ReaderSlots& slots, const ManifestFacts& log, PinState state) {
  if (!slots[0] || !slots[1]) return slots[0] ? 0 : 1;
  const Offset first = surviving_offset(slots[0]->pin.offset, slots[0]->epoch, log);
  const Offset second = surviving_offset(slots[1]->pin.offset, slots[1]->epoch, log);
  if (!slots[0]->is_commit && !slots[1]->is_commit)
    return first <= second || second.value < log.start_offset ? 0 : 1;
  if (first == second) return slots[0]->pin.updated >= slots[1]->pin.updated ? 0 : 1;
  const std::size_t lower = first < second ? 0 : 1;
  const bool is_held = std::min(first, second).value >= log.start_offset;
  return state == PinState::durable && is_held ? lower : 1 - lower;
}

Result<Manifest> manifest_for_pins(StorageBackend& storage, LogId log) {
  VARVE_TRY_ASSIGN(auto manifest, load_manifest(storage));
  if (manifest && manifest->log == log) return *std::move(manifest);
  return Error(Errc::corrupt, "the log was deleted or replaced; open it again");
}

// Only the writer changes PINS. A reader removes one of those pins by overriding it with this one,
// which retention takes for expired. Its time and expiry are part of the format.
NamedPin removal_of(std::string_view name) {
  constexpr std::chrono::milliseconds century = std::chrono::days(36'500);
  return {.name = std::string(name), .updated = Timestamp(-century), .expire_after = century};
}

// Listing the directory for each new name would take quadratic time. So each count allows a part of
// the names that are left, which leaves enough for other processes.
Result<void> admit_new_name(LogCore& core, std::size_t in_pins_file) {
  if (core.uncounted_pins.fetch_sub(1) > 0) return {};
  VARVE_TRY_ASSIGN(const auto files, list_reader_pin_files(*core.storage));
  const std::size_t count = in_pins_file + files.size();
  VARVE_TRY(check_pin_count(count));
  core.uncounted_pins.store(static_cast<std::int64_t>((named_pins_max - count) / 32));
  return {};
}

// Returns when every trim that may have missed a pin stored before the call is in the manifest.
Result<void> await_trims(LogCore& core) {
  if (core.refresher) return TrimPass::await_end(*core.storage);
  core.locks.await_deletion();
  return {};
}

// Returns the offset that the pin has in the log as it is stored now.
Result<Offset> check_reader_offset(const LogCore& core, Offset offset, Epoch epoch, Offset end) {
  VARVE_TRY_ASSIGN(const Manifest manifest, manifest_for_pins(*core.storage, core.log));
  const Offset start{manifest.start_offset};
  const Offset kept = surviving_offset(offset, epoch.value, manifest);
  end = std::max(start, end);
  // The position of a buffer's reader stays where it was, so that it can count what it has lost.
  if ((kept >= start || core.options.drop_oldest) && offset <= end) return kept;
  return pin_out_of_range(offset, {start, end}, manifest.replicated);
}

}  // namespace

Result<void> check_readers_may_pin(const StorageBackend& storage) {
  VARVE_TRY_ASSIGN(const bool allowed, has_readers_file(storage));
  if (allowed) return {};
  return Error(Errc::read_only,
               "to let readers change pins, set Options::reader_pins in the writer");
}

Result<PinList> with_reader_pins(PinList pins, StorageBackend& storage, const ManifestFacts& log,
                                 std::string_view name, PinState state) {
  std::vector<std::string> files{reader_pin_file(name)};
  if (name.empty()) {
    VARVE_TRY_ASSIGN(files, list_reader_pin_files(storage));
  }
  for (const std::string& file : files) {
    VARVE_TRY_ASSIGN(ReaderSlots slots, read_reader_pin(storage, file, log.log));
    std::optional<ReaderPin>& current = slots.at(current_slot(slots, log, state));
    if (!current) continue;
    NamedPin& pin = current->pin;
    auto place = std::ranges::lower_bound(pins, pin.name, {}, &NamedPin::name);
    if (place != pins.end() && place->name == pin.name) place = pins.erase(place);
    if (pin == removal_of(pin.name)) continue;
    pin.offset = surviving_offset(pin.offset, current->epoch, log);
    pins.insert(place, std::move(pin));
  }
  return pins;
}

Result<void> check_pin_file_exists(const StorageBackend& storage, const ManifestFacts& log) {
  if (!log.has_pins) return {};
  const auto status = storage.stat(pins_name);
  if (status) return {};
  if (!is_missing(status.error())) return status.error();
  return damage_error(std::string(pins_name), std::string(missing_pins),
                      "; restore a backup, or run `varve salvage` and create the pins again");
}

Result<std::vector<Damage>> find_pin_damage(StorageBackend& storage, const ManifestFacts& log) {
  VARVE_TRY_ASSIGN(auto damage, check_pins(storage, log.log));
  if (const auto exists = check_pin_file_exists(storage, log); !exists) {
    if (exists.error() != Errc::corrupt) return exists.error();
    damage.push_back(file_damage(pins_name, std::string(missing_pins)));
  }
  return damage;
}

Result<PinList> read_all_pins(StorageBackend& storage, LogId log, std::string_view name) {
  VARVE_TRY_ASSIGN(PinList pins, read_pins(storage, log));
  VARVE_TRY_ASSIGN(const Manifest manifest, manifest_for_pins(storage, log));
  if (pins.empty()) VARVE_TRY(check_pin_file_exists(storage, manifest));
  return with_reader_pins(std::move(pins), storage, manifest, name);
}

Result<PinList> list_pins_as_reader(const LogCore& core, std::string_view name) {
  StorageBackend& storage = *core.storage;
  const Offset known_end{core.marks.end.load()};
  VARVE_TRY_ASSIGN(PinList before, read_all_pins(storage, core.log, name));
  const auto is_known = [&](const NamedPin& pin) { return pin.offset <= known_end; };
  if (core.replicated || std::ranges::all_of(before, is_known)) return before;
  VARVE_TRY_ASSIGN(const bool has_readers, has_readers_file(storage));
  if (!has_readers) return before;

  // A pin that has changed since was set or recovered after the crash, and may be beyond this end.
  VARVE_TRY(core.refresher->refresh_structure());
  const Offset end{core.marks.end.load()};
  VARVE_TRY_ASSIGN(PinList pins, read_all_pins(storage, core.log, name));
  for (NamedPin& pin : pins)
    if (find_named_pin(before, pin.name) == pin) pin.offset = std::min(pin.offset, end);
  return pins;
}

Result<std::optional<SettledPin>> settle_reader_pin(StorageBackend& storage, std::string_view name,
                                                    LogId log) {
  const std::string file_name = reader_pin_file(name);
  VARVE_TRY_ASSIGN(auto file, ReaderFile::open(storage, file_name, log, OpenMode::write));
  if (!file) return std::optional<SettledPin>();
  VARVE_TRY_ASSIGN(const ReaderSlots slots, file->read());
  if (slots[0] == slots[1]) return std::optional(SettledPin{*slots[0], 0});
  VARVE_TRY_ASSIGN(const Manifest manifest, manifest_for_pins(storage, log));
  const std::size_t current = current_slot(slots, manifest, PinState::latest);
  const SettledPin settled{*slots.at(current), 1 - current};
  VARVE_TRY(file->sync());
  VARVE_TRY(file->write(settled.slot, settled.stored));
  VARVE_TRY(file->sync());
  return std::optional(settled);
}

Result<void> delete_reader_pin(StorageBackend& storage, std::string_view name) {
  auto removed = storage.remove(reader_pin_file(name));
  if (removed) return sync_pin_names(storage);
  return is_missing(removed.error()) ? Result<void>() : removed;
}

Result<NamedPin> pin_as_reader(LogCore& core, std::string_view name, Offset offset, Epoch epoch,
                               const PinOptions& options) {
  StorageBackend& storage = *core.storage;
  VARVE_TRY(check_readers_may_pin(storage));
  VARVE_TRY(check_pin_arguments(name, options));
  const auto stored = read_all_pins(storage, core.log, name);
  if (!stored && stored.error() != Errc::corrupt) return stored.error();  // damage is overwritten
  const auto old = stored ? find_named_pin(*stored, name) : std::nullopt;
  if (stored && !old) VARVE_TRY(admit_new_name(core, stored->size()));
  // The high watermark of a restarted replica can lag behind its stored pins.
  const Offset end =
      std::max(Offset{core.visible_end(Visible::committed)}, old ? old->offset : Offset{});
  const std::chrono::milliseconds now(now_ms(core.options.environment.get(), Precision::exact));
  NamedPin pin = old.value_or(NamedPin{std::string(name)});
  VARVE_TRY_ASSIGN(pin.offset, check_reader_offset(core, offset, epoch, end));
  pin.updated = Timestamp(now);
  pin.expire_after = options.expire_after.value_or(pin.expire_after);
  if (stored) VARVE_TRY(settle_reader_pin(storage, name, core.log));
  VARVE_TRY(store_reader_pin(storage, {pin, epoch.value}, core.log));
  if (old && old->offset <= pin.offset && old->expire_after.count() == 0) return pin;

  // The records were not protected before, so retention may be deleting them right now.
  const auto waited = await_trims(core);
  const auto kept = waited ? check_reader_offset(core, offset, epoch, end) : waited.error();
  if (kept) return pin;
  VARVE_TRY(old ? store_reader_pin(storage, {*old, epoch.value}, core.log)
                : remove_pin_as_reader(core, name));
  return kept.error();
}

Result<void> unpin_as_reader(const LogCore& core, std::string_view name) {
  VARVE_TRY(check_readers_may_pin(*core.storage));
  VARVE_TRY_ASSIGN(const PinList writers, read_pins(*core.storage, core.log));
  if (find_named_pin(writers, name))
    return Error(Errc::read_only, "the writer has set this pin; remove it in the writer");
  return delete_reader_pin(*core.storage, name);
}

Result<void> remove_pin_as_reader(const LogCore& core, std::string_view name) {
  StorageBackend& storage = *core.storage;
  VARVE_TRY(check_readers_may_pin(storage));
  VARVE_TRY_ASSIGN(const PinList writers, read_pins(storage, core.log));
  if (!find_named_pin(writers, name)) return delete_reader_pin(storage, name);
  const auto settled = settle_reader_pin(storage, name, core.log);
  // Damage is overwritten.
  if (!settled.has_value() && settled.error() != Errc::corrupt) return settled.error();
  return store_reader_pin(storage, {removal_of(name)}, core.log);
}

Result<bool> copy_pins(PinList pins, StorageBackend& from, StorageBackend& to,
                       const ManifestFacts& copy) {
  const LogId log = copy.log;
  VARVE_TRY_ASSIGN(const bool has_readers, has_readers_file(from));
  if (has_readers) VARVE_TRY(create_readers_file(to));
  lower_pins(pins, {copy.next_offset});
  // A reader's file marks the name as a reader's, and lets it commit on a full disk.
  PinList writers;
  for (NamedPin& pin : pins) {
    if (from.stat(reader_pin_file(pin.name)))
      VARVE_TRY(store_reader_pin(to, {pin, copy.epoch()}, log));
    else
      writers.push_back(std::move(pin));
  }
  if (!writers.empty()) VARVE_TRY(PinFile(to, log).store(writers));
  return !writers.empty();
}

Result<void> copy_readers(PinList readers, StorageBackend& to, const ManifestFacts& copy) {
  lower_pins(readers, {copy.next_offset});
  for (const NamedPin& reader : readers)
    VARVE_TRY(store_reader_pin(to, {reader, copy.epoch()}, copy.log));
  return {};
}

}  // namespace varve::inline v0::detail
