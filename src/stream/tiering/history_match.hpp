// Finds the history of an archive that a log belongs to. See docs/internals/tiering.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>

#include "stream/tiering/archive_link.hpp"
#include "stream/tiering/fingerprints.hpp"
#include "stream/tiering/log_comparison.hpp"

namespace varve::inline v0::stream {

// A replica's log at one moment.
struct LocalHistory {
  const Log& log;
  Offset start{};
  Offset stable{};   // the outcome of every record below it is known
  Offset deleted{};  // the partition is known to have deleted the records below it
  ArchiveLink link{};
  // Empty if the outcomes of transactions are not known; they are not compared then.
  std::function<AbortedList(OffsetRange)> aborted{};

  bool begins_before(const tier::Archive& archive) const {
    return std::max(start, deleted) < archive.offsets().begin;
  }
};

enum class MatchDepth : std::uint8_t {
  read,      // only as far as needed to trust what precedes the log
  complete,  // all objects after the link, and the last one that it covers
  recover,   // also the part of an object that the log has
};

struct HistoryMatch {
  enum class Rest : std::uint8_t {
    none,     // the history ends at `agreed`
    ahead,    // it goes beyond the log's stable offset
    differs,  // it has other records, or they cannot be shown to be the same
  };

  tier::Archive archive;  // with that history
  Offset agreed{};        // its objects that end at or before it have this log's records
  Rest rest = Rest::none;
  std::string reason{};  // unless Rest::none
  LogDifference difference{};
  bool connected = false;  // it is what precedes the log's start
  bool sound = true;       // it has nothing before the log's start that may be foreign
  bool newest = false;

  // Whether the log's own link says that records before its start were archived.
  bool expected = false;

  // Only committed records are archived, so a later leader has replaced an uncommitted end.
  bool overwrites(const Log& log) const {
    return difference.superseded && difference.at >= log.high_watermark();
  }
  bool goes_beyond(const Log& log) const {
    return connected && (rest == Rest::ahead || overwrites(log));
  }
};

// Blocks, and may download objects. Errors: those of the store and of the log; varve::Errc::closed
// if the log's start has moved meanwhile.
Result<HistoryMatch> match_history(const tier::Archive& archive, const Fingerprints& fingerprints,
                                   const LocalHistory& local, MatchDepth depth);

}  // namespace varve::inline v0::stream
