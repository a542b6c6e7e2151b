#include "maintenance/named_pins.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/policy/retention.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0 {

bool NamedPin::expired_at(Timestamp now) const noexcept {
  return expire_after > expire_after.zero() &&
         detail::age_at(now.time_since_epoch().count(), updated.time_since_epoch().count()) >=
             expire_after;
}

namespace detail {
namespace {

template <class List>
auto pin_position(List& pins, std::string_view name) {
  return std::partition_point(pins.begin(), pins.end(),
                              [&](const NamedPin& pin) { return pin.name.compare(name) < 0; });
}

}  // namespace

std::optional<Hold> lowest_unexpired(const PinList& pins, HoldKind kind, LogTime time) {
  const NamedPin* found = nullptr;
  bool has_consumer = false;
  for (const NamedPin& pin : pins) {
    // One that expires at once only stores its name, and must not stop retention by size.
    const bool is_label = pin.expire_after == std::chrono::milliseconds(1);
    const Timestamp now{std::chrono::milliseconds(is_label ? time.now_ms : time.expiry_ms)};
    if (pin.expired_at(now)) continue;
    if (found == nullptr || pin.offset < found->offset) found = &pin;
    if (!pin.name.starts_with("varve.archive")) has_consumer = true;
  }
  if (found == nullptr) return std::nullopt;
  return Hold{has_consumer ? kind : HoldKind::pin, found->offset.value, found->name};
}

Result<void> check_pin_arguments(std::string_view name, const PinOptions& options) {
  if (name.empty() || name.size() > pin_name_bytes_max)
    return Error(Errc::invalid_argument, "a pin name must have 1 to " +
                                             std::to_string(pin_name_bytes_max) + " bytes, not " +
                                             std::to_string(name.size()));
  const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7F; };
  if (std::any_of(name.begin(), name.end(), is_control))
    return Error(Errc::invalid_argument, "a pin name must not contain control characters");
  if (options.expire_after && options.expire_after->count() < 0)
    return Error(Errc::invalid_argument, "PinOptions::expire_after is negative; use 0 for never");
  return {};
}

Result<void> check_pin_count(std::size_t count) {
  if (count < named_pins_max) return {};
  return Error(Errc::invalid_argument, "the log has " + std::to_string(named_pins_max) +
                                           " named pins, which is the limit; remove one");
}

Error pin_out_of_range(Offset offset, OffsetRange log, bool replicated) {
  return range_error("cannot pin offset " + std::to_string(offset.value) + "; choose one from " +
                         std::to_string(log.begin.value) + " to " + std::to_string(log.end.value) +
                         (replicated ? ", the high watermark" : ""),
                     log);
}

std::optional<NamedPin> find_named_pin(const PinList& pins, std::string_view name) {
  const auto found = pin_position(pins, name);
  if (found == pins.end() || found->name != name) return std::nullopt;
  return *found;
}

Result<void> NamedPins::recover() {
  VARVE_TRY_ASSIGN(pins_, file_.recover());
  if (pins_.empty())
    VARVE_TRY(check_pin_file_exists(*core_.storage, *core_.current.facts()));
  else
    VARVE_TRY(list_file());
  if (!core_.options.reader_pins) VARVE_TRY(find_readers());
  if (core_.options.reader_pins || has_readers_) {
    VARVE_TRY(admit_readers());
  } else {  // READERS is empty, so a cleanup may have deleted it
    VARVE_TRY_ASSIGN(const auto files, list_reader_pin_files(*core_.storage));
    has_readers_ = !files.empty();
    const auto admitted = has_readers_ ? admit_readers() : Result<void>();
    if (!admitted && admitted.error() != Errc::no_space) return admitted;
  }
  // A replica gets its committed records back, so its pins stay valid beyond its end.
  if (core_.options.replicator) return {};
  // Completes an interrupted truncate_suffix, and follows a salvage that shortened the log.
  const MutexLock change(versions_.locks.change);
  return lower_to({core_.marks.end.load()}, change);
}

Result<bool> NamedPins::find_readers() const {
  if (has_readers_) return true;
  VARVE_TRY_ASSIGN(const bool found, has_readers_file(*core_.storage));
  if (found) has_readers_ = true;
  return found;
}

