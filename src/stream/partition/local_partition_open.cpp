// Opening, reconfiguring and closing a partition. All of it runs on the partition's strand.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/base/missing_folder.hpp"
#include "stream/partition/local_partition.hpp"
#include "stream/partition/producer_snapshots.hpp"
#include "stream/partition/write_cache.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Status LocalPartition::ensure_online() {
  if (!state().status().ok() && Clock::now() >= load_at_.load()) {
    if (context().closed) return closed_status();
    // After an exception the log must be closed too, or a snapshot of half its state could be stored.
    Result<void> loaded = Error(std::make_error_code(std::errc::not_enough_memory));
    (void)detail::guarded([&] { loaded = load(); });
    if (!loaded) {
      // A full disk does not take an open partition offline, but this one is not open.
      const bool damaged = loaded.error() == varve::Errc::corrupt;
      (void)note_failure({damaged ? varve::Errc::corrupt : varve::Errc::failed,
                          damaged ? loaded.error().context() : loaded.error().message()});
    }
  }
  return state().status();
}

Result<void> LocalPartition::load() {
  VARVE_TRY(open_log(false));
  const std::shared_ptr<PartitionLog> log = state().log();
  const std::string& folder = state().folder();
  bool had_log = false;
  if (log) {
    VARVE_TRY(log->core().sync());  // after a kill, the last records may be in the page cache only
  } else {
    VARVE_TRY_ASSIGN(had_log, has_producer_snapshot(*context().volume, folder));
    if (had_log) VARVE_TRY(require_folder(*context().volume, folder));
  }
  VARVE_TRY_ASSIGN(const std::int64_t known_end, state().restore(log.get()));
  const std::int64_t end = log ? log->end_offset() : 0;
  while (state().end() < end) VARVE_TRY(state().replay(end));
  if (is_offline()) state().change_producers([](auto& all) { all.distrust_earlier_requests(); });
  auto loss = RewindOffsets::Loss::possible;
  if (known_end > end) {
    loss = RewindOffsets::Loss::certain;
    context().log(LogLevel::error, "partition_truncated",
                  {{"folder", folder}, {"end_offset", end}, {"previous_end_offset", known_end}});
  }
  if (has_lost_cache()) {
    loss = RewindOffsets::Loss::certain;
    log_cache_loss(end);
  }
  const EpochHistory epochs = cache()->find_epochs(end, known_end > end || had_log);
  if (epochs.current() > 0) state().set_epochs(epochs);
  VARVE_TRY(state().check());
  VARVE_TRY(abort_orphans());
  if (log) resume_deletion();
  VARVE_TRY(apply_policies());
  rewind_offsets(loss);
  mark_online();
  state().set_status({});
  if (epochs.current() > 0 && ports().on_epoch) ports().on_epoch(id(), epochs.current());
  load_at_ = never;
  // Lets compaction proceed. Without it, the next start replays more.
  store_snapshot(/*warn=*/false);
  return {};
}

// An existing log starts without retention and compaction, which must not run during the replay.
Result<void> LocalPartition::open_log(bool create) {
  Options options = log_options([weak = std::weak_ptr(shared())](const Offset& sealed_end) {
    const auto self = weak.lock();
    if (!self) return;
    self->post([self, sealed_end] {
      // One snapshot serves all the rolls before it.
      if (as_number(sealed_end) >= self->state().snapshot_offset()) self->store_snapshot();
      self->move_pin();
    });
  });
  options.create = create;
  if (state().end() > 0) VARVE_TRY(require_folder(*context().volume, state().folder()));
  if (ports().tiering) VARVE_TRY(ports().tiering->replace_lost_log(state().folder()));
  VARVE_TRY_ASSIGN(auto log, open_files(std::move(options)));
  if (const std::int64_t end = log ? log->end_offset() : 0; end < durable_end_) {
    if (log) (void)close_files(*log);
    return Error(varve::Errc::corrupt,
                 fmt::format("{} ends at offset {}, but the offsets below {} were durable; restore "
                             "it, or restart the broker to continue without those records",
                             state().folder(), end, durable_end_));
  }
  state().replace_log(std::move(log));
  flusher().log_replaced(flushes_);
  // An empty snapshot lets load() notice if the new folder disappears. After a failure, the next
  // snapshot does.
  if (create && state().end() == 0)
    (void)store_producer_snapshot(*context().volume, state().folder(), ProducerState().encode(0));
  return create ? apply_policies() : Result<void>();
}

