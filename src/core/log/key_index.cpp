#include "varve/key_index.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "log/key_scanner.hpp"
#include "log/log_impl.hpp"
#include "varve/detail/append/conditions.hpp"
#include "varve/detail/base/log_error.hpp"

namespace varve::inline v0 {

struct KeyIndex::Impl {
  explicit Impl(detail::LogImpl& of) : log(of), core(of.core), scanner(of) {}

  // `log` exists if this succeeds.
  Result<void> check_open() const {
    VARVE_TRY(core->check_here());
    if (core->closed.load() || core->outlived.load()) return Errc::closed;
    // Records that were in the table may never have reached the disk.
    if (core->failure.happened()) return core->failure.answer();
    return {};
  }

  struct EndUse {
    void operator()(Impl* index) const noexcept {
      index->scanner.release_files();
      index->mutex.unlock();
    }
  };
  using Use = std::unique_ptr<Impl, EndUse>;  // of the scanner, which holds no file afterwards

  // Makes the appends that have returned visible, and locks the scanner.
  Result<Use> begin() {
    VARVE_TRY(check_open());
    log.show_queued();
    // Only the manifest tells that the writer has truncated, recovered or replaced the log.
    if (const auto looked = core->refresher ? core->refresher->refresh_structure() : Result<void>();
        !looked)
      return detail::in_log(*core->storage, looked.error());
    if (!core->replicated)
      VARVE_TRY(log.await_acknowledged(std::min(log.told_end.load(), core->marks.end.load())));
    mutex.lock();
    return Use(this);
  }

  // Returns up to where the log was read, if `expected` is the key's latest record there.
  Result<Offset> check_latest(Bytes key, const std::optional<OwnedRecord>& expected) {
    VARVE_TRY_ASSIGN(const auto lock, begin());
    VARVE_TRY_ASSIGN(const auto found, scanner.latest(scanner.hash_of(key), key));
    if (found && expected ? found->offset == expected->offset && found->epoch == expected->epoch
                          : !found && !expected)
      return scanner.end();
    return Error(Errc::conflict, (found ? "the latest record of the key is now at offset " +
                                              std::to_string(found->offset.value)
                                        : "the key is now absent") +
                                     "; look it up again before you retry");
  }

  // Whether each of these offsets is known to have a record of another key. Records that wait for
  // their sync count, so that changes of different keys share syncs.
  bool lacks_key(Bytes key, OffsetRange offsets) const {
    constexpr std::chrono::milliseconds commit_wait{100};  // a new leader may drop them instead
    if (core->replicated)
      (void)detail::wait_visible(*core, offsets.end.value - 1, Visible::committed,
                                 detail::deadline_after(commit_wait));
    Reader reader = log.reader(offsets.begin, {offsets.end, Visible::committed});
    std::uint64_t others = 0;
    for (const RecordView& record : reader)
      if (!record.key || text(*record.key) != text(key)) ++others;
    return others == offsets.size() && reader.status();
  }

  // The epoch that the next append gets. Committed records of a replica never change, so it has none.
  std::optional<Epoch> epoch() const {
    return log.replica != nullptr ? std::nullopt : std::optional(log.appender->epoch());
  }

  detail::LogImpl& log;
  const std::shared_ptr<detail::LogCore> core;
  std::mutex mutex;  // for the scanner
  detail::KeyScanner scanner;
};

// A listing mostly reads on where it was, so the scanner keeps its files until the listing ends.
struct KeyIndex::Listing::State {
  State() = default;
  State(const State&) = delete;
  State& operator=(const State&) = delete;
  ~State() {
    if (!index->core->here()) return;
    // Whoever has the lock releases the files too.
    if (const std::unique_lock lock(index->mutex, std::try_to_lock); lock)
      index->scanner.release_files();
  }