Result<void> NamedPins::check_offset(std::string_view name, Offset offset) const {
  const std::uint64_t start = core_.marks.start.load(std::memory_order_acquire);
  const std::uint64_t end = std::max(start, core_.visible_end(Visible::committed));
  if (offset.value >= start && offset.value <= end) return {};
  // The high watermark of a restarted replica can lag behind its stored pins.
  if (const auto old = find(name); old && offset.value > end && offset <= old->offset) return {};
  return pin_out_of_range(offset, {{start}, {end}}, core_.replicated);
}

Result<NamedPin> NamedPins::set(std::string_view name, Offset offset, const PinOptions& options) {
  const Epoch epoch = core_.known_epoch();  // a later truncation lowers a reader's pin
  auto stored = set_in_file(name, offset, options);
  // A pin that a reader has created has no space in PINS yet, but can move in its own file.
  if (!stored && stored.error() == Errc::no_space && has_readers_ &&
      core_.storage->stat(reader_pin_file(name)))
    stored = pin_as_reader(core_, name, offset, epoch, options);
  if (stored) core_.position_moved(offset);
  return stored;
}

Result<NamedPin> NamedPins::set_in_file(std::string_view name, Offset offset,
                                        const PinOptions& options) {
  VARVE_TRY(check_pin_arguments(name, options));
  // After a power loss, a pin above the durable end would skip the records that reuse its offsets.
  const auto needed = [&] { return std::min(offset.value, core_.marks.end.load()); };
  for (;;) {  // the suffix may be truncated and appended again in between
    VARVE_TRY(check_offset(name, offset));
    VARVE_TRY(flusher_.wait_durable(needed(), std::nullopt, /*appended=*/true));
    const MutexLock lock(versions_.locks.change);
    VARVE_TRY(check_offset(name, offset));
    if (needed() <= core_.marks.durable.load()) return store_pin(name, offset, options);
  }
}

Result<NamedPin> NamedPins::store_pin(std::string_view name, Offset offset,
                                      const PinOptions& options) {
  VARVE_TRY(find_readers());
  PinList pins = list();
  auto pin = pin_position(pins, name);
  if (pin == pins.end() || pin->name != name) {
    VARVE_TRY(check_pin_count(pins.size()));
    pin = pins.insert(pin, NamedPin{std::string(name)});
  }
  if (has_readers_) {  // a reader may have changed or removed it; an unreadable file is replaced
    const auto all = list_all(name);
    if (all) *pin = find_named_pin(*all, name).value_or(NamedPin{std::string(name)});
  }
  pin->offset = offset;
  pin->updated = Timestamp(
      std::chrono::milliseconds(now_ms(core_.options.environment.get(), Precision::exact)));
  pin->expire_after = options.expire_after.value_or(pin->expire_after);
  NamedPin stored = *pin;
  VARVE_TRY(store(std::move(pins)));
  VARVE_TRY(remove_from_reader(name));
  return stored;
}

Result<void> NamedPins::remove(std::string_view name) {
  const MutexLock lock(versions_.locks.change);
  VARVE_TRY(find_readers());
  PinList pins = list();
  if (std::erase_if(pins, [&](const NamedPin& pin) { return pin.name == name; }) != 0)
    VARVE_TRY(store(std::move(pins)));
  VARVE_TRY(remove_from_reader(name));
  core_.position_moved();
  return {};
}

Result<void> NamedPins::lower_to(Offset end, const MutexLock& /*change*/) {
  PinList pins = list();
  return lower_pins(pins, end) ? store(std::move(pins)) : Result<void>();
}

Result<void> NamedPins::rewrite_if_deleted(const MutexLock& /*change*/) {
  if (versions_.is_retired()) return {};
  const auto is_deleted = [&](std::string_view name) {
    const auto status = core_.storage->stat(name);
    // No file is created in a directory that is being removed.
    return !status && is_missing(status.error()) && core_.storage->stat(manifest_name);
  };
  if (has_readers_ && is_deleted(readers_name))
    VARVE_TRY(change_files([&] { return admit_readers(); }));
  const bool has_file = core_.current.facts()->has_pins || !list().empty();
  if (!has_file || !is_deleted(pins_name)) return {};
  return change_files([&] { return file_.store(list()); });
}

