// JournalStore: the records of a journal with its leases. It deletes only what no lease needs.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/journal/journal_writer.hpp"
#include "varve/detail/journal/write_back_pace.hpp"
#include "varve/journal.hpp"

namespace varve::inline v0::detail {

// Thread-safe, but only one thread at a time runs a write-back or closes it.
class JournalStore {
 public:
  JournalStore(std::shared_ptr<StorageBackend> storage, JournalOptions options)
      : storage_(std::move(storage)), options_(std::move(options)), writer_(options_, leases_) {}

  // Call it once, before anything else.
  Result<void> open() {
    if (const auto opened = writer_.open(storage_); !opened)
      return in_log(*storage_, opened.error());
    const Metrics found = writer_.metrics();
    must_erase_ = writer_.has_ring();  // a release may have been waiting for it
    changed_ = writer_.has_ring() || found.start_offset != found.end_offset;
    measure_space();
    return {};
  }

  const JournalOptions& options() const noexcept { return options_; }
  const StorageBackend& storage() const noexcept { return *storage_; }
  Metrics metrics() const noexcept { return writer_.metrics(); }
  bool uses_direct_io() const noexcept { return writer_.uses_direct_io(); }

  bool is_enabled() const { return !options_.enabled || options_.enabled(); }
  bool accepts() const noexcept { return !stopped_ && grown_bytes_ / 2 < limit_bytes_; }
  // It accepts frames, or will after a write-back.
  bool is_working() const noexcept { return !stopped_ && limit_bytes_ != 0; }
  bool needs_write_back() const noexcept { return stopped_ || grown_bytes_ >= threshold(); }
  bool is_behind(double done) const noexcept {
    return !stopped_ && is_write_back_behind(grown_bytes_, threshold(), done);
  }
  std::chrono::nanoseconds delay_after_round(double done,
                                             std::chrono::nanoseconds took) const noexcept {
    if (options_.background == Background::manual || !accepts()) return {};
    return round_delay(grown_bytes_, limit_bytes_, done, took);
  }
  // It has failed or is closing, so its logs should release their leases.
  bool is_stopped() const noexcept { return stopped_; }
  void stop() noexcept { stopped_ = true; }

  // Returns a new lease once it is durable. The caller must release or abandon it.
  Result<std::uint64_t> acquire(const StorageBackend& member) {
    const std::uint64_t id =
        leases_.add(random_bits(options_.environment.get()), path_between(*storage_, member));
    const auto stored = write([&]() -> Result<void> {
      VARVE_TRY(convert());
      return writer_.store_new_leases(id);
    });
    if (!stored) {
      release(id);
      return stored.error();
    }
    measure_space();
    return id;
  }

  // No durable manifest has the lease any more. A crash can bring it back until the next sync; see
  // release_leases_of().
  void release(std::uint64_t id) noexcept {
    const std::lock_guard lock(writing_);
    leases_.erase(id);
    (void)guarded([&] { (void)attempt([&] { return writer_.release(id); }); });
    changed_ = true;
  }

  // The same for a log that may be deleted, so the next write-back also erases the bytes.
  void release_and_erase(std::uint64_t id) noexcept {
    release(id);
    erase_next();
  }
  void erase_next() noexcept { must_erase_ = true; }

  // Its log was closed and still needs it.
  void abandon(std::uint64_t id) noexcept { leases_.set_in_use(id, false); }

  // Whether a log that was not closed may go on with this lease, which is so if it could take a new
  // one and has not been moved or copied.
  bool may_resume(std::uint64_t id, const StorageBackend& member) const {
    const auto lease = leases_.find(id, 0);
    if (!lease || lease->in_use || lease->path != path_between(*storage_, member)) return false;
    if (!is_working() || !is_enabled()) return false;
    const std::shared_lock format_stays(moving_);
    return writer_.has_ring();
  }
  // The caller must then release or abandon it.
  void resume(std::uint64_t id) noexcept { leases_.set_in_use(id, true); }

  const SharedLeases& leases() const noexcept { return leases_; }

  Result<void> read(std::uint64_t id, const FramesVisitor& visit) const {
    const std::shared_lock places_stay(moving_);
    const auto lease = leases_.find(id);
    return lease ? writer_.read(lease->frames, visit) : unknown_lease();
  }

  // Makes all releases durable.
  Result<void> sync() {
    return write([&] { return writer_.sync(); });
  }

  // The exclusive right to write frames records.
  class Round {
   public:
    explicit Round(JournalStore& store) : store_(store), lock_(store.writing_) {}

    // Null if the journal takes no frames now.
    RoundBuffer* buffer() const noexcept {
      return store_.accepts() ? store_.writer_.buffer() : nullptr;
    }

    // Makes the records in the buffer durable, and empties it.
    Result<void> commit() { return store_.commit_frames(); }

   private:
    JournalStore& store_;
    const std::lock_guard<std::mutex> lock_;
  };

  // Where a write-back will trim the journal.
  struct Cut {
    std::uint64_t offset = 0;
    bool renews = false;   // not every write-back does, because each log stores its manifest for it
    bool erases = false;   // otherwise the deleted bytes stay until their blocks are reused
    bool resumes = false;  // the cut is that of an interrupted write-back, so another must follow
  };

