#include "replica/replica_writer.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "replica/replica_image.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/recovery/inventory.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"

namespace varve::inline v0 {

bool ReplicaEntry::is_whole() const noexcept {
  return records == 0 || detail::checksum(body) == check;
}

}  // namespace varve::inline v0

namespace varve::inline v0::detail {
namespace {

// For a replicator there is one kind of want that passes: of whatever it takes to use the disk.
Error as_no_space(Error error) {
  if (error == Errc::no_space || !is_transient(error)) return error;
  return {Errc::no_space, error.message()};
}

}  // namespace

ReplicaWriter::ReplicaWriter(LogImpl& log, Cleaner& cleaner, std::shared_ptr<ReplicaState> state)
    : core_(log.core),
      encoder_(*log.encoder),
      keys_(KeyGuard::of(core_->options)),
      editor_(*log.editor),
      versions_(*log.versions),
      appender_(*log.appender),
      cleaner_(cleaner),
      state_(std::move(state)),
      reader_(*core_, appender_),
      repair_(*core_, appender_, reader_) {
  if (keys_ != nullptr)
    encoder_.propose_with(keys_->proposal_cipher(), [this] { return keys_->status(); });
  // A watermark is true for ever, but what a loss of power took from this log is only there again
  // when it was replicated anew.
  core_->marks.committed.store(std::min(state_->high_watermark(), core_->marks.end.load()));
  core_->needed_offset.store(core_->marks.start.load());
  state_->raise_synced_index(end().index);  // recovery has synced what it found
  core_->requested_start.store(state_->requested_start());
  if (const auto checkpoint = core_->checkpoint.get()) ReplicaWriter::commit({checkpoint->offset});
}

// ---- the start of the log ----------------------------------------------------------------------

Result<void> ReplicaWriter::truncate_prefix(Offset new_start) {
  VARVE_TRY(editor_.truncate_prefix(new_start));
  if (new_start.value <= std::max(core_->marks.start.load(), core_->requested_start.load()))
    return {};
  const auto wanted = [&] { return std::min(new_start.value, core_->marks.end.load()); };
  for (;;) {
    if (wanted() <= core_->requested_start.load()) return {};
    // After a power loss, other records could get the offsets of those that were not durable.
    VARVE_TRY(appender_.flusher().wait_durable(wanted(), std::nullopt, /*appended=*/true));
    const MutexLock lock(versions_.locks.change);
    if (versions_.is_retired()) return Errc::closed;
    const std::uint64_t start = wanted();
    if (start > core_->marks.durable.load()) continue;  // they were overwritten meanwhile
    if (start > core_->requested_start.load()) VARVE_TRY(set_requested_start(start));
    break;
  }
  core_->tasks.wake(Work::maintain);
  return {};
}

Result<void> ReplicaWriter::set_requested_start(std::uint64_t offset) {
  auto stored = state_->set_requested_start(offset);
  if (stored)
    core_->requested_start.store(offset);
  else if (!is_transient(stored.error()))
    core_->fail(stored.error());
  return stored;
}

Result<void> ReplicaWriter::limit_requested_start(std::uint64_t offset) {
  return offset < core_->requested_start.load() ? set_requested_start(offset) : Result<void>();
}

std::optional<Offset> ReplicaWriter::checkpoint_offset() const {
  const auto checkpoint = core_->checkpoint.get();
  return checkpoint ? std::optional(Offset{checkpoint->offset}) : std::nullopt;
}

Result<void> ReplicaWriter::verify_checkpoint(std::size_t bytes_max) const {
  VARVE_TRY_ASSIGN(const auto cursor, CheckpointCursor::open(core_));
  return cursor ? cursor->scrub(bytes_max) : Result<void>();
}

void ReplicaWriter::tell_rewritten(std::string_view why) const {
  core_->events.write(events::replica_rewritten, why, Offset{core_->marks.start.load()},
                      Offset{core_->marks.end.load()});
}

// Warns if the log now starts after the records that it had, and no checkpoint includes the others.
void ReplicaWriter::tell_skipped(Offset committed_before) const {
  const Offset start{core_->marks.start.load()};
  if (start > committed_before && !core_->checkpoint.get() &&
      !core_->options.replicator->expects_skipped_records())
    core_->events.write(events::records_skipped, committed_before, start);
}

// ---- the end of the log ------------------------------------------------------------------------

// Of what fails for good the host hears here: nobody else may ever ask this log for anything.
Result<void> ReplicaWriter::answer(const Result<void>& result) const {
  if (result) return result;
  core_->tell_failure();
  return as_no_space(result.error());
}

bool ReplicaWriter::expects_plain_text() const noexcept {
  return !core_->options.cipher && !encoder_.lacks_cipher();
}

// Otherwise this replica would append plain text to an encrypted log when it leads.
Result<void> ReplicaWriter::note_encrypted_data() {
  VARVE_TRY(answer(versions_.commit(FactsEdit{.encrypted = true})));
  encoder_.note_missing_cipher();
  return {};
}

Result<void> ReplicaWriter::list_keys(std::span<const ReplicaEntry> entries) {
  for (const ReplicaEntry& entry : entries)
    if (entry.records > 0 && is_encrypted(entry.body, core_->options.codecs))
      VARVE_TRY(keys_->list(key_name_of_body(keys_->configured(), entry.body)));
  return {};
}

// An epoch has one leader, and so one cipher.
void ReplicaWriter::verify_keys_after(std::span<const ReplicaEntry> entries) {
  const auto last = std::find_if(entries.rbegin(), entries.rend(),
                                 [](const ReplicaEntry& entry) { return entry.records > 0; });
  if (last == entries.rend() || verified_epoch_ == last->epoch) return;
  verify_keys();
  verified_epoch_ = last->epoch;
}

// A replica stores what it cannot read, so that it still counts towards the majority.
void ReplicaWriter::verify_keys() {
  verified_epoch_.reset();
  if (keys_ != nullptr) (void)keys_->verify();
}

Result<void> ReplicaWriter::append(std::span<const ReplicaEntry> entries) {
  const auto has_cipher_text = [&](const ReplicaEntry& entry) {
    return entry.records > 0 && is_encrypted(entry.body, core_->options.codecs);
  };
  if (expects_plain_text() && std::ranges::any_of(entries, has_cipher_text))
    VARVE_TRY(note_encrypted_data());
  if (keys_ != nullptr) VARVE_TRY(answer_state(list_keys(entries)));
  const auto stored = appender_.append_entries(entries);
  auto appended = answer(stored);
  if (appended && keys_ != nullptr) verify_keys_after(entries);
  const bool lacked_room =
      std::exchange(lacks_room_, !appended && appended.error() == Errc::no_space);
  if (lacks_room_) {
    if (!lacked_room) core_->tell_trouble(stored.error());  // it is tried again and again
    (void)editor_.reclaimer.free_now();                     // for the next try
  }
  // Whoever records what rolls may be behind, or there is nobody.
  if (appended && core_->current.rolled_count() >= Sealer::rolled_max)
    return answer(editor_.sealer.seal_rolled());
  return appended;
}

Result<void> ReplicaWriter::sync() {
  const std::uint64_t index = end().index;
  VARVE_TRY(answer(appender_.flusher().sync()));
  state_->raise_synced_index(index);
  return {};
}

Result<void> ReplicaWriter::truncate(std::uint64_t index) {
  if (index < std::max(end().index, synced_index()))
    VARVE_TRY(answer_state(state_->lower_synced_index(index)));
  if (index >= end().index) {
    // A recovery accepts this end, so other records will get the offsets after it.
    state_->lower_high_watermark(end().offset.value);
    return {};
  }
  const auto plan = [&](const LogVersion& version, const PausedEnd& paused) {
    return plan_truncation(version, paused, index);
  };
  if (const auto changed = cut(plan); !changed) return answer(changed.error());
  verify_keys();
  tell_rewritten("conflict");
  return {};
}

Result<VersionEdit> ReplicaWriter::plan_truncation(const LogVersion& version,
                                                   const PausedEnd& paused, std::uint64_t index) {
  VARVE_TRY_ASSIGN(const Segment held, reader_.find({index, {}}));
  ReopenedSegment last{held.meta()};
  last.index = detail::new_shared<GrowingIndex>(core_->options.index_interval_bytes);
  if (paused.active && paused.active->meta.id == last.meta.id) last.writer = paused.active->writer;
  VARVE_TRY_ASSIGN(last.end, ReplicaReader::walk_to(*held.file(), last.meta, index, *last.index));
  // What would tell is damaged; the clock of what is taken back is no less.
  if (last.end.append_time_ms == no_time) last.end.append_time_ms = paused.end.append_time_ms;
  VARVE_TRY(check_end_keeps_checkpoint(*core_, {last.end.next_offset}));
  VARVE_TRY(limit_requested_start(last.end.next_offset));
  last.meta.end_at(last.end);
  last.meta.sealed = false;
  return cut_edit(version, paused, std::move(last));
}

Result<void> ReplicaWriter::restart(const ReplicaPoint& start) {
  VARVE_TRY(answer_state(state_->lower_synced_index(start.index)));
  const Offset committed_before = committed();
  const auto plan = [&](const LogVersion& version, const PausedEnd& paused) -> Result<VersionEdit> {
    const std::uint64_t offset = start.offset.value;
    VARVE_TRY(limit_requested_start(offset));
    auto checkpoint = version.facts->checkpoint;
    if (checkpoint && checkpoint->offset != offset) checkpoint.reset();
    const LogEnd end{offset, start.index, paused.end.next_position,
                     start.time.time_since_epoch().count()};
    return reset_edit(version, paused, offset, checkpoint, {}, end);
  };
  const auto changes = cut(plan);
  if (!changes) return answer(changes.error());
  // Where others begin, all before is agreed on. Not before the list: who sees this looks there.
  commit(start.offset);
  verify_keys();
  tell_rewritten("reset");
  tell_skipped(committed_before);
  editor_.sealer.report(*changes);
  return {};
}

// Runs `change` under the change lock, while all is durable and no segment is rolled.
Result<void> ReplicaWriter::exclusively(
    const std::function<Result<void>(const MutexLock&)>& change) {
  for (;;) {
    VARVE_TRY(appender_.flusher().sync_files());
    VARVE_TRY(editor_.sealer.seal_rolled());
    const MutexLock lock(versions_.locks.change);
    if (core_->current.rolled_count() != 0) continue;  // rolled for its age, just now
    // The next segments may get the names of files that are to be removed.
    const MutexLock no_removal(versions_.locks.removal);
    return change(lock);
  }
}

// Commits an edit that cuts the files, and runs `then` before appends continue.
Result<Changes> ReplicaWriter::cut(const Plan& plan, const std::function<Result<void>()>& then) {
  const auto cut_files = [&](LogEditor::EndChange& change) -> Result<void> {
    change.pause.allow_queries();
    const auto edit = plan(*change.version, change.pause.end());
    if (!edit) {
      if (!is_transient(edit.error())) core_->fail(edit.error());
      return edit.error();
    }
    return change.commit(*edit, [&]() -> Result<void> {
      if (then) VARVE_TRY(then());
      if (SharedSync* const member = appender_.flusher().member()) member->release_if_unlisted();
      appender_.mark_end();
      return {};
    });
  };
  std::optional<Changes> changes;
  VARVE_TRY(exclusively([&](const MutexLock& lock) -> Result<void> {
    VARVE_TRY_ASSIGN(changes, editor_.change_end(lock, cut_files));
    return {};
  }));
  return *std::move(changes);
}

// ---- images ------------------------------------------------------------------------------------

Result<std::unique_ptr<ReplicaImage>> ReplicaWriter::image(const ReplicaPoint& end) const {
  return make_replica_image(core_, reader_, end);
}

Result<void> ReplicaWriter::receive_image(Bytes part) {
  auto received = [&]() -> Result<void> {
    VARVE_TRY_ASSIGN(const ImageHead head, parse_image_head(part));
    if (head.first) VARVE_TRY(begin_image());
    if (!receiver_) return Error(Errc::corrupt, "the first part of the image is missing");
    return receiver_->add(head, part);
  }();
  if (!received) discard_image();
  return answer(received);
}

Result<void> ReplicaWriter::begin_image() {
  discard_image();
  receiver_ = std::make_unique<ImageReceiver>(*core_, appender_.end().next_position);
  cleaner_.suspend();
  // A compacted segment may still have one of the temporary names that the image needs.
  return exclusively([&](const MutexLock& /*lock*/) -> Result<void> {
    VARVE_TRY_ASSIGN(const Inventory inventory, take_inventory(*core_->storage));
    auto named = name_all_compacted(*core_->storage, versions_.current()->manifest(), inventory);
    if (!named && !is_transient(named.error())) core_->fail(named.error());
    return named;
  });
}

std::optional<Offset> ReplicaWriter::received_image_start() const {
  if (!receiver_ || !receiver_->is_complete()) return std::nullopt;
  return Offset{receiver_->start_offset()};
}

void ReplicaWriter::discard_image() {
  if (!receiver_) return;
  // After a failure the manifest may list the files. Opening the log decides.
  if (!core_->failure.happened()) receiver_->remove_files();
  receiver_.reset();
  resume_compaction(false);
}

void ReplicaWriter::resume_compaction(bool log_replaced) {
  cleaner_.resume(log_replaced);
  core_->tasks.wake(Work::maintain);
  core_->tasks.wake(Work::compact);
}

Result<void> ReplicaWriter::install_image() {
  const auto& host = core_->options.install_image;
  return host ? host([this] { return install_received(); }) : install_received();
}

Result<void> ReplicaWriter::install_received() {
  if (!receiver_ || !receiver_->is_complete() || receiver_->end().next_offset < committed().value)
    return Error(Errc::invalid_argument, "the image is incomplete, or lacks committed records");
  if (expects_plain_text() && receiver_->has_encrypted_data()) VARVE_TRY(note_encrypted_data());
  for (const CipherKeyName key : receiver_->key_names()) VARVE_TRY(answer_state(keys_->list(key)));
  VARVE_TRY(answer_state(state_->lower_synced_index(receiver_->end().next_sequence)));
  const Offset committed_before = committed();
  const auto plan = [&](const LogVersion& version, const PausedEnd& paused) {
    return plan_image(version, paused);
  };
  const auto changes = cut(plan, [&]() -> Result<void> {
    VARVE_TRY(receiver_->name_files());
    VARVE_TRY(versions_.remove_files(core_->current.facts()->dropped));
    commit({receiver_->end().next_offset});
    return {};
  });
  if (!changes) return answer(changes.error());
  state_->raise_synced_index(end().index);
  const auto received = receiver_->checkpoint();
  receiver_.reset();
  verify_keys();
  resume_compaction(true);
  tell_rewritten("image");
  if (received) core_->events.write(events::checkpoint_received, received->offset, received->bytes);
  tell_skipped(committed_before);
  editor_.sealer.report(*changes);
  return {};
}

Result<VersionEdit> ReplicaWriter::plan_image(const LogVersion& version, const PausedEnd& paused) {
  const ReplicaPoint& prefix = receiver_->head().prefix;
  const ImageStart own{version.facts->start_offset, version.facts->checkpoint};
  const ImageStart next =
      choose_image_start(own, core_->checkpoint.is_damaged(),
                         {receiver_->start_offset(), receiver_->checkpoint()}, prefix.offset.value);
  // The records that take the place of a checkpoint must stay.
  VARVE_TRY(limit_requested_start(own.checkpoint && !next.checkpoint ? 0 : committed().value));
  VersionEdit edit = reset_edit(version, paused, next.start_offset, next.checkpoint,
                                receiver_->segments(), receiver_->end());
  edit.cleaned_offset = 0;
  edit.prefix = {prefix.index, prefix.offset.value};
  edit.epoch = std::max(version.facts->epoch(), receiver_->epoch());
  return edit;
}

// ---- damage ------------------------------------------------------------------------------------

Result<void> ReplicaWriter::repair(const ReplicaPoint& from,
                                   std::span<const ReplicaEntry> entries) {
  return answer(
      exclusively([&](const MutexLock& /*lock*/) { return repair_.write_over(from, entries); }));
}

std::optional<Offset> ReplicaWriter::take_damaged_offset() noexcept {
  const std::uint64_t end = core_->damaged_end.exchange(0, std::memory_order_relaxed);
  return end != 0 ? std::optional(Offset{end - 1}) : std::nullopt;
}

// ---- what belongs to the replica ---------------------------------------------------------------

void ReplicaWriter::commit(Offset high_watermark) noexcept {
  Watermarks& marks = core_->marks;
  std::uint64_t known = marks.committed.load(std::memory_order_relaxed);
  do {
    if (high_watermark.value <= known) return;
  } while (!marks.committed.compare_exchange_weak(
      known, high_watermark.value, std::memory_order_release, std::memory_order_relaxed));
  state_->show_high_watermark(high_watermark.value);
  marks.appended.notify_all();
  marks.synced.notify_all();
}

// Waits for nobody: whoever calls it may have the heartbeats of other logs to send.
void ReplicaWriter::release(const ReplicaPoint& needed) noexcept {
  core_->needed_offset.store(std::max(core_->needed_offset.load(), needed.offset.value));
  core_->needed_entry.store(std::max(core_->needed_entry.load(), needed.index));
}

void ReplicaWriter::set_positions(std::span<const ReplicaPosition> positions) {
  const auto needed = positions_->set(positions);
  // A pass of retention that has found no position must end before the first release().
  if (core_->needed_entry.load() == 0) versions_.locks.await_deletion();
  core_->position_moved(needed ? Offset{*needed} : offset_max);
}

bool ReplicaWriter::awaits_release() const noexcept {
  return std::max(core_->requested_start.load(), editor_.trimmer.expired_below()) >
             core_->needed_offset.load() ||
         editor_.waits_to_drop_commits();
}

OffsetRange ReplicaWriter::expired() const noexcept {
  const Offset start{core_->marks.start.load()};
  std::uint64_t end = editor_.trimmer.expired_below();
  // Retention deletes whole segments.
  if (const auto segment = core_->current.list()->find(end)) end = segment->base_offset;
  end = std::min(std::max(end, core_->requested_start.load()), committed().value);
  return {start, std::max(start, Offset{end})};
}

// After an error a backup gets older positions, which is safe, and the next save() tries again.
void ReplicaWriter::copy_positions() {
  if (!positions_->is_reported()) return;
  (void)guarded(
      [&] { (void)position_copies_.write(*core_->storage, core_->log, positions_->list()); });
}

Result<void> ReplicaWriter::save(Bytes state) {
  copy_positions();  // the state's sync covers them
  return answer_state(state_->save(state));
}

Result<void> ReplicaWriter::answer_state(const Result<void>& written) {
  if (!written && !is_transient(written.error())) core_->fail(written.error());
  return answer(written);
}

}  // namespace varve::inline v0::detail
