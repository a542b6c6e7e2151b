// For a log that stores the entries of another consensus library, and for tools. See also values.hpp.
#pragma once

#include <functional>

#include "varve/export.hpp"
#include "varve/log.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

using SyncHandler = std::function<void(const Result<void>&)>;

// Like Log::sync, but does not wait for the disk. Concurrent calls share a sync. An append with
// Ack::os followed by this call gives the offset at once, and the acknowledgement later.
//
// If this succeeds, `done` (which may be empty) is called exactly once: when each record that was
// appended before the call is durable or truncated, or with Errc::failed. Log::durable_offset() then
// tells how far the log is durable. `done` has the threads, the order and the rules of a handler of
// Log::append_async, and may call this again. The next sync starts when it has returned, so it must
// leave a lock to another thread if that lock's holder may wait for a sync.
//
// Errors, after which `done` is not called: EAGAIN (the waiting calls of this function have reached
// Options::async_bytes_max; see Log::watch_room), Errc::invalid_argument (the log is replicated),
// Errc::failed, Errc::closed, Errc::read_only, or the system's if no thread starts.
VARVE_EXPORT Result<void> sync_async(Log& log, SyncHandler done);

// Durably removes all records, pinned ones too. The next append gets `offset` and a higher epoch.
// Unlike with Log::skip_to, `offset` may also be below the log's end or start. After a crash the
// log is as before or as after the call. It copies nothing and works on a full disk.
//
// Pins above `offset` move to it. A Reader or Subscription that is past it fails as after
// Log::truncate_suffix, and one below it as after Log::truncate_prefix. Waits for a running snapshot
// or compaction pass. Any thread.
//
// Errors that leave the log unchanged: Errc::invalid_argument (the log is replicated, or has a
// checkpoint at another offset), Errc::offset_out_of_range (above offset_max), Errc::no_space,
// Errc::closed, Errc::read_only. After Errc::failed, reopen the log to see the outcome.
VARVE_EXPORT Result<void> restart_at(Log& log, Offset offset);

// Like Log::truncate_suffix, but it also erases the records from the files, and works on a full disk.
// There it first removes the records after the batch that `new_end` splits, and uses their space for
// the rest, and if need be that of indexes and of an unneeded checkpoint reserve. So after a crash or
// Errc::no_space the log may end between `new_end` and its old end; call this again then, with the
// same offset. While the log depends on a journal, that first step frees only whole segments.
// Nothing may append meanwhile.
//
// Returns false if the records are removed, but some are still on the disk: it has no room for a copy
// of their segment, and another reader has that open. The log erases them when it can.
VARVE_EXPORT Result<bool> truncate_and_erase(Log& log, Offset new_end);

}  // namespace varve::inline v0
