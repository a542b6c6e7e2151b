#include "stream/tiering/copy_check.hpp"

#include <algorithm>

#include "stream/tiering/continuation.hpp"
#include "stream/tiering/head_listing.hpp"
#include "stream/tiering/log_comparison.hpp"
#include "stream/tiering/undone_deletion.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// One object is enough, because a history is one line of records.
Result<bool> contradicts(const tier::Archive& archive, const Log& log, OffsetRange offsets) {
  const auto loaded = archive.load(offsets.end - 1);
  if (!loaded && loaded.error() == varve::Errc::corrupt) return true;
  if (!loaded) return loaded.error();
  offsets.begin = std::max(offsets.begin, (*loaded)->info.offsets.begin);
  VARVE_TRY_ASSIGN(const LogDifference found, compare_logs(log, {}, (*loaded)->log, {}, offsets));
  return found.unreadable || (found.at && !found.local_damage);
}

}  // namespace

Result<ArchiveEvidence> check_copy(const TierContext& context, const std::string& folder,
                                   const Log& log, const CopyQuery& query) {
  VARVE_TRY_ASSIGN(const auto newest,
                   open_archive(context, folder, nullptr, context.stop.get_token()));
  const OffsetRange held = newest.offsets();
  OffsetRange offsets{query.offsets.begin,
                      std::min(query.offsets.end, std::max(held.end, query.leader_start))};
  const OffsetRange gone{offsets.begin, std::min(held.begin, offsets.end)};
  if (gone.begin < gone.end && have_expired(log, gone, newest, query.leader_start, query.total,
                                            context.broker.expiry_time()))
    offsets.begin = gone.end;

  ArchiveEvidence found{unarchived(offsets, {newest})};
  const bool is_blank = newest.history() == 0 && held.end == Offset{};
  found.may_change =
      is_blank || std::ranges::any_of(newest.histories(), &tier::ArchiveHistory::pending);
  const OffsetRange committed{offsets.begin,
                              std::min({offsets.end, query.committed, query.leader_start})};
  if (found.missing.empty() && committed.begin < committed.end) {
    VARVE_TRY_ASSIGN(const bool differs, contradicts(newest, log, committed));
    if (differs) found.missing = committed;
  }
  return found;
}

}  // namespace varve::inline v0::stream