// The file is durable. After a transient error, the next change or open tries again.
Result<void> NamedPins::list_file() {
  if (core_.current.facts()->has_pins) return {};
  const auto listed = versions_.commit(FactsEdit{.has_pins = true});
  return listed || !core_.failure.happened() ? Result<void>() : core_.failure.answer();
}

template <class Change>
Result<void> NamedPins::change_files(const Change& change) {
  if (versions_.is_retired()) return Errc::closed;
  if (core_.failure.happened()) return core_.failure.answer();
  if (auto stored = change(); !stored) {
    if (is_transient(stored.error())) return stored;
    core_.fail(stored.error());
    return core_.failure.answer();
  }
  return {};
}

Result<void> NamedPins::allow_readers() {
  if (has_readers_) return {};
  const MutexLock lock(versions_.locks.change);
  return change_files([&] { return admit_readers(); });
}

// Readers empty the log, so neither their moves nor the trims that follow may need free space.
Result<void> NamedPins::admit_readers() {
  for (const NamedPin& pin : list()) reserve_reader_pin(*core_.storage, pin.name);
  VARVE_TRY(create_readers_file(*core_.storage));  // syncs the names
  has_readers_ = true;
  return {};
}

Result<void> NamedPins::remove_from_reader(std::string_view name) {
  if (!has_readers_) return {};
  return change_files([&]() -> Result<void> {
    StorageBackend& storage = *core_.storage;
    VARVE_TRY(delete_reader_pin(storage, name));
    if (!find(name))
      unreserve_reader_pin(storage, name);
    else if (reserve_reader_pin(storage, name))
      return sync_pin_names(storage);
    return {};
  });
}

Result<void> NamedPins::store(PinList pins) {
  VARVE_TRY(change_files([&] { return file_.store(pins); }));
  {
    const std::lock_guard lock(mutex_);
    pins_ = std::move(pins);
  }
  return list_file();
}

PinList NamedPins::list() const {
  const std::lock_guard lock(mutex_);
  return pins_;
}

std::optional<NamedPin> NamedPins::find(std::string_view name) const {
  const std::lock_guard lock(mutex_);
  return find_named_pin(pins_, name);
}

Result<PinList> NamedPins::list_all(std::string_view name) const {
  VARVE_TRY(find_readers());
  if (!has_readers_) return list();
  const auto log = core_.current.facts();
  return with_reader_pins(list(), *core_.storage, *log, name);
}

Result<std::optional<Hold>> NamedPins::lowest(LogTime time, std::uint64_t enough) const {
  const HoldKind kind = core_.replicated ? HoldKind::pin : HoldKind::reader;
  VARVE_TRY(find_readers());
  std::unique_lock lock(mutex_);
  if (!has_readers_) return lowest_unexpired(pins_, kind, time);
  const std::string likely = last_lowest_;
  lock.unlock();
  const auto lowest_with = [&](PinList pins, std::string_view name) -> Result<std::optional<Hold>> {
    const auto log = core_.current.facts();
    VARVE_TRY_ASSIGN(
        pins, with_reader_pins(std::move(pins), *core_.storage, *log, name, PinState::durable));
    return lowest_unexpired(pins, kind, time);
  };
  if (enough != 0 && !likely.empty()) {
    const auto own = find(likely);
    VARVE_TRY_ASSIGN(auto hold, lowest_with(own ? PinList{*own} : PinList(), likely));
    if (hold && hold->offset < enough) return hold;
  }
  VARVE_TRY_ASSIGN(auto hold, lowest_with(list(), {}));
  lock.lock();
  last_lowest_ = hold ? hold->owner : std::string();
  return hold;
}

Result<TrimPass> NamedPins::begin_trim() const {
  VARVE_TRY(find_readers());
  if (!has_readers_) return TrimPass();
  if (core_.closed.load()) return Errc::closed;  // the file may be another writer's by now
  return TrimPass::begin(*core_.storage);
}

}  // namespace detail
}  // namespace varve::inline v0
