// ArchiveHead: what a partition has archived, as its own log says. See docs/internals/tiering.md.
#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

struct ArchiveHead {
  std::uint64_t history = 0;
  Offset start{};      // the records below it had expired before there was a head
  Offset end{};        // that history's objects up to here have the log's records
  Offset announced{};  // so have those up to here, if they ever arrive
  // Its leader has listed the archive, and uploaded again what it could. Otherwise the head is only
  // handed on, and lets no replica delete anything.
  bool is_checked = false;

  friend bool operator==(const ArchiveHead&, const ArchiveHead&) = default;
};

VARVE_EXPORT std::string encode_head(const ArchiveHead& head);
VARVE_EXPORT std::optional<ArchiveHead> decode_head(std::string_view content);

struct StoredHead {
  ArchiveHead head{};
  std::optional<std::int32_t> epoch{};  // in which it was committed; nullopt: it is from the pins
};

// The last committed head. nullopt if the log has none, or has deleted records that the head does
// not account for. `deleted` is the partition's start offset. Blocks, but not for the store.
Result<std::optional<StoredHead>> read_head(Partition& partition, const PartitionView& view,
                                            Offset deleted, const std::stop_token& stop);

// Commits a head in a replicated log. Errors: varve::Errc::closed unless this replica still leads in
// the view's epoch. After any error, the head may be committed all the same.
Result<void> append_head(Partition& partition, const PartitionView& view, const ArchiveHead& head,
                         const std::stop_token& stop);

}  // namespace varve::inline v0::stream
