// For a log without a head: what its content says about the archive.
#pragma once

#include "stream/tiering/archive_head.hpp"
#include "stream/tiering/history_match.hpp"
#include "stream/tiering/uploader.hpp"

namespace varve::inline v0::stream {

struct Comparison {
  HistoryMatch match;
  Offset local_start{};
  bool undoes_deletion = false;  // not computed for MatchDepth::read
};

// Blocks. Errors: as for match_history(); varve::Errc::closed if the view's log was replaced.
Result<Comparison> compare_with_archive(const Uploader& uploader, const Partition& partition,
                                        const PartitionView& view, const tier::Archive& listed,
                                        MatchDepth depth);

// The head that this log would have had. Its history may have had several writers.
Result<ArchiveHead> infer_head(const Uploader& uploader, const Partition& partition,
                               const PartitionView& view, const tier::Archive& listed);

}  // namespace varve::inline v0::stream
