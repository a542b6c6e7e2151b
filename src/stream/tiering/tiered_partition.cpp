#include "stream/tiering/tiered_partition.hpp"

#include <algorithm>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "stream/format/wire.hpp"
#include "stream/tiering/first_head.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t waiting_fetches_max = 1024;
// For the whole node. Each worker may add one more, between find_locally() and post().
constexpr std::uint64_t waiting_lookups_max = 4096;
constexpr Millis listing_retry{10};
constexpr int turns_between_listings = 300;  // while there are abandoned objects

// The object that has `offset`, or the gap that it is in.
OffsetRange archived_range(const tier::Archive& archive, Offset offset, Offset trusted_end) {
  for (const tier::ArchivedSegment& segment : archive.segments()) {
    if (segment.offsets.end <= offset || segment.offsets.end > trusted_end) continue;
    return offset < segment.offsets.begin ? OffsetRange{offset, segment.offsets.begin}
                                          : segment.offsets;
  }
  return {offset, offset_max};
}

Status too_many_lookups() {
  return {Errc::storage_error,
          fmt::format("{} searches are waiting for the object store, which is the limit; retry "
                      "later, and check the store or raise tier.download_threads",
                      waiting_lookups_max)};
}

}  // namespace

TieredPartition::TieredPartition(TierContext& context, std::weak_ptr<tier::Cache> cache,
                                 std::weak_ptr<Partition> partition, std::string folder,
                                 bool is_replica)
    : context_(context),
      partition_(std::move(partition)),
      folder_(std::move(folder)),
      is_replica_(is_replica),
      task_(context, folder_),
      deletion_(context, folder_ + "/deletion"),
      deleter_(context, stop_.get_token()),
      times_(*context.store, folder_, stop_.get_token()),
      overdue_(context.broker, folder_),
      uploader_(context, folder_, std::move(cache), stop_.get_token(), deleted_, deleter_, times_) {
}

Result<void> TieredPartition::configure(Log& log) {
  VARVE_TRY_ASSIGN(auto link, read_link(log));
  if (!link) {
    link.emplace();
    if (log.start_offset() != Offset{}) link->history.reset();
    VARVE_TRY(store_link(log, *link));
  }
  VARVE_TRY(is_replica_ ? truncate_prefix(0) : load_start(log, *link));
  drop_listing();  // a log that was reopened may have been replaced
  return {};
}

Result<void> TieredPartition::load_start(const Log& log, const ArchiveLink& link) {
  const std::lock_guard lock(start_mutex_);
  const auto stored = context_.metadata->get(archive_start_key(folder_));
  std::int64_t start = as_number(log.start_offset());
  // A backup keeps deleted records in the log.
  if (const auto partition = partition_.lock()) start = std::max(start, partition->deleted_below());
  if (stored) {
    WireReader in = WireReader::versioned(*stored);
    const std::int64_t old = in.i64();
    if (!in.done()) return context_.metadata->undecodable();
    // If only the folder is an old copy, the stored offset would delete its new records.
    start = std::min(old, std::max(start, as_number(link.verified)));
    deleted_ = start;
    if (start == old) return {};
  }
  VARVE_TRY(context_.metadata->write({archive_start_entry(folder_, start)}));
  deleted_ = start;
  return {};
}

Result<void> TieredPartition::truncate_prefix(std::int64_t offset) {
  if (offset <= deleted_) return {};  // a replica calls this whenever it has applied batches
  const std::lock_guard lock(start_mutex_);
  if (offset <= deleted_) return {};
  if (!is_replica_) VARVE_TRY(context_.metadata->write({archive_start_entry(folder_, offset)}));
  deleted_ = offset;
  return {};
}

void TieredPartition::detach() {
  stop_.request_stop();
  std::optional<Listing> listing;  // these are released without the lock
  std::optional<KnownArchive> known;
  const std::lock_guard lock(mutex_);
  listing.swap(listing_);
  known.swap(known_);
}

std::optional<TieredPartition::Listing> TieredPartition::listed() const {
  const std::lock_guard lock(mutex_);
  return listing_;
}

