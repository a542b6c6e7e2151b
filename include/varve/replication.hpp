// Replication: the state of a replicated log, as one replica sees it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "varve/error.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

// How a replicated log fares, as far as this replica knows.
struct Replication {
  enum class Role : std::uint8_t { follower, candidate, leader, none };

  struct Member {
    std::string id{};
    std::string address{};
    bool votes = false;
    bool leads = false;
    // What only the leader knows:
    std::optional<std::uint64_t> lag{};                       // in entries
    std::optional<std::chrono::milliseconds> last_contact{};  // since it was heard of last
    bool in_sync = false;  // answers, and has what the leader had a second ago
    // The lag in records. May be unset for a member that is far behind.
    std::optional<std::uint64_t> lag_records{};
  };

  Role role = Role::none;
  Epoch epoch{};
  std::string leader{};  // its address; empty: not known
  Offset high_watermark{};
  std::vector<Member> members{};

  // Since this replica was opened: entries that were found damaged here and replaced by what others
  // have, and stretches of the log that are not what the leader has, which only a bug or somebody's
  // hand can cause.
  std::uint64_t repaired = 0;
  std::uint64_t differences = 0;
  // Why this replica does not take part any more: it failed, or was removed, as the leader says.
  // Errc::corrupt: it has lost entries, and must join again with an empty directory. EPROTO: the
  // leader lacks records that were committed here, so this directory may be their only copy.
  std::optional<Error> failure{};
  std::string id{};  // of this replica, as in `members`; only in the process that runs it
};

// The position of a named reader (see Log::open_reader), as one replica knows it.
struct ReplicaPosition {
  std::string name{};
  Offset offset{};  // committed
  // The first record that retention keeps. It is above `offset` if the reader has finished more
  // records, and a full disk keeps it from committing that.
  Offset needed{};
};

// The result of Replicator::open_reader.
struct OpenedReader {
  Offset offset{};      // where the reader resumes
  bool is_new = false;  // that call has added the name; ignored after an exact start
};

}  // namespace varve::inline v0
