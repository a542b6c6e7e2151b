// JournalMember: one log's side of a journal. It holds the lease, and supplies the log's new frames.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "varve/detail/append/log_flusher.hpp"
#include "varve/detail/journal/shared_flush.hpp"

namespace varve::inline v0::detail {

// Thread-safe. The lease changes only under the log's GroupCommit::Lead.
class JournalMember final : public SharedSync, SharedFlush::Member {
 public:
  // Keeps the journal alive until close(). All references outlive it. It resumes the manifest's
  // lease, if recovery has left one.
  JournalMember(std::shared_ptr<SharedFlush> journal, VersionSet& versions, FlushSource& source,
                std::mutex& mutex, FileFlusher& files)
      : journal_(std::move(journal)),
        core_(versions.core),
        versions_(versions),
        source_(source),
        mutex_(mutex),
        files_(files),
        lease_(listed_lease()) {
    journal_->attach(*this);
    store().resume(lease_);
  }
  JournalMember(const JournalMember&) = delete;
  JournalMember& operator=(const JournalMember&) = delete;
  ~JournalMember() override { close(); }

  void note_append() noexcept override {
    if (lease_ != 0) journal_->note_append(*this);
  }

  bool serves(std::uint64_t bytes) const noexcept override {
    return lease_ != 0 && store().is_working() && bytes <= store().options().flush_bytes_max;
  }

  bool flush(const Deadline& deadline, bool gathers) override {
    if (!is_usable()) return false;
    std::unique_lock lock(mutex_);
    const SegmentWriter* const active = journaled_segment();
    if (active == nullptr) return false;
    const std::uint64_t end = end_of(*active);
    const auto is_done = [&] { return files_.durable_position() >= end; };
    if (is_done()) return true;
    const std::shared_ptr<SharedFlush> journal = journal_;
    journal->note_append(*this);
    lock.unlock();
    journal->flush(is_done, deadline, gathers);
    return is_done();
  }

  std::optional<Synced> take_untold() noexcept override {
    const std::chrono::nanoseconds took(untold_ns_.exchange(-1));
    if (took.count() < 0) return std::nullopt;
    return Synced{core_.marks.durable.load(), took};
  }

  // A lease costs three syncs, so it is taken once the journal would have saved as many.
  void note_file_sync(std::uint64_t bytes) noexcept override {
    constexpr int syncs_before_lease = 3;
    if (lease_ != 0 || core_.closed.load() || bytes > store().options().flush_bytes_max) return;
    if (++file_syncs_ < syncs_before_lease) return;
    file_syncs_ = 0;
    (void)guarded([&] { acquire(); });
  }

  void forget_collected() noexcept override { collected_ = {}; }

  void release_if_unlisted() noexcept override {
    if (lease_ != 0 && listed_lease() != lease_) store().release(lease_.exchange(0));
  }

  void close() noexcept override {
    if (!journal_) return;
    journal_->detach(*this);
    std::shared_ptr<SharedFlush> journal;  // may close the journal, so it outlives the locks
    const GroupCommit::Lead lead = files_.commit().become_leader();
    release_if_unlisted();
    store().abandon(lease_.exchange(0));
    const std::lock_guard lock(mutex_);
    journal.swap(journal_);
  }

 private:
  using Steady = std::chrono::steady_clock;

  JournalStore& store() const noexcept { return journal_->store(); }
  std::uint64_t listed_lease() const noexcept { return core_.current.facts()->journal.lease; }
  bool is_usable() const noexcept { return lease_ != 0 && files_.is_settled() && !core_.closed; }

  static std::uint64_t end_of(const SegmentWriter& active) noexcept {
    return active.base_position() + active.end_if_sealed().value;
  }

  // The active segment, if the journal may take all that is not durable. Under the append mutex.
  const SegmentWriter* journaled_segment() {
    if (!is_usable() || !store().accepts() || !source_.check_flush()) return nullptr;
    const SegmentWriter* const active = source_.written_segment();
    const bool small = active != nullptr && end_of(*active) - files_.durable_position() <=
                                                store().options().flush_bytes_max;
    return small ? active : nullptr;
  }

