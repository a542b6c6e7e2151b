// LogFlusher: makes appended records durable, through the log's journal or in its own files.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "varve/detail/append/file_flusher.hpp"
#include "varve/detail/replay/replay.hpp"

namespace varve::inline v0::detail {

// A log's side of its journal. Thread-safe. See Feature for why the functions have bodies.
class SharedSync {
 public:
  virtual ~SharedSync() = default;

  virtual void note_append() noexcept {}  // under the append mutex
  // Under the append mutex: whether a sync of that much normally goes to the journal.
  virtual bool serves(std::uint64_t /*bytes*/) const noexcept { return false; }
  // Returns true if all earlier appends are durable. Otherwise the log must sync its own files.
  virtual bool flush(const Deadline& /*deadline*/, bool /*gathers*/) { return false; }
  // The last shared sync that observers have not been told of. They are called by the log's own
  // callers, never by those of another log.
  virtual std::optional<Synced> take_untold() noexcept { return std::nullopt; }
  // For the leader, after a waiter had to sync that much in the log's own files.
  virtual void note_file_sync(std::uint64_t /*bytes*/) noexcept {}
  // Under the append mutex, for the leader: the files are synced, and the log's end may move.
  virtual void forget_collected() noexcept {}
  // For the leader, after a change that may have removed the lease from the manifest.
  virtual void release_if_unlisted() noexcept {}
  virtual void close() noexcept {}  // after the last change of the manifest
};

// Thread-safe. The caller must not hold the append mutex unless noted.
class LogFlusher {
 public:
  // See FileFlusher. `journal` may be null.
  LogFlusher(VersionSet& versions, FlushSource& source, std::mutex& mutex, std::uint64_t position,
             const std::shared_ptr<OpenJournal>& journal)
      : core_(versions.core), files_(versions, source, mutex, position) {
    if (journal) member_ = journal->join(journal, versions, source, mutex, files_);
  }

  FileFlusher& files() noexcept { return files_; }
  const FileFlusher& files() const noexcept { return files_; }
  SharedSync* member() const noexcept { return member_.get(); }  // null without a journal

  // Makes all earlier appends durable.
  Result<void> sync() {
    if (flush_shared(std::nullopt, /*gathers=*/false)) return {};
    return flush_all(files_.commit().become_leader(), /*may_lease=*/true);
  }

  // The same in the log's own files, with their names.
  Result<void> sync_files() {
    return flush_all(files_.commit().become_leader(), /*may_lease=*/false);
  }

  // Syncs only the segments that were rolled. The caller passes the result to tell().
  Result<std::optional<Synced>> sync_rolled() {
    return lead_flush(files_.commit().become_leader(), Reach::rolled, /*may_lease=*/false);
  }

  // Waits until all below `end` is durable, and flushes if necessary. Returns false at the deadline.
  // `appended`: the log has reached `end`, so if it ends earlier now the records were synced and
  // then truncated, and there is nothing to wait for.
  Result<bool> wait_durable(std::uint64_t end, const Deadline& deadline, bool appended = false) {
    // If this throws, readers would wait for the held records until somebody else syncs.
    const auto owe = [end](FileFlusher* files) { files->owe_sync(end); };
    std::unique_ptr<FileFlusher, decltype(owe)> unfinished(appended ? &files_ : nullptr, owe);
    auto reached = await_flush(end, deadline, appended);
    [[maybe_unused]] const FileFlusher* const finished = unfinished.release();
    return reached;
  }

  // Calls the observers, so no lock may be held.
  void tell(const std::optional<Synced>& synced) const noexcept {
    if (!synced) return;
    core_.tell([&](Observer& watching) { watching.on_synced({synced->end_offset}, synced->took); });
  }

  // The same for a shared sync, which the waiter of another log may have run.
  void tell_shared() const noexcept {
    if (member_) tell(member_->take_untold());
  }

  // For the leader, under the append mutex, before the log's end moves: syncs the files, and keeps
  // shared syncs away from them.
  Result<void> hold_end() {
    files_.unsettle();
    VARVE_TRY(files_.sync_while_locked());
    if (member_) member_->forget_collected();
    return {};
  }

 private:
  using Reach = FileFlusher::Reach;

  Result<bool> await_flush(std::uint64_t end, const Deadline& deadline, bool appended) {
    if (member_ && core_.marks.durable.load() < end && end <= core_.marks.end.load() &&
        !flush_shared(deadline, /*gathers=*/true) && deadline &&
        std::chrono::steady_clock::now() >= *deadline)
      return false;
    const auto flush = [this](GroupCommit::Lead lead) {
      return flush_all(std::move(lead), /*may_lease=*/true);
    };
    return files_.commit().wait_durable(end, deadline, flush, appended);
  }

  bool flush_shared(const Deadline& deadline, bool gathers) {
    if (!member_ || !member_->flush(deadline, gathers)) return false;
    tell_shared();
    return true;
  }

  Result<void> flush_all(GroupCommit::Lead lead, bool may_lease) {
    VARVE_TRY_ASSIGN(const auto synced, lead_flush(std::move(lead), Reach::all, may_lease));
    tell(synced);
    return {};
  }

  Result<std::optional<Synced>> lead_flush(GroupCommit::Lead lead, Reach reach, bool may_lease) {
    const GroupCommit::Lead leading = std::move(lead);
    const std::uint64_t before = files_.durable_position();
    VARVE_TRY_ASSIGN(const auto synced, files_.flush(reach));
    if (synced && member_ && may_lease) member_->note_file_sync(files_.durable_position() - before);
    return synced;
  }

  LogCore& core_;
  FileFlusher files_;
  std::unique_ptr<SharedSync> member_;
};

}  // namespace varve::inline v0::detail
