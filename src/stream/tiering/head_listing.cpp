#include "stream/tiering/head_listing.hpp"

#include <algorithm>
#include <vector>

#include "stream/tiering/log_comparison.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// `vouches`: the result is to hold for earlier objects too, whose transactions may end in later ones.
Result<bool> has_log_records(const tier::Archive& archive, const tier::ArchivedSegment& object,
                             const Partition& partition, const PartitionView& view, bool vouches) {
  const auto loaded = archive.load(object.offsets.end - 1);
  if (!loaded && loaded.error() != varve::Errc::corrupt) return loaded.error();
  const auto theirs = loaded ? decode_aborted((*loaded)->attachment) : std::nullopt;
  if (!theirs) return false;
  const OffsetRange both{std::max(object.offsets.begin, as_offset(view.local_start)),
                         object.offsets.end};
  const AbortedList ours = partition.aborted(as_number(both.begin), as_number(both.end));
  if (vouches && encode_aborted(ours, both) != encode_aborted(*theirs, both)) return false;
  const auto found = compare_logs(view.log->core(), ours, (*loaded)->log, *theirs, both);
  if (!found && found.error() == varve::Errc::offset_out_of_range) return varve::Errc::closed;
  if (!found) return found.error();
  return found->equal_before && !found->at;
}

}  // namespace

HeadListing select_head(const tier::Archive& listed, const ArchiveHead& head, Offset local_start) {
  if (const auto own = listed.select(head.history)) {
    const Offset trusted = std::max(head.end, head.announced);
    Offset end = std::max(head.end, std::min(own->offsets().begin, trusted));
    for (const tier::ArchivedSegment& object : own->segments())
      if (object.offsets.end <= trusted) end = std::max(end, object.offsets.end);
    return {{*own, trusted}, head.history, end};
  }
  // The keys of a history go when all of its records have expired.
  if (listed.offsets().begin >= local_start)
    return {{listed, local_start}, listed.history(), local_start};
  return {{listed, {}}, head.history, head.end};
}

Result<void> adopt_objects(HeadListing& listing, const Partition& partition,
                           const PartitionView& view, Offset until) {
  const tier::Archive& archive = listing.known.archive;
  if (archive.history() != listing.history) return {};
  std::vector<tier::ArchivedSegment> later = archive.segments();
  std::erase_if(later, [&](const tier::ArchivedSegment& one) {
    return one.offsets.end <= std::max(listing.end, as_offset(view.local_start)) ||
           one.offsets.end > as_offset(view.stable) || one.offsets.begin >= until;
  });
  // A history is one line of records, so the equal objects come first.
  for (std::size_t equal = 0, limit = later.size(); equal < limit;) {
    const std::size_t tried = equal == 0 ? 0 : (equal + limit) / 2;
    VARVE_TRY_ASSIGN(const bool same,
                     has_log_records(archive, later[tried], partition, view, tried > equal));
    if (same) listing.end = listing.known.trusted_end = later[tried].offsets.end;
    same ? equal = tried + 1 : limit = tried;
  }
  return {};
}

OffsetRange unarchived(OffsetRange offsets, const KnownArchive& known) {
  std::vector<tier::ArchivedSegment> objects = known.archive.segments();
  std::erase_if(objects,
                [&](const auto& object) { return object.offsets.end > known.trusted_end; });
  const Offset start = known.archive.offsets().begin;
  for (tier::ArchivedSegment& object : objects) {
    object.offsets.begin = std::max(object.offsets.begin, start);
    if (object.offsets.begin <= offsets.begin)
      offsets.begin = std::max(offsets.begin, object.offsets.end);
  }
  for (std::size_t i = objects.size(); i-- > 0;)
    if (objects[i].offsets.end >= offsets.end)
      offsets.end = std::min(offsets.end, objects[i].offsets.begin);
  return offsets.begin < offsets.end ? offsets : OffsetRange();
}

}  // namespace varve::inline v0::stream