std::optional<KnownArchive> TieredPartition::known_for(const PartitionView& view) const {
  const std::lock_guard lock(mutex_);
  if (known_log_.owner_before(view.log) || view.log.owner_before(known_log_)) return std::nullopt;
  return known_;
}

std::optional<OffsetResult> TieredPartition::find_locally(const PartitionView& view,
                                                          const ListOffset& request) const {
  auto found = find_in_log(view, request, known_for(view));
  if (found || context_.waiting_lookups < waiting_lookups_max) return found;
  return ListOffset::failed(too_many_lookups());
}

std::optional<TimeRangePart> TieredPartition::find_range(const PartitionView& view,
                                                         const FindTimeRange& request,
                                                         std::int64_t begin, bool may_wait) {
  const std::int64_t end = view.local_start;
  if (may_wait) {
    const auto listing = listing_for(as_offset(end - 1));
    if (!listing) return TimeRangePart{to_status(listing.error())};
    // The listing may show that retention has moved the start.
    return times_.find({listing->archive, listing->trusted_end}, request,
                       std::clamp(start_offset(), begin, end), end, true);
  }
  if (const auto known = known_for(view)) {
    if (auto part = times_.find(*known, request, begin, end, false); part.end > begin) return part;
  }
  if (context_.waiting_lookups >= waiting_lookups_max) return TimeRangePart{too_many_lookups()};
  return std::nullopt;
}

std::uint64_t TieredPartition::size_bytes() const {
  std::unique_lock lock(mutex_);
  const std::optional<KnownArchive> known = known_;
  lock.unlock();
  return known ? known->archive.bytes() : 0;
}

// Only searches need a limit. A partition posts one listing and one check of damage at a time.
void TieredPartition::post(Task lookup) {
  ++context_.waiting_lookups;
  context_.lookups.post([&waiting = context_.waiting_lookups, run = std::move(lookup)] {
    --waiting;
    run();
  });
}

void TieredPartition::check_retention() {
  const auto partition = partition_.lock();
  const PartitionView view = partition ? partition->replica_view() : PartitionView();
  if (!view.log || !view.archive || is_detached()) return;
  uploader_.review_limit(view.log->core());
  if (view.status.ok()) overdue_.check(*partition, view, uploader_.total(), known_for(view));
}

std::optional<Offset> TieredPartition::archived_end(const Log& log) const {
  const auto link = read_link(log).value_or(std::nullopt);
  return link ? std::optional(link->verified) : std::nullopt;
}

void TieredPartition::list_holds(const PartitionView& view, const std::string& topic,
                                 HoldList others, Holds& all) {
  const Log& log = view.log->core();
  const std::optional<Offset> known = archived_end(log);
  std::vector<SegmentInfo> sealed = log.segments();
  std::erase_if(sealed, [](const SegmentInfo& one) { return !one.sealed; });
  if (!known) return;
  const Offset archived = *known;
  const auto age_from = [&](Offset offset) {
    return age_at(*view.log, as_number(offset), context_.broker.now_ms());
  };
  if (const std::int64_t size = segment_bytes(sealed, archived); size > 0)
    all.push_back({HoldKind::pending_upload, {}, topic, size, age_from(archived)});
  // What another hold keeps frees nothing.
  others.push_back({detail::HoldKind::pending_upload, archived.value});
  const Offset unheld{detail::limit(Deletion::topic_retention, others).offset};
  const auto yield = [self = shared_from_this(), held = view.log, unheld](std::int64_t wanted) {
    return self->free_archived(held->core(), unheld, wanted);
  };
  if (const std::int64_t size = segment_bytes(sealed, {}, archived); size > 0)
    all.push_back({HoldKind::archived, {}, topic, size, age_from({}), yield});
}

std::int64_t TieredPartition::free_archived(Log& log, Offset archived, std::int64_t wanted) {
  std::uint64_t freed = 0;
  std::uint64_t kept = 0;
  for (const SegmentInfo& one : log.segments()) {
    const bool goes = one.sealed && one.offsets.end <= archived && std::cmp_less(freed, wanted);
    (goes ? freed : kept) += one.bytes;
  }
  return uploader_.limit_local(log, kept) ? static_cast<std::int64_t>(freed) : 0;
}

