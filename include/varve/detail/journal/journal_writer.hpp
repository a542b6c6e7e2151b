// JournalWriter: stores the records of an open journal, and converts it from a log to a ring.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/failure.hpp"
#include "varve/detail/journal/journal_directory.hpp"
#include "varve/detail/journal/ring_writer.hpp"
#include "varve/detail/journal/shared_leases.hpp"
#include "varve/detail/state/event_log.hpp"
#include "varve/journal.hpp"

namespace varve::inline v0::detail {

// One thread at a time, except where noted. The caller passes each error to note_error(), and calls
// check_usable() before each change.
class JournalWriter {
 public:
  // Both references outlive it.
  JournalWriter(const JournalOptions& options, SharedLeases& leases) noexcept
      : options_(options), leases_(leases) {}

  // Locks and recovers the journal, and fills the table of leases.
  Result<void> open(const std::shared_ptr<StorageBackend>& storage) {
    VARVE_TRY_ASSIGN(directory_, JournalDirectory::lock(storage, options_.environment));
    VARVE_TRY_ASSIGN(const auto ring_id, read_ring_id(*storage));
    RingContents found;
    if (ring_id) {
      VARVE_TRY(storage->sync_names());  // the conversion may have been killed before that
      VARVE_TRY_ASSIGN(ring_, RingWriter::resume(*storage, *ring_id, ring_options(), found));
      is_shrunk_ = found.leases.empty() && ring_->is_shrunk();
      lap_has_frames_ = !is_shrunk_;
      note_direct_io();
      (void)directory_->remove_log_files();
      count([](Metrics&) {});
    } else {
      VARVE_TRY(note_log(directory_->recover_log(found.leases)));
    }
    for (const Damage& torn : found.torn)
      event_log().write(events::torn_tail, torn.file, torn.begin, torn.end, torn.what);
    leases_.update([&](LeaseTable& table) { table = std::move(found.leases); });
    directory_->mark_recovered();
    return {};
  }

  Result<void> check_usable() const {
    if (failure_.happened()) return failure_.answer();
    return closed_ ? Result<void>(Errc::closed) : Result<void>();
  }

  // Any thread, as is the next function.
  void note_error(const Error& error) noexcept {
    (void)guarded([&] {
      if (error == Errc::no_space) event_log().on_no_space(error);
      if (!is_transient(error) && failure_.set(error)) event_log().on_failed(error);
    });
  }

  Metrics metrics() const noexcept {
    const std::lock_guard lock(metrics_mutex_);
    return metrics_;
  }

  bool uses_direct_io() const noexcept { return uses_direct_io_; }  // any thread

  // Any thread, but not beside convert(), erase_free_file() of their file, or close().
  Result<void> read(std::span<const RecordPlace> places, const FramesVisitor& visit) const {
    return ring_ ? ring_->files().read(places, visit) : directory_->read_log(places, visit);
  }

  bool has_ring() const noexcept { return ring_ != nullptr; }
  // The ring is as close() has left it without leases, so there is nothing to trim or to erase.
  bool is_shrunk() const noexcept { return is_shrunk_; }
  RoundBuffer* buffer() const noexcept { return ring_ && !closed_ ? &ring_->round() : nullptr; }

  // The lease has left the table.
  Result<void> release(std::uint64_t id) {
    constexpr std::size_t rewritten_bytes_max = 16u << 10;
    if (is_shrunk_) return {};  // it was never stored
    released_.push_back(id);
    if (!ring_) return {};
    ring_->round().add({JournalKind::release, id});
    return ring_->round().body_bytes() < rewritten_bytes_max ? ring_->write_unsynced() : sync();
  }

  Result<void> sync() {
    if (released_.empty()) return {};
    if (!ring_) return release_in_log(false);
    VARVE_TRY(commit(Commit::release));
    return {};
  }

  // Empties the log once it has no lease. It cannot be trimmed otherwise.
  Result<void> trim_log() { return leases_.size() == 0 ? release_in_log(true) : sync(); }

  // Replaces the log with a ring that has the same leases and frames.
  Result<void> convert() {
    LeaseTable copied;
    auto ring = fill_ring(copied);
    const auto committed =
        ring.has_value() ? directory_->commit_ring((*ring)->files().id()) : ring.error();
    if (!committed) {
      if (is_transient(committed.error())) (void)directory_->remove_ring_files();
      return committed.error();
    }
    ring_ = *std::move(ring);
    take_places(copied);
    count([](Metrics&) {});
    (void)directory_->remove_log_files();
    note_direct_io();
    return {};
  }

