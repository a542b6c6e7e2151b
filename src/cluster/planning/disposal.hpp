// Decides whether a replica that was set aside may be deleted. See docs/internals/tiering.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cluster/metadata/records.hpp"
#include "stream/partition/tiering.hpp"

namespace varve::inline v0::cluster {

// Each part is unset until it has been found out.
struct DisposalEvidence {
  // From metadata that is newer than the copy and the other evidence.
  struct Partition {
    bool exists = true;
    bool was_recovered = false;  // by force, since then; so the group may have lost records
    bool is_tiered = false;
    Offset start{};
    bool is_moving = false;  // as after a restore, until all its replicas are in sync
  };
  struct Leader {
    Offset local_start{};
    bool has_last_commit = true;  // of the copy, unless that is below `local_start`
  };

  std::optional<Partition> partition{};
  std::optional<Result<OffsetRange>> offsets{};  // an error: the copy is damaged
  std::optional<Leader> leader{};
  std::optional<stream::ArchiveEvidence> archive{};
};

struct Disposal {
  enum class Fate : std::uint8_t { wait, remove, keep };
  Fate fate = Fate::wait;
  std::string why{};                   // it is kept; empty: for the reason for which it was retired
  bool archive_lacks_records = false;  // it waits because of that
};

// A copy goes once each of its records is deleted on request, held by the group, or archived.
VARVE_EXPORT Disposal judge_copy(RetireReason reason, const DisposalEvidence& evidence);

// Whether a copy's own record of what is archived counts. The other reasons mean that the copy or
// the archive is in doubt.
constexpr bool may_trust_pin(RetireReason reason) {
  using enum RetireReason;
  return reason == moved || reason == rebuilt || reason == skipped;
}

}  // namespace varve::inline v0::cluster
