// A write-ahead log: rebuilding the application's state, and when to store a checkpoint of it.
#pragma once

#include <cstdint>
#include <functional>

#include "varve/checkpoint.hpp"
#include "varve/export.hpp"
#include "varve/log.hpp"
#include "varve/result.hpp"
#include "varve/subscription.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

struct ReplayOptions {
  // The state already includes the records below this offset. With 0 it has none: any checkpoint is
  // restored, and a log without one is replayed from replay_start().
  Offset from{};

  // Gets the Errc::corrupt of unreadable records; see Error::damaged_offsets(). If it returns true,
  // the replay continues without them. Empty: damage ends the replay.
  std::function<bool(const Error&)> on_damage{};
};

// Like Log::replay, but on the calling thread, and only up to the records that are visible now.
// Calls `restore` if the checkpoint is ahead of the state, and `apply` with each record after it.
// If another thread or process stores a checkpoint that removes those records meanwhile, it calls
// `restore` again. Works on a read-only log too. Exceptions of the handlers are passed on.
//
// Returns the offset that the state has reached. If `apply` returns false, that is the one after
// its record.
//
// Errors: Errc::offset_out_of_range (`from` is above the end, or records are gone and no checkpoint
// includes them), Errc::corrupt (the checkpoint is damaged, or records are and `on_damage` does not
// pass them), Errc::invalid_argument (a handler is empty), that of `restore`, or those of
// Log::last_checkpoint and Reader::next.
VARVE_EXPORT Result<Offset> replay_now(const Log& log, const RestoreHandler& restore,
                                       const RecordHandler& apply,
                                       const ReplayOptions& options = {});

// Where the replay of an empty state begins if there is no checkpoint: at Options::first_offset, as
// long as the log has never deleted a record. Otherwise this returns 0, so that reading fails
// instead of missing records. Any thread.
VARVE_EXPORT Offset replay_start(const Log& log) noexcept;

// Whether the application should store a checkpoint before its next append. That is so if the
// records after the last checkpoint take
//
// - `bytes_min`, and as much as that checkpoint, so that checkpoints at most double the writes; or
// - a quarter of the free disk space, and at least 32 KiB; or
// - any space, while the log is at Options::log_bytes_max or the disk has refused the last append.
//
// Sizes are exact to a few KiB. Costs about one system call, and any thread may call it. Returns
// false for a log that is read-only, closed or failed.
VARVE_EXPORT bool checkpoint_due(const Log& log, std::uint64_t bytes_min = 16u << 20) noexcept;

}  // namespace varve::inline v0
