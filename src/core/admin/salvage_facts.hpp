// What salvage concludes from a log's other files when its manifest is lost. A fact that they do not
// prove is taken on its safe side, and reported.
#pragma once

#include <cstdint>
#include <vector>

#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/recovery/examination.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

struct RebuiltFacts {
  std::uint64_t start_offset = 0;
  bool has_start_hint = false;   // the start is that of a closing, not that of the first segment
  std::uint64_t issued_end = 0;  // the offsets below it were used
  // As the records show them. They lower the positions of readers that a truncation has passed.
  std::vector<EpochStart> epochs{};
  std::uint32_t last_epoch = 0;  // the greatest that a reader or the start's hint has
  bool is_compacted = false;
  bool is_encrypted = false;
};

// Changes nothing, and ignores damaged files. `found` has the checkpoint that is to be kept.
Result<RebuiltFacts> rebuild_facts(StorageBackend& storage, const Examination& found);

// Completes a manifest that has its segments, start and end, and adds what it cannot be sure of.
void apply_rebuilt_facts(const RebuiltFacts& facts, Manifest& manifest,
                         std::vector<Damage>& uncertain);

}  // namespace varve::inline v0::detail
