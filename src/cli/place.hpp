// Resolves a position from the command line to an offset of a log.
#pragma once

#include <string>

#include "parse.hpp"
#include "varve/log.hpp"

namespace varve::cli {

inline Timestamp time_of(const RecordView& record, TimeKind kind) {
  return kind == TimeKind::timestamp ? record.timestamp : record.append_time;
}

// Log::reader without the wait for the records that the command has counted: its user has not.
Reader reader_of_visible(const Log& log, Offset from, const ReadOptions& options = {});

// What happens if the last records cannot be counted because some are unreadable.
enum class Counting {
  exact,     // the error is returned
  estimate,  // an offset before them is returned, and the caller's reader reports the error
};

// Searching for a time and counting records can fail. An Offset is returned as it is, even outside
// the log. With Visible::appended, the end includes a replica's uncommitted records.
Result<Offset> offset_of(const Log& log, const Place& place, Counting counting = Counting::exact,
                         Visible visible = Visible::committed, TimeKind by = TimeKind::timestamp);

// What a command does at its position.
enum class Change {
  go_back,  // drops the records from there on
  trim,     // drops the records before it
  pin,      // protects the records from there on
};

// offset_of() for a command that changes the log, which may be read-only. Refuses a position
// outside the data, and a time that does not say where to go back to. Neither trim nor pin fail for
// a log that is merely young or idle, because a timer runs them.
Result<Offset> offset_to_change(const Log& log, const Place& place, TimeKind by, Change change);

// "timestamps from A to B", of the first and the last record. Empty if they cannot be read.
std::string times_in_words(const Log& log, OffsetRange offsets, TimeKind kind);

// "the log has the offsets [2, 6), with timestamps from A to B".
std::string data_in_words(const Log& log, TimeKind kind);

}  // namespace varve::cli