  // Releases the lock. A ring that a write-back has emptied also gives up its disk space.
  Result<void> close() {
    if (closed_) return failure_.happened() ? Result<void>(failure_.answer()) : Result<void>();
    auto closed = keep_failure([&]() -> Result<void> {
      VARVE_TRY(check_usable());
      VARVE_TRY(sync());
      if (ring_ && leases_.size() == 0 && !lap_has_frames_) (void)ring_->shrink();
      return {};
    });
    closed_ = true;
    uses_direct_io_ = false;
    directory_->unlock();
    return closed;
  }

  // ---- with a ring ----

  // Returns the size of the round.
  Result<std::uint64_t> commit_frames() { return commit(Commit::ordinary); }

  // Makes the new lease durable, together with those that other threads have added meanwhile.
  Result<void> store_new_leases(std::uint64_t id) {
    const auto is_stored = [&](std::uint64_t one) {
      const auto lease = leases_.find(one, 0);
      return !lease || lease->is_stored;
    };
    if (is_stored(id)) return {};
    if (is_shrunk_) VARVE_TRY(ring_->reserve_free_file());
    is_shrunk_ = false;
    std::vector<std::uint64_t> ids = leases_.take_added();
    if (std::find(ids.begin(), ids.end(), id) == ids.end()) ids.push_back(id);
    std::erase_if(ids, is_stored);
    const auto commit_round = [this] { return commit(Commit::ordinary); };
    for (const std::uint64_t one : ids)
      VARVE_TRY(copy_lease(one, ring_->offsets().end.value, adder(*ring_, commit_round)));
    VARVE_TRY(commit_round());
    return {};
  }

  bool has_free_file() const noexcept { return ring_->has_free_file(); }

  // Continues in the free file, if there is one. Returns the first offset of the active file, which
  // then has a round for sync_proof().
  Result<std::uint64_t> switch_files() {
    if (ring_->has_free_file()) {
      if (ring_->has_unsynced_round()) VARVE_TRY(commit(Commit::carry));
      VARVE_TRY(ring_->switch_files());
      lap_has_frames_ = false;
      count([](Metrics& metrics) { ++metrics.segments_rolled; });
    }
    if (!ring_->has_lap_round()) VARVE_TRY(commit(Commit::carry));
    return ring_->lap_offset();
  }

  // Stores again all that the first of these leases need from below `cut`, and removes them from `ids`.
  Result<void> carry_over(std::span<const std::uint64_t>& ids, std::uint64_t cut) {
    bool committed = false;
    const auto commit_round = [&] {
      committed = true;
      return commit(Commit::carry);
    };
    for (; !ids.empty() && !committed; ids = ids.subspan(1))
      VARVE_TRY(copy_lease(ids.front(), cut, adder(*ring_, commit_round)));
    VARVE_TRY(commit_round());
    return {};
  }

  // Deletes the rounds of the other file.
  Result<void> trim(bool is_idle) {
    VARVE_TRY(commit(Commit::trim));
    if (is_idle) ring_->round().free_if_empty();
    count([](Metrics& metrics) { ++metrics.segments_removed; });
    return {};
  }

  // These two are for the thread of the write-back, and may run beside the calls of other threads.
  Result<void> sync_proof() { return ring_->sync_proof(); }
  Result<void> erase_free_file(bool all) {
    return ring_->erase_free_file(all ? RingWriter::Erase::all : RingWriter::Erase::earlier_laps);
  }

 private:
  using Commit = RingWriter::Commit;

  EventLog event_log() const { return {options_.logger.get(), directory_->storage().describe()}; }

  RingOptions ring_options() const noexcept {
    // By default, enough for the lease records of several thousand logs.
    const auto reserve =
        std::clamp<std::uint64_t>(options_.write_back_bytes / 256, 16u << 10, 1u << 20);
    return {whole_pages(reserve), options_.direct_io};
  }

  // A file system may refuse direct I/O only at the first such write.
  void note_direct_io() noexcept {
    (void)guarded([&] {
      uses_direct_io_ = ring_->uses_direct_io();
      std::string_view state = options_.direct_io ? "unavailable" : "off";
      if (uses_direct_io_) state = "on";
      if (std::exchange(reported_direct_io_, state) != state)
        event_log().write(events::journal_direct_io, state);
    });
  }

  // After a conversion, which has stored all leases and no released one.
  void take_places(LeaseTable& copied) {
    leases_.update([&](LeaseTable& table) {
      for (auto& [id, lease] : copied) {
        const auto found = table.find(id);
        found->second.frames = std::move(lease.frames);
        found->second.is_stored = true;
      }
    });
    released_.clear();
  }

  // Calls change(Metrics&), and updates the gauges from the ring.
  template <class Change>
  void count(const Change& change) noexcept {
    const std::lock_guard lock(metrics_mutex_);
    change(metrics_);
    metrics_.start_offset = ring_->offsets().begin.value;
    metrics_.end_offset = metrics_.durable_offset = ring_->offsets().end.value;
    metrics_.segments = ring_->has_free_file() ? 1 : 2;
    metrics_.bytes = ring_->used_bytes();
  }

