// NoteFinder: reads the last committed note of a replica's log.
//
// A note is an entry without records, in which the log's owner stores state of its own. Nothing
// tracks notes, so a log pays for them only when it asks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "raft/consensus/replica_context.hpp"
#include "raft/protocol/note.hpp"

namespace varve::inline v0::raft {

class NoteFinder {
 public:
  explicit NoteFinder(const ReplicaContext& context) noexcept : context_(context) {}

  // The result is empty if there is no note, or if a deleted or damaged entry may have been a later
  // one. Reads backwards, and only the entries since the previous call. Errors: those of the log.
  void find(Done<Note> done);

 private:
  // Windows of doubling size, each read forwards.
  struct Search {
    std::uint64_t floor = 0;  // the entries up to it were searched before
    std::uint64_t top = 0;
    std::uint64_t window_begin = 0;
    std::uint64_t window_end = 0;
    ReplicaPoint next{};
    std::optional<Note> found{};
    Result<void> outcome{};

    bool is_done() const { return next.index >= window_end && (found || window_begin <= floor); }
    Result<void> advance(const ReplicaLog& log);
  };

  void run(const std::shared_ptr<Search>& search, Done<Note> done);

  const ReplicaContext& context_;
  std::uint64_t searched_ = 0;
  Note last_;  // as of that entry
};

}  // namespace varve::inline v0::raft