// Returns false if the listing is outdated. A reader's does not replace the leader's.
bool TieredPartition::install(const Listing& listing, std::uint64_t drops,
                              const PartitionView& view) {
  std::optional<Listing> old;  // released without the lock
  const std::lock_guard lock(mutex_);
  if (drops != listings_dropped_ || is_detached()) return false;
  if (listing.local_start && listing_ && !listing_->local_start) return true;
  old = std::exchange(listing_, listing);
  known_ = KnownArchive{listing.archive, listing.trusted_end};
  known_log_ = view.log;
  times_.mark_outdated();
  expired_ = as_number(std::min(listing.archive.offsets().begin, listing.trusted_end));
  return true;
}

void TieredPartition::drop_listing() {
  std::optional<Listing> listing;  // released without the lock
  const std::lock_guard lock(mutex_);
  listing.swap(listing_);
  ++listings_dropped_;
}

void TieredPartition::drop_own_listing() {
  if (const auto known = listed(); known && !known->local_start) drop_listing();
}

// The head is read first, so that the listing has all of its objects.
Result<KnownArchive> TieredPartition::list_for_reading(Partition& partition,
                                                       const PartitionView& view) const {
  VARVE_TRY_ASSIGN(const auto stored,
                   read_head(partition, view, uploader_.deleted(), stop_.get_token()));
  VARVE_TRY_ASSIGN(const tier::Archive listed, uploader_.list());
  if (!stored) {
    VARVE_TRY_ASSIGN(const Comparison found,
                     compare_with_archive(uploader_, partition, view, listed, MatchDepth::read));
    return KnownArchive{found.match.archive, found.match.agreed};
  }
  HeadListing listing = select_head(listed, stored->head, as_offset(view.local_start));
  VARVE_TRY(adopt_objects(listing, partition, view, as_offset(view.local_start)));
  return listing.known;
}

Result<TieredPartition::Listing> TieredPartition::listing_for(Offset offset) {
  const std::lock_guard one_at_a_time(listing_mutex_);
  if (const auto known = listed(); known && known->serves(offset)) return *known;
  for (;;) {
    const auto partition = partition_.lock();
    const std::uint64_t drops = listings_dropped_;
    const PartitionView view = partition ? partition->replica_view() : PartitionView();
    if (!view.log || is_detached()) return varve::Errc::closed;
    const auto found = list_for_reading(*partition, view);
    if (!found && found.error() != varve::Errc::closed) return found.error();
    if (found)
      install({found->archive, found->trusted_end, as_offset(view.local_start)}, drops, view);
    if (const auto known = listed(); known && found) return *known;
    std::this_thread::sleep_for(listing_retry);  // the replica's disk may be slow
  }
}

void TieredPartition::list_for_fetches(Offset offset) {
  const auto listing = listing_for(offset);
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (!listing && listing.error() != varve::Errc::closed) listing_error_ = listing.error();
  listing_for_fetches_ = false;
  for (Task& ready : std::exchange(waiting_fetches_, {})) after.add(std::move(ready));
}

Result<ArchivedPart> TieredPartition::try_open(std::int64_t offset, Task ready) {
  const Offset wanted = as_offset(offset);
  std::unique_lock lock(mutex_);
  if (is_detached()) return ArchivedPart();  // the partition is about to report that it is closed
  if (const std::optional<Listing> listing = listing_; listing && listing->serves(wanted)) {
    lock.unlock();
    return to_part(*listing, wanted, listing->archive.try_load(wanted, std::move(ready)));
  }
  if (listing_error_) return *std::exchange(listing_error_, std::nullopt);
  if (waiting_fetches_.size() < waiting_fetches_max) waiting_fetches_.push_back(std::move(ready));
  if (std::exchange(listing_for_fetches_, true)) return ArchivedPart();
  lock.unlock();
  post([self = shared_from_this(), wanted] { self->list_for_fetches(wanted); });
  return ArchivedPart();
}

Result<ArchivedPart> TieredPartition::open(std::int64_t offset) {
  const Offset wanted = as_offset(offset);
  VARVE_TRY_ASSIGN(const Listing listing, listing_for(wanted));
  auto part = to_part(listing, wanted, listing.archive.load(wanted));
  if (part && part->damage) drop_listing();  // to notice when a missing object is put back
  return part;
}