  // Takes the gauges from the log.
  Result<void> note_log(const Result<Metrics>& log) {
    if (!log.has_value()) return log.error();
    const std::lock_guard lock(metrics_mutex_);
    for (const MetricInfo& metric : metric_table())
      if (metric.gauge) metrics_.*metric.field = (*log).*metric.field;
    return {};
  }

  Result<void> release_in_log(bool empties) {
    VARVE_TRY(note_log(directory_->release_in_log(released_, empties)));
    released_.clear();
    return {};
  }

  Result<std::uint64_t> commit(Commit kind) {
    const auto begin = std::chrono::steady_clock::now();
    const Offset first = ring_->offsets().end;
    const std::uint64_t bytes = ring_->round().body_bytes();
    const auto checked = directory_->check_files(ring_->files());
    auto committed = !checked && !is_transient(checked.error())
                         ? checked.error()
                         : ring_->commit(kind, [this](const auto& record, const auto& place) {
                             lap_has_frames_ |= record.kind == JournalKind::frames;
                             leases_.note_stored(record, place);
                           });
    if (committed.has_value()) {
      released_.clear();
    } else {
      ring_->round().clear();
      for (const std::uint64_t id : released_) ring_->round().add({JournalKind::release, id});
    }
    const auto took = std::chrono::steady_clock::now() - begin;
    count([&](Metrics& metrics) {
      if (!committed.has_value()) {
        ++metrics.appends_refused;
        return;
      }
      metrics.records_appended += ring_->offsets().end.value - first.value;
      metrics.bytes_appended += bytes;
      ++metrics.batches_appended;
      ++metrics.sync_time.counts[Histogram::bucket_of(took)];
      metrics.sync_time.sum_nanoseconds +=
          static_cast<std::uint64_t>(std::chrono::nanoseconds(took).count());
    });
    note_direct_io();
    return committed;
  }

  // Adds records to the next round of `to`, and calls commit_round() whenever that is full.
  template <class CommitRound>
  static FramesVisitor adder(RingWriter& to, const CommitRound& commit_round) {
    return [&to, &commit_round](const JournalRecord& record) -> Result<void> {
      to.round().add(record);
      if (to.round().is_full()) VARVE_TRY(commit_round());
      return {};
    };
  }

  // Adds the lease's frames from below `cut`, and then a lease record that needs nothing from below
  // `cut`.
  Result<void> copy_lease(std::uint64_t id, std::uint64_t cut, const FramesVisitor& add) const {
    const auto lease = leases_.find(id, cut);
    if (!lease) return {};
    // An interrupted write-back leaves records twice.
    std::set<std::pair<JournalKey, std::size_t>> copied;
    VARVE_TRY(read(lease->frames, [&](const JournalRecord& record) {
      const bool is_new = copied.emplace(journal_key(record), record.data.size()).second;
      return is_new ? add(record) : Result<void>();
    }));
    const std::string path = lease->path.value_or("");
    return add({.kind = JournalKind::lease,
                .lease = id,
                .needed_from = cut,
                .renewals = lease->renewals,
                .data = bytes(path)});
  }

  // Returns a synced ring with the log's leases, and where it has their records in `copied`.
  Result<std::unique_ptr<RingWriter>> fill_ring(LeaseTable& copied) {
    // A killed process may not have synced the log's manifest. Ring files without one are damage.
    VARVE_TRY(directory_->sync_names());
    const Offset first{metrics().end_offset};
    VARVE_TRY_ASSIGN(auto ring, RingWriter::create(directory_->storage(),
                                                   random_bits(options_.environment.get()), first,
                                                   ring_options()));
    const auto commit_round = [&] {
      return ring->commit(Commit::ordinary, [&](const auto& record, const auto& place) {
        note_journal_record(copied, record, place);
      });
    };
    for (const std::uint64_t id : leases_.ids())
      VARVE_TRY(copy_lease(id, first.value, adder(*ring, commit_round)));
    VARVE_TRY(commit_round());
    return ring;
  }

  const JournalOptions& options_;
  SharedLeases& leases_;
  std::unique_ptr<JournalDirectory> directory_;
  std::unique_ptr<RingWriter> ring_;     // null while the journal is a log
  std::vector<std::uint64_t> released_;  // not durably yet; a ring has them in its next round
  Failure failure_;
  bool closed_ = false;
  bool is_shrunk_ = false;
  bool lap_has_frames_ = true;  // the active file may have some
  std::atomic<bool> uses_direct_io_{false};
  std::string_view reported_direct_io_;
  mutable std::mutex metrics_mutex_;
  Metrics metrics_;
};

}  // namespace varve::inline v0::detail
