// EntryFrame: the frame that an entry of a replicated log is stored as, when it comes and when it
// is repaired.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "varve/detail/store/format.hpp"
#include "varve/detail/store/native_body.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

struct EntryFrame {
  BodySum body;
  std::uint8_t flags = 0;
  std::int64_t time_ms = 0;  // what the log's clock says after it: no replica asks its own
  std::int64_t newest_ms = no_time;
  std::uint32_t native_bytes = 0;  // what a codec made the body of; 0: none did

  // `now_ms`: what the log's clock says before it. Errors: Errc::corrupt, its records do not match
  // their check.
  static Result<EntryFrame> of(const ReplicaEntry& entry, std::int64_t now_ms) {
    EntryFrame frame{BodySum(entry.body), flag_control | flag_entry, now_ms};
    if (entry.records == 0) return frame;
    const auto prefix = parse_compressed_prefix(entry.body, entry.records);
    if (frame.body.check != entry.check || !prefix)
      return Error(Errc::corrupt, "an entry of " + std::to_string(entry.records) +
                                      " records from another replica does not match its checksum");
    frame.flags = flag_compressed;
    frame.time_ms = std::max(now_ms, prefix->base_time_ms);
    frame.newest_ms = prefix->newest_ms;
    if (prefix->codec) frame.native_bytes = prefix->native_bytes;
    return frame;
  }
};

}  // namespace varve::inline v0::detail
