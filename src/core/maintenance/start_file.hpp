// The file START: a hint from which salvage takes the start offset if the manifest is lost. Only a
// log whose segments do not show its start gets one. The format reference describes its layout.
#pragma once

#include <cstdint>
#include <optional>

#include "varve/detail/manifest/manifest.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// As it was when the log was closed. It is not synced, so it may be that of an earlier closing.
struct StartHint {
  std::uint64_t start_offset = 0;
  // 0: there was none. The start can only have moved back if this segment is gone.
  std::uint64_t first_segment_id = 0;
  std::uint32_t epoch = 0;

  friend bool operator==(const StartHint&, const StartHint&) = default;
};

// For the holder of the log's lock. After an error there is no hint, or an earlier one.
Result<void> store_start_hint(StorageBackend& storage, const Manifest& manifest);

// Nullopt if the file is missing, damaged, or another log's.
Result<std::optional<StartHint>> read_start_hint(StorageBackend& storage, LogId log);

}  // namespace varve::inline v0::detail