Result<ArchivedPart> TieredPartition::to_part(
    const Listing& listing, Offset offset,
    Result<std::shared_ptr<const tier::LoadedSegment>> loaded) const {
  const tier::Archive& archive = listing.archive;
  const bool foreign =
      loaded.has_value() && *loaded && (*loaded)->info.offsets.end > listing.trusted_end;
  if ((!loaded.has_value() || foreign) && as_number(offset) < start_offset())
    return varve::Errc::offset_out_of_range;  // it has just expired
  const auto damaged = [&](std::string cause) {
    const OffsetRange range = archived_range(archive, offset, listing.trusted_end);
    return ArchivedPart{.damage = DamagedRange{as_number(range.begin), as_number(range.end), true,
                                               std::move(cause)}};
  };
  // A consumer would take "out of range" for retention, and silently skip the lost records.
  if (foreign || (!loaded.has_value() && loaded.error() == varve::Errc::offset_out_of_range)) {
    return damaged(fmt::format("they are missing from {}/{}", context_.store->describe(),
                               archive_prefix(folder_)));
  }
  if (!loaded.has_value() && loaded.error() == varve::Errc::corrupt)
    return damaged(loaded.error().context());
  if (!loaded.has_value()) return loaded.error();
  if (!*loaded) return ArchivedPart();
  auto aborted = decode_aborted((*loaded)->attachment);
  if (!aborted) {
    return Error(varve::Errc::unsupported_format,
                 (*loaded)->files->describe() + " was not uploaded by a broker of this version");
  }
  // The log is read-only, so the members that change it only return an error.
  const auto segment = std::const_pointer_cast<tier::LoadedSegment>(*loaded);
  return ArchivedPart{std::make_shared<PartitionLog>(std::shared_ptr<Log>(segment, &segment->log)),
                      *std::move(aborted),
                      segment->files->describe(),
                      [archive, info = segment->info] { archive.evict(info); },
                      std::nullopt,
                      segment->info.key};
}

Result<ObjectKeys> TieredPartition::keys_from(std::int64_t offset, std::size_t count_max) {
  VARVE_TRY_ASSIGN(const Listing listing, listing_for(as_offset(offset)));
  ObjectKeys found{{}, as_offset(offset)};
  for (const tier::ArchivedSegment& segment : listing.archive.segments()) {
    if (segment.offsets.end <= as_offset(offset) || segment.offsets.end > listing.trusted_end)
      continue;
    if (found.keys.size() == count_max) break;
    found.keys.push_back(segment.key);
    found.end = std::max(found.end, segment.offsets.end);
  }
  return found;
}

// If an object cannot be searched, the result is its first offset. The caller's read then reports
// the damage.
Result<std::int64_t> TieredPartition::find(Timestamp time, Log& local) {
  const Offset local_start = local.start_offset();
  VARVE_TRY_ASSIGN(const Listing listing, listing_for(std::max(local_start, Offset{1}) - 1));
  const auto found = listing.archive.find(time, &local);
  if (found) return as_number(*found);
  if (found.error() != varve::Errc::corrupt) return found.error();
  for (const tier::ArchivedSegment& segment : listing.archive.segments())
    if (segment.newest >= time && segment.offsets.begin < local_start)
      return as_number(segment.offsets.begin);
  return found.error();
}

Result<std::optional<Timestamp>> TieredPartition::max_timestamp() {
  VARVE_TRY_ASSIGN(const Listing listing, listing_for({}));
  std::optional<Timestamp> newest;
  for (const tier::ArchivedSegment& segment : listing.archive.segments())
    if (segment.offsets.end <= listing.trusted_end) newest = std::max(newest, segment.newest);
  return newest;
}

Result<std::int64_t> TieredPartition::end_offset(const Log& local) {
  VARVE_TRY_ASSIGN(const Listing listing,
                   listing_for(std::max(local.start_offset(), Offset{1}) - 1));
  return as_number(std::min(listing.archive.offsets().end, listing.trusted_end));
}

