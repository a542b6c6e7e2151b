// Records that a follower holds and its partition's archive has deleted.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include <fmt/format.h>

#include "stream/partition/partition.hpp"
#include "stream/tiering/tier_context.hpp"

namespace varve::inline v0::stream {

// The content names the folder, so only replicas and attempts with the same records share one.
inline std::string kept_folder(const std::string& folder, Offset begin, std::uint64_t digest) {
  return fmt::format("{}/kept_{:020}_{:016x}", folder, begin.value, digest);
}

using OpenArchive = std::function<Result<tier::Archive>(const std::string& folder)>;

// Uploads the view's segments with offsets below `end`, which must be sealed and stable, as an archive
// of their own within the partition's, and logs `tier_records_kept`. It blocks, and may be repeated.
// Errors: those of the log and of the store; varve::Errc::closed if the log was replaced.
Result<void> keep_records(const Context& broker, const Partition& partition,
                          const PartitionView& view, Offset end, const OpenArchive& open);

}  // namespace varve::inline v0::stream
