// Named readers: Readers whose positions the log stores, which makes it a durable queue.
//
//   Reader worker = log.open_reader("worker").value();
//   for (;;) {
//     if (!worker.wait(1s).value()) continue;  // no job yet
//     for (const RecordView& job : worker) handle(job);
//     worker.commit().value();
//   }
//
// Log::open_reader stores a new name at once, and resumes an existing one at its last commit. So
// every record is delivered at least once. A position holds back retention, checkpoints, the
// removal of tombstones and Options::delete_consumed. If records were deleted all the same, by
// Log::truncate_prefix or after the position expired, the first read fails with
// Errc::offset_out_of_range. It stays before deleted or damaged records until Reader::seek.
//
// A name is in use until its Reader is destroyed or its process ends. Meanwhile Log::open_reader
// and Log::remove_reader return Errc::locked for it. When a named Reader finds no more records, it
// releases its segment so that the disk space can be freed; the last RecordView is then invalid.
//
// Without replication a position is a named pin (see pin.hpp). A read-only log needs write access
// to the directory, and a writer that has set Options::reader_pins or Options::delete_consumed.
// Log::open_reader in the writer turns on Options::reader_pins.
//
// Errors of Log::open_reader and Log::remove_reader: Errc::locked, Errc::corrupt (the stored
// position is damaged), and those of Log::pin.
#pragma once

#include <chrono>
#include <optional>

#include "varve/options.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

struct NamedReaderOptions {
  // Where a new name begins. nullopt: at the log's start. Ignored for an existing name.
  std::optional<Offset> start{};

  // By default a job is not delivered while a power loss could still remove it without its producer
  // knowing. A replicated log takes only this and Visible::committed, which are the same there.
  Visible visible = Visible::acknowledged;

  // The position stops holding back deletion when for this long it was not opened or committed, and
  // its Reader has not waited. A Reader waits in wait() and watch(), and whenever a read finds no
  // record; it then renews a position that has used a quarter of this time. Zero: never. nullopt:
  // never for a new name, unchanged for an existing one.
  std::optional<std::chrono::milliseconds> expire_after{};

  // What a commit survives. Ack::disk takes one sync. Ack::os takes none, and after a power loss the
  // Reader may resume at an earlier commit. Deletion follows only synced commits, so the position is
  // still synced when it passes the end of a segment, when the Reader waits and the last sync is a
  // second old, and when the Reader is destroyed. A replicated log always commits to a quorum.
  Ack ack = Ack::disk;
};

}  // namespace varve::inline v0