  std::shared_ptr<Impl> index{};
  std::vector<detail::KeyEntry> entries{};
  std::uint64_t truncations = 0;
  std::size_t next = 0;
};

// In a forked child it is never freed, because another thread may have been changing it.
KeyIndex::KeyIndex(Log& log)
    : impl_(new Impl(detail::LogAccess::impl(log)), [](const Impl* last) {
        if (last->core->here()) delete last;
      }) {}

Result<std::optional<OwnedRecord>> KeyIndex::find(AnyBytes key) const {
  const detail::KeyHash hash = impl_->scanner.hash_of(key);
  VARVE_TRY_ASSIGN(const auto lock, impl_->begin());
  return impl_->scanner.latest(hash, Bytes(key));
}

Result<KeyIndex::Listing> KeyIndex::records() const {
  auto state = std::make_unique<Listing::State>();
  state->index = impl_;
  {
    VARVE_TRY_ASSIGN(const auto lock, impl_->begin());
    VARVE_TRY_ASSIGN(state->entries, impl_->scanner.entries());
    state->truncations = impl_->scanner.truncations();
  }
  std::ranges::sort(state->entries, {}, &detail::KeyEntry::offset);
  return Listing(std::move(state));
}

// The log can only check its end. So this moves the expected end over the records of other keys.
Result<OffsetRange> KeyIndex::append_if(AnyBytes key, const std::optional<OwnedRecord>& latest,
                                        std::span<const Record> records, AppendOptions options) {
  constexpr std::chrono::seconds patience{10};
  Impl& index = *impl_;
  VARVE_TRY(index.check_open());
  VARVE_TRY(index.log.check_writable());
  if (detail::is_conditional(options))
    return Error(Errc::invalid_argument,
                 "a KeyIndex sets expected_end and expected_epoch itself; leave them out");
  for (detail::Deadline deadline;;) {
    if (!options.expected_end) {
      options.expected_epoch = index.epoch();
      VARVE_TRY_ASSIGN(options.expected_end, index.check_latest(key, latest));
    }
    VARVE_TRY(index.log.await_queued());
    auto appended = index.log.append(records, options);
    if (appended) index.log.tell(appended->end);
    if (appended || appended.error() != Errc::conflict) return appended;

    const auto now = std::chrono::steady_clock::now();
    if (!deadline) deadline = now + patience;
    if (now > *deadline)
      return Error(Errc::timed_out, "other appends have overtaken this one for 10 s; try again");
    const Offset checked = *std::exchange(options.expected_end, std::nullopt);
    const Offset end = appended.error().actual_end().value_or(checked);
    if (end > checked && index.epoch() == options.expected_epoch &&
        index.lacks_key(key, {checked, end}))
      options.expected_end = end;
    else
      index.log.tell(end);  // so that the next lookup waits for these records
  }
}

Result<OffsetRange> KeyIndex::update(AnyBytes key, const Change& change, AppendOptions options) {
  if (!change) return Error(Errc::invalid_argument, "KeyIndex::update: the function is empty");
  for (Batch batch;; batch.clear()) {
    VARVE_TRY_ASSIGN(const auto latest, find(key));
    change(latest, batch);
    if (batch.empty()) return OffsetRange();
    auto appended = append_if(key, latest, batch, options);
    if (appended || appended.error() != Errc::conflict) return appended;
  }
}

KeyIndex::Listing::Listing(std::unique_ptr<State> state) noexcept : state_(std::move(state)) {}
KeyIndex::Listing::Listing(Listing&&) noexcept = default;
KeyIndex::Listing& KeyIndex::Listing::operator=(Listing&&) noexcept = default;
KeyIndex::Listing::~Listing() = default;

Result<std::optional<OwnedRecord>> KeyIndex::Listing::next() {
  Impl& index = *state_->index;
  VARVE_TRY(index.check_open());
  const std::lock_guard lock(index.mutex);
  std::optional<OwnedRecord> record;
  for (; !record && state_->next < state_->entries.size(); ++state_->next) {
    VARVE_TRY_ASSIGN(record, index.scanner.latest(state_->entries[state_->next].hash, {}));
    if (index.scanner.truncations() != state_->truncations)
      return Error(Errc::offset_out_of_range,
                   "the log was truncated while its keys were listed; list them again");
  }
  if (!record) index.scanner.release_files();
  return record;
}

}  // namespace varve::inline v0