Result<void> LocalPartition::close_log(PartitionLog& log) {
  durable_end_ = std::max(durable_end_, as_number(log.core().durable_offset()));
  return close_files(log);
}

// A transaction that no coordinator knows would block read-committed consumers forever. That takes
// damage, or folders restored from different backups.
Result<void> LocalPartition::abort_orphans() {
  for (const ProducerDescription& one : state().producers().describe()) {
    if (one.transaction_first_offset < 0 || ports().owes_marker(one.producer.id, id())) continue;
    log_orphan(one.transaction_first_offset);
    StoredBatch marker = make_stored_marker(one.producer, false, context().now_ms());
    VARVE_TRY(append(marker, Marker{false}));
  }
  return {};
}

// The folder may have been emptied, salvaged or restored. Once new records reach a group's offset,
// nothing shows that it is from the lost ones.
void LocalPartition::rewind_offsets(RewindOffsets::Loss loss) {
  if (!ports().rewind_offsets) return;
  ++rewinds_;
  ports().rewind_offsets({id(), topic_id(), state().end(), loss}, [self = shared()](Status status) {
    self->post([self, status = std::move(status)] {
      if (!status.ok()) {
        self->go_offline(
            {varve::Errc::failed, "rewinding the offsets of groups: " + status.message});
      }
      --self->rewinds_;
      const auto epochs = self->view().epochs;  // null while it is offline
      if (self->rewinds_ == 0 && epochs && self->has_lost_cache())
        self->cache()->end_loss(0, *epochs);
      for (const Task& task : std::exchange(self->held_back_, {})) task();
    });
  });
}

Status LocalPartition::reconfigure(bool reopens) {
  const auto applied = reopens ? reopen() : apply_policies();
  return applied ? Status() : note_failure({varve::Errc::failed, applied.error().message()});
}

// Readers see the closed log meanwhile, and find no new batches in it.
Result<void> LocalPartition::reopen() {
  VARVE_TRY(close_log(*state().log()));
  state().publish(*state().log());
  VARVE_TRY(open_log(true));
  state().wake_watchers();
  return {};
}

// Also for a lack of memory, which may have interrupted a change of the state.
void LocalPartition::go_offline(const Error& error) {
  (void)note_failure(detail::is_transient(error) ? Error(varve::Errc::failed, error.message())
                                                 : error);
}

// Returns the status for the request that met `error`. Takes the partition offline unless the error
// has changed nothing.
Status LocalPartition::note_failure(const Error& error) {
  if (error == varve::Errc::batch_too_large) return {Errc::message_too_large, error.context()};
  Status status = to_status(error);
  ++context().counters.storage_errors;
  if (detail::is_transient(error) || is_closed()) return status;
  mark_offline(status);
  // Each attempt scans the end of the log, and damage needs an operator.
  load_at_ = Clock::now() + std::chrono::seconds(error == varve::Errc::corrupt ? 10 : 1);
  (void)shut_down(status);
  return status;
}

Result<void> LocalPartition::shut_down(const Status& reason) {
  if (is_closed()) load_at_ = never;
  const std::shared_ptr<PartitionLog> log = state().log();
  // Backups end here, and tools that read a stopped broker do not know the pin that stores this
  // deletion.
  if (log && is_closed() && state().deleted_below() > log->start_offset())
    (void)log->core().truncate_prefix(as_offset(state().deleted_below()));
  auto closed = log ? close_log(*log) : Result<void>();
  if (log && closed) state().publish(*log);
  state().set_status(reason);
  state().replace_log(nullptr);
  flusher().log_replaced(flushes_);
  return closed;
}

}  // namespace varve::inline v0::stream
