// What a replica must remember across restarts, and the way in which it is written down: by another
// thread than the node's, which has no time for flushes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "raft/consensus/reader_table.hpp"
#include "raft/protocol/messages.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

// Besides the log, which has the entries.
struct PersistentState {
  // Made when the replica was, and never another's: who lost its state is somebody else.
  std::uint64_t id = 0;
  // Of all replicas that were founded together, and of those that joined them: another log may have
  // the same name. 0: it belongs to none yet.
  std::uint64_t group = 0;
  std::uint64_t term = 0, vote = 0;
  std::uint64_t index = 0, index_term = 0, offset = 0;  // committed up to here
  std::uint64_t configuration_index = 0;
  Members members{};         // as of that entry
  bool arrived = false;      // it has been what it was to become in the group
  bool begins = false;       // the log is yet to forget all that it has, and to begin at `index`,
  std::int64_t time_ms = 0;  // where this was the time
  StoredReaders readers{};

  void enter(std::uint64_t later_term) noexcept {
    term = later_term;
    vote = 0;
  }
  ReplicaPoint point() const noexcept {
    return {index, {offset}, Timestamp(std::chrono::milliseconds(time_ms))};
  }
};

void io(auto& archive, PersistentState& state) {
  archive(state.id, state.group, state.term, state.vote, state.index, state.index_term,
          state.offset, state.configuration_index, state.members, state.arrived, state.begins,
          state.time_ms, state.readers);
}

// Whether a replica can persist that member list, and if `has_readers` any positions beside it.
inline bool fits_in_state(Members members, bool has_readers) {
  PersistentState state;
  state.members = std::move(members);
  return encode(std::move(state)).size() + (has_readers ? StoredReaders::bytes_max : 0) <=
         ReplicaLog::saved_bytes_max;
}

// Counts the versions of a state, and knows which of them is durable. The node's thread calls it,
// but for write_next() and check(): those are for whom the host has run the replica's work.
class StateKeeper {
 public:
  struct Written {
    std::uint64_t version = 0;
    ReplicaPoint point{};
    Result<void> result{};
  };

  explicit StateKeeper(ReplicaLog& log) noexcept : log_(log) {}

  // The state changed. It is enough if a restart knows that some time from now,
  void changed() noexcept { ++version_; }
  // or nobody may hear anything of this replica until it is durable.
  void promised() noexcept { promised_ = ++version_; }
  bool keeps_promises() const noexcept { return durable_ >= promised_; }
  bool is_durable() const noexcept { return durable_ == version_; }

  // Puts the state in line to be written, if it changed. True: write_next() is to be called once
  // more. False: an earlier call has not begun yet, and will write this state instead. So a slow
  // disk need not write down each term that came to nothing.
  bool queue(const PersistentState& state);
  // `is_cached`: stored entries may be unsynced. The commit position must not be durable before them.
  Written write_next(bool is_cached);
  // Takes note of what was written without an error.
  void note(const Written& written) noexcept { durable_ = written.version; }

  // Why a state could not be written. What was to follow it must not be stored then.
  Result<void> check() const;

 private:
  struct Queued {
    std::uint64_t version = 0;
    ReplicaPoint point{};
    std::vector<std::byte> bytes{};
  };

  ReplicaLog& log_;
  std::uint64_t version_ = 0;
  std::uint64_t promised_ = 0;
  std::uint64_t queued_ = 0;
  std::uint64_t durable_ = 0;

  std::mutex next_mutex_;  // never held for long
  std::optional<Queued> next_{};

  std::optional<Error> failure_{};  // of whoever writes
};

}  // namespace varve::inline v0::raft
