// Journal: makes the appends to many logs durable with one sync. See docs/library/tuning.md.
//
//   auto journal = varve::Journal::open("data/_journal").value();
//   auto orders = varve::Log::open("data/orders", {.journal = journal}).value();
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "varve/export.hpp"
#include "varve/metrics.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0 {

struct JournalOptions {
  // A write-back starts when the journal has grown by this much, at least 64 KiB, or by a sixteenth
  // of the free disk space. At twice that, logs sync their own files until it has finished. Beyond
  // 64 MiB, it starts as soon as there are 4 MiB for each log that depends on the journal. Each
  // shared sync takes whole blocks of 4 KiB.
  std::uint64_t write_back_bytes = 256u << 20;

  // It also starts this long after the last one: from 1 ms to 1 hour.
  std::chrono::milliseconds write_back_age = std::chrono::seconds(30);

  // A log with more unsynced bytes than this syncs its own file, so that bulk data is written once.
  // At most 1 MiB.
  std::uint32_t flush_bytes_max = 128u << 10;

  // With Background::manual the journal has no thread, and the application calls write_back().
  Background background = Background::thread;

  // While this returns false, no log begins to depend on the journal, for example until a rolling
  // upgrade is complete, and the journal is not converted to a newer format. Called on any thread
  // that syncs a log or runs a write-back; it must not block. Empty: true.
  std::function<bool()> enabled{};

  std::shared_ptr<Logger> logger{};            // receives the journal's warnings and errors
  std::shared_ptr<Environment> environment{};  // null: the system's clock and random numbers

  // The permissions of the journal's files; see Options::file_mode. Other users need them only to
  // read a log whose writer has crashed, and can then read the recent records of all its logs.
  std::optional<std::uint32_t> file_mode{};

  // Whether shared syncs may bypass the page cache, which makes them faster. Turn it off on storage
  // that cannot mix direct and buffered access to a file. Durability is the same.
  bool direct_io = true;
};

namespace detail {
class OpenJournal;
}

// When a log with Options::journal needs a sync, the new bytes of all such logs are copied into the
// journal, and only that is synced. Ack::disk and Ack::quorum keep their meaning. If the journal is
// full, has failed or is closed, the logs sync their own files.
//
// A log that was not closed cleanly needs its journal to be opened again, so keep, move and back up
// the two together. All members are thread-safe. A forked child must open the journal again.
class VARVE_EXPORT Journal {
 public:
  // Opens the journal in a directory of its own, which is created if it is missing. Errors: those of
  // Log::open, and Errc::invalid_argument (a bad option, or the directory holds an ordinary log).
  static Result<std::shared_ptr<Journal>> open(const std::filesystem::path& directory,
                                               JournalOptions options = {});
  static Result<std::shared_ptr<Journal>> open(const std::shared_ptr<StorageBackend>& storage,
                                               JournalOptions options = {});

  Journal(const Journal&) = delete;
  Journal& operator=(const Journal&) = delete;
  ~Journal();  // closes it; each Log keeps its journal alive until it is closed

  // Performs one shared sync, and syncs no log's own file. Log::durable_offset then shows which
  // logs still need Log::sync, so that the application can run those in parallel.
  void flush() noexcept;

  // Syncs the files of the open logs, and deletes their entries from the journal. Those of failed and
  // unopened logs are kept. With Background::manual, a busy journal keeps its files for reuse, and
  // the deleted bytes are gone after two more calls. Errors: Errc::closed, Errc::failed,
  // Errc::no_space or the system's.
  Result<void> write_back();

  // Durably drops the entries of a log that is not open and is about to be deleted; the next
  // write-back removes their bytes. If the log was not closed cleanly, it then no longer opens. The
  // journal never does this by itself, because a deleted log looks like a moved one. A log that was
  // moved after a crash looks like a copy, so open it first, or use release_missing(). Errors: those
  // of write_back(), and those of reading the log's manifest.
  Result<void> release(StorageBackend& log);

  // The last known directories of the logs whose records it keeps, although no log there needs them:
  // they were moved, deleted, or recovered without the journal. Sorted. Errors: Errc::closed.
  Result<std::vector<std::filesystem::path>> missing_logs() const;

  // Like release(), for one of missing_logs(). If that log was only moved, it loses its last records.
  // Errors: Errc::invalid_argument (it is not among them), and those of write_back().
  Result<void> release_missing(const std::filesystem::path& directory);

  // Makes the open logs independent of the journal, and releases its lock. They stay usable.
  // Errors: those of Log::close.
  Result<void> close();

  // The journal as a log, which has a record for each log in each shared sync. Its segments are the
  // files that hold records which are not deleted.
  Metrics metrics() const noexcept;

  // Whether shared syncs use direct I/O: JournalOptions::direct_io is set, and the storage accepts it.
  // That is known once a log depends on the journal. Before, and after close(), it returns false.
  bool uses_direct_io() const noexcept;

 private:
  friend class Log;
  struct Impl;
  explicit Journal(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
  detail::OpenJournal* const for_logs_;  // that Impl
};

}  // namespace varve::inline v0