void TieredPartition::schedule() {
  if (context_.owns_store && !deleter_.empty() && !is_detached() && deletion_.claim()) {
    context_.upkeep.post_flush([self = shared_from_this()] {
      self->deletion_.finish([&] { return self->deleter_.run(); });
    });
  }
  if (!task_.claim()) return;
  context_.executor.post_flush([self = shared_from_this()] {
    bool more = false;
    self->task_.finish(
        [&] { return self->is_detached() ? Result<void>() : self->take_turn(more); });
    if (more) self->schedule();
  });
}

Result<void> TieredPartition::take_turn(bool& more) {
  const auto partition = partition_.lock();
  const PartitionView view = partition ? partition->replica_view() : PartitionView();
  if (!view.log || !view.archive) return {};
  const bool leads = view.status.ok();
  if (!leads || !context_.owns_store) {
    drop_own_listing();
    if (!leads) head_leader_.resign();
    if (!context_.owns_store)
      return leads ? head_leader_.hand_on(*partition, view) : Result<void>();
    return head_follower_.follow(*partition, view);
  }
  VARVE_TRY_ASSIGN(tier::Archive archive, led_archive(*partition, view));
  const auto outcome = head_leader_.upload(*partition, archive);
  if (outcome && *outcome == HeadLeader::Outcome::relist) {
    drop_listing();
    return {};
  }
  more = outcome && *outcome == HeadLeader::Outcome::more;
  if (!outcome && outcome.error() == varve::Errc::closed) return outcome.error();
  // Also after a failed upload, because a full store gets free space only by expiry.
  auto expired = expire(*partition, view, archive);
  if (outcome && expired) return uploader_.update_times(archive);
  return outcome ? expired : outcome.error();
}

Result<tier::Archive> TieredPartition::led_archive(Partition& partition,
                                                   const PartitionView& view) {
  if (const auto known = listed(); known && !known->local_start) {
    // The metric must notice when an operator has pruned them.
    if (Clock::now() < relist_at_ || known->archive.abandoned_bytes() == 0) return known->archive;
  }
  const std::uint64_t drops = listings_dropped_;
  VARVE_TRY_ASSIGN(const tier::Archive newest, uploader_.list());
  auto archive = head_leader_.take_over(partition, view, newest);
  if (!archive) {
    // It may have committed another history than that of the last listing.
    drop_own_listing();
    return archive;
  }
  if (!install({*archive}, drops, view)) return varve::Errc::closed;
  relist_at_ = Clock::now() + turns_between_listings * context_.broker.options.tier.interval;
  return archive;
}

// The metadata gets the new start now, and the archive in a later turn. It is restored together with the logs, so
// a replica can tell expired records from those that a restore has brought back.
Result<void> TieredPartition::expire(Partition& partition, const PartitionView& view,
                                     const tier::Archive& archive) {
  const Timestamp now = context_.broker.expiry_time();
  const Offset kept = archive.retention_start(uploader_.total(), now, &view.log->core());
  if (kept.value > detail::limit(Deletion::expiry, partition.holds()).offset) return {};
  const bool moves = kept > std::max(archive.offsets().begin, uploader_.deleted());
  if (moves && !view.replicated) VARVE_TRY(truncate_prefix(as_number(kept)));
  expired_ = as_number(kept);  // hidden even while there is no controller
  if (moves && view.replicated) overdue_.delete_below(partition, kept);
  return {};
}

void TieredPartition::add_metrics(TierMetrics& metrics) const {
  metrics.failing += is_failing() ? 1u : 0u;
  metrics.undeleted_objects += deleter_.refused();
  if (const auto listing = listed()) {
    metrics.archived_bytes += listing->archive.bytes();
    if (!listing->local_start) metrics.abandoned_bytes += listing->archive.abandoned_bytes();
  }
  const auto partition = partition_.lock();
  const auto log = partition ? partition->replica_view().log : nullptr;
  if (!log) return;
  const auto link = read_link(log->core());
  if (!link.has_value() || !*link) return;
  for (const SegmentInfo& segment : log->core().segments())
    if (segment.sealed && segment.offsets.end > (*link)->verified)
      metrics.pending_bytes += segment.bytes;
}

}  // namespace varve::inline v0::stream