  // Returns nullopt if there is nothing to trim.
  Result<std::optional<Cut>> begin_write_back() {
    measure_space();
    if (!changed_.exchange(false)) return std::optional<Cut>();
    std::optional<Cut> cut;
    const bool may_convert = !stopped_ && is_enabled();
    const auto prepare = [&]() -> Result<void> {
      if (writer_.is_shrunk()) return {};
      if (may_convert && leases_.size() != 0) VARVE_TRY(convert());
      if (!writer_.has_ring()) {
        if (leases_.size() != 0) changed_ = true;  // a later write-back may convert it
        return writer_.trim_log();
      }
      cut = Cut{.resumes = !writer_.has_free_file()};
      return {};
    };
    VARVE_TRY(write(prepare));
    if (!cut) return cut;
    if (cut->resumes) {
      must_erase_ = true;  // the interrupted one may have had to
    } else {
      cut->erases = must_erase_.exchange(false) || !is_journal_busy(grown_bytes_, threshold());
      // A failure that is not transient stops the next step.
      if (cut->erases && !erase_free_file(*cut)) {
        cut->erases = false;
        must_erase_ = true;
      }
    }
    const auto switch_files = [&]() -> Result<void> {
      if (!cut->resumes) grown_before_cut_ = grown_bytes_;
      VARVE_TRY_ASSIGN(cut->offset, writer_.switch_files());
      return {};
    };
    VARVE_TRY(write(switch_files));
    VARVE_TRY(noted(writer_.sync_proof()));
    const std::int64_t now = now_ms(options_.environment.get(), Precision::exact);
    cut->renews = now < renewed_ms_ || now - renewed_ms_ >= options_.write_back_age.count();
    if (cut->renews) renewed_ms_ = now;
    return cut;
  }

  // The log's own files have been synced since the write-back began.
  void written_back(std::uint64_t id, const Cut& cut) noexcept {
    leases_.written_back(id, cut.offset, cut.renews);
  }

  Result<void> end_write_back(const Cut& cut) {
    if (!cut.erases) changed_ = true;  // the next one erases, unless the journal is still busy
    const std::vector<std::uint64_t> ids = leases_.ids();
    // Rounds of the logs get their turn between these steps.
    for (std::span<const std::uint64_t> rest(ids); !rest.empty();)
      VARVE_TRY(write([&] { return writer_.carry_over(rest, cut.offset); }));
    VARVE_TRY(write([&] { return writer_.trim(/*is_idle=*/cut.erases); }));
    wait_for_readers();
    grown_bytes_ -= std::exchange(grown_before_cut_, 0);
    auto erased = erase_free_file(cut);
    measure_space();
    return erased;
  }

  // Releases the lock. The records of the remaining leases stay readable.
  Result<void> close() {
    const std::lock_guard lock(writing_);
    const std::lock_guard no_reader(moving_);
    return writer_.close();
  }

 private:
  // The caller holds writing_, here and in the next two functions.
  template <class Step>
  Result<void> attempt(const Step& step) {
    VARVE_TRY(writer_.check_usable());
    Result<void> result;
    if (!guarded([&] { result = step(); }))
      result = Error(std::make_error_code(std::errc::not_enough_memory));
    return noted(std::move(result));
  }

  Result<void> convert() {
    if (writer_.has_ring()) return {};
    const std::lock_guard no_reader(moving_);
    return writer_.convert();
  }

  Result<void> commit_frames() {
    constexpr std::uint64_t measure_bytes = 1u << 20;
    return attempt([&]() -> Result<void> {
      VARVE_TRY_ASSIGN(const std::uint64_t bytes, writer_.commit_frames());
      changed_ = true;
      if (grown_bytes_.fetch_add(bytes) % measure_bytes + bytes >= measure_bytes) measure_space();
      return {};
    });
  }

  template <class Step>
  Result<void> write(const Step& step) {
    const std::lock_guard lock(writing_);
    return attempt(step);
  }

  // Without writing_, because freeing many blocks takes long.
  Result<void> erase_free_file(const Cut& cut) {
    return noted(writer_.erase_free_file(cut.erases));
  }

  // Those that began before a trim may still read the free file. Without writing_, because a reader
  // may wait for the disk of its log.
  void wait_for_readers() { const std::lock_guard no_reader(moving_); }

  Result<void> noted(Result<void> result) noexcept {
    if (!result) note_error(result.error());
    return result;
  }

  void note_error(const Error& error) noexcept {
    changed_ = true;
    if (error == Errc::no_space) limit_bytes_ = 0;  // until the next write-back
    if (!is_transient(error)) stopped_ = true;
    writer_.note_error(error);
  }

  std::uint64_t threshold() const noexcept {
    return write_back_threshold(limit_bytes_, leases_.size());
  }

  // A nearly full disk is left to the logs.
  void measure_space() noexcept {
    constexpr std::uint64_t least_bytes = 64u << 20;
    const std::uint64_t available = storage_->available_bytes().value_or(~std::uint64_t{0});
    limit_bytes_ =
        available < least_bytes ? 0 : std::min(options_.write_back_bytes, available / 16);
  }

  const std::shared_ptr<StorageBackend> storage_;
  const JournalOptions options_;
  SharedLeases leases_;
  std::mutex writing_;                // for writer_
  mutable std::shared_mutex moving_;  // shared by readers of records; after writing_
  JournalWriter writer_;
  std::atomic<bool> changed_{false};  // since the last write-back began
  std::atomic<bool> must_erase_{false};
  std::atomic<bool> stopped_{false};
  std::atomic<std::uint64_t> grown_bytes_{0};
  std::atomic<std::uint64_t> limit_bytes_{0};

  // For the write-back.
  std::uint64_t grown_before_cut_ = 0;
  std::int64_t renewed_ms_ = 0;
};

}  // namespace varve::inline v0::detail