  bool collect(RoundBuffer& round) override {
    if (!is_usable()) return false;  // the mutex may then be held for long
    const std::lock_guard lock(mutex_);
    const SegmentWriter* const active = journaled_segment();
    const std::uint64_t begin = files_.durable_position();
    if (active == nullptr || end_of(*active) == begin) return false;
    collected_ = source_.seal_for_flush();
    StorageMapping& mapping = *active->shared_file()->mapping;
    const auto position = static_cast<std::uint32_t>(begin - active->base_position());
    const auto size = static_cast<std::size_t>(collected_.position - begin);
    round.add({.lease = lease_,
               .segment_id = active->id(),
               .base_offset = active->base_offset(),
               .position = position,
               .data = {mapping.data() + position, size}});
    used_ = true;
    if (!mapping.faulted()) return true;
    round.remove_last();  // it may be zeros; the sync of the file reports the fault
    return false;
  }

  void publish(std::chrono::nanoseconds took) noexcept override {
    {
      const std::lock_guard lock(mutex_);
      if (collected_.position <= files_.durable_position() || core_.failure.happened()) return;
      core_.counters.sync_time.add(took);
      untold_ns_ = took.count();
      files_.advance(collected_);
    }
    for (EventCount& turn : core_.marks.covered) turn.notify_all();
    core_.marks.synced.notify_all();
    core_.marks.appended.notify_all();
  }

  std::uint64_t write_back() override {
    if (lease_ == 0) return 0;
    const GroupCommit::Lead lead = files_.commit().become_leader();
    const std::uint64_t lease = lease_;
    if (lease == 0 || core_.closed.load() || core_.failure.happened()) return 0;
    std::unique_lock lock(mutex_);
    if (std::exchange(used_, false)) used_at_ = Steady::now();
    // An idle log should not depend on the journal.
    const bool leaves =
        store().is_stopped() || Steady::now() - used_at_ > 10 * store().options().write_back_age;
    if (collected_.position > files_.synced_position()) {
      unlock_and_unmap(lock);
      if (!files_.flush(FileFlusher::Reach::all).has_value()) return 0;
      lock.lock();
    }
    // A round may have collected more during the sync.
    if (!leaves || collected_.position > files_.synced_position()) return lease;
    files_.unsettle();
    lock.unlock();
    (void)store_mark({});
    release_if_unlisted();
    return lease;
  }

  // A sync write-protects each mapped page, and interrupts the other processors every time.
  // Unmapping the pages first does so once.
  void unlock_and_unmap(std::unique_lock<std::mutex>& lock) {
    const SegmentWriter* const active = source_.written_segment();
    if (active == nullptr) return lock.unlock();
    const std::shared_ptr<SegmentFile> file = active->shared_file();
    const std::uint64_t base = active->base_position();
    const Position begin{std::max(files_.synced_position(), base) - base};
    const Position end = active->position();
    lock.unlock();
    file->mapping->finish_range(begin, end);
  }

  void note_renewals() override {
    if (lease_ == 0) return;
    const GroupCommit::Lead lead = files_.commit().become_leader();
    if (core_.closed.load() || core_.failure.happened()) return;
    JournalMark mark = core_.current.facts()->journal;
    const std::uint32_t renewals = store().leases().renewals(mark.lease).value_or(0);
    if (std::exchange(mark.renewals, renewals) < renewals) (void)store_mark(mark);
  }

  // The journal knows the lease before the manifest does, and that before any frame relies on it.
  void acquire() {
    if (!store().accepts() || !store().is_enabled()) return;
    JournalMark mark{0, path_between(*core_.storage, store().storage())};
    mark.lease = store().acquire(*core_.storage).value_or(0);
    if (mark.lease == 0) return;
    used_at_ = Steady::now();
    if (store_mark(mark))
      lease_ = mark.lease;
    else if (core_.failure.happened())
      store().abandon(mark.lease);
    else
      store().release(mark.lease);
  }

  bool store_mark(const JournalMark& mark) noexcept {
    bool stored = false;
    (void)guarded([&] { stored = versions_.commit(FactsEdit{.journal = mark}).has_value(); });
    return stored;
  }

  std::shared_ptr<SharedFlush> journal_;
  LogCore& core_;
  VersionSet& versions_;
  FlushSource& source_;
  std::mutex& mutex_;
  FileFlusher& files_;
  std::atomic<std::uint64_t> lease_;
  std::atomic<std::int64_t> untold_ns_{-1};

  // Under the append mutex.
  LogPoint collected_{};  // the end of the last frames given to the journal
  bool used_ = false;     // since the last write-back

  // For the leader.
  int file_syncs_ = 0;
  Steady::time_point used_at_ = Steady::now();
};

}  // namespace varve::inline v0::detail
