// Fetches that notice when the records before a reader's position are lost, and others have got
// their offsets. A partition that may have become shorter begins a new leader epoch at its end, so a
// reader keeps an epoch with its position, and asks where that has ended once it meets a later one.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

// For a position that is only an offset. It cannot be checked until a fetch has given it an epoch.
inline constexpr std::int32_t unknown_epoch = -1;

struct CheckedFetch {
  FetchedPartition fetched{};
  // To keep with the position, and with each one within `fetched`.
  std::int32_t epoch = unknown_epoch;
  // With Errc::offset_out_of_range: the first lost offset, at which the reader can continue.
  std::optional<std::int64_t> lost_from{};
};

// Whether a reader may continue at `position`, by the reply to EndOfEpoch for its epoch. The result
// has no batches. Errors: Errc::offset_out_of_range, or Errc::leader_not_available to ask again.
VARVE_EXPORT CheckedFetch check_position(std::int64_t position, const OffsetResult& epoch_end);

// As Service::fetch(). `epochs` has an element for each partition of the request.
VARVE_EXPORT Cancel fetch_checked(Service& service, FetchRequest request,
                                  const std::vector<std::int32_t>& epochs,
                                  Done<std::vector<CheckedFetch>> done);

}  // namespace varve::inline v0::stream
