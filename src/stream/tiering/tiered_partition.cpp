#include "stream/tiering/tiered_partition.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/format/wire.hpp"
#include "stream/partition/partition.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t segments_per_turn = 4;  // so that a backlog does not starve other partitions
constexpr std::size_t waiting_fetches_max = 1024;

Offset as_offset(std::int64_t offset) { return {static_cast<std::uint64_t>(offset)}; }
std::int64_t as_number(Offset offset) { return static_cast<std::int64_t>(offset.value); }

std::string encode_aborted(const std::vector<AbortedTransaction>& aborted) {
  WireWriter out = WireWriter::versioned();
  out.count(aborted.size());
  for (const AbortedTransaction& one : aborted)
    out.i64(one.producer_id).i64(one.first_offset).i64(one.marker_offset);
  return out.take();
}

std::optional<std::vector<AbortedTransaction>> decode_aborted(std::string_view attachment) {
  WireReader in = WireReader::versioned(attachment);
  std::vector<AbortedTransaction> aborted(in.count());
  for (AbortedTransaction& one : aborted) one = {in.i64(), in.i64(), in.i64()};
  return in.done() ? std::optional(std::move(aborted)) : std::nullopt;
}

}  // namespace

TieredPartition::TieredPartition(TierContext& context, std::shared_ptr<tier::Cache> cache,
                                 std::weak_ptr<Partition> partition, std::string folder)
    : partition_(std::move(partition)),
      context_(context),
      folder_(std::move(folder)),
      task_(context, folder_),
      cache_(std::move(cache)) {}

Result<void> TieredPartition::configure(PartitionLog& log, const Retention& total) {
  Log& local = *log.local();
  VARVE_TRY_ASSIGN(auto pin, local.find_pin(tier::default_pin_name));
  while (!pin) {
    const Offset first = local.start_offset();
    const auto created = local.pin(tier::default_pin_name, first);
    if (created) pin = *created;
    if (!created && local.start_offset() == first) return created.error();
  }
  VARVE_TRY(load_start(log));
  archived_end_ = pin->offset.value;
  const std::lock_guard lock(mutex_);
  total_ = total;
  return {};
}

Result<void> TieredPartition::load_start(const PartitionLog& log) {
  const auto stored = context_.metadata->get(archive_start_key(folder_));
  if (!stored) return truncate_prefix(log.start_offset());
  if (start_ >= 0) return {};
  WireReader in = WireReader::versioned(*stored);
  start_ = in.i64();
  return in.done() ? Result<void>() : context_.metadata->undecodable();
}

Result<void> TieredPartition::truncate_prefix(std::int64_t offset) {
  const std::lock_guard lock(start_mutex_);
  if (offset <= start_) return {};
  std::string value = WireWriter::versioned().i64(offset).take();
  VARVE_TRY(context_.metadata->write({{archive_start_key(folder_), std::move(value)}}));
  start_ = offset;
  return {};
}

void TieredPartition::detach() {
  stop_.request_stop();
  std::optional<tier::Archive> archive;  // both are released without the lock
  std::shared_ptr<tier::Cache> cache;
  const std::lock_guard lock(mutex_);
  archive.swap(archive_);
  cache.swap(cache_);
}

std::optional<tier::Archive> TieredPartition::listed() const {
  const std::lock_guard lock(mutex_);
  return archive_;
}

Result<tier::Archive> TieredPartition::list() {
  const std::lock_guard one_listing(listing_mutex_);
  for (;;) {
    tier::ArchiveOptions options{.prefix = archive_prefix(folder_), .stop = stop_.get_token()};
    std::unique_lock lock(mutex_);
    if (archive_) return *archive_;
    options.cache = cache_;
    const std::uint64_t dropped = listings_dropped_;
    lock.unlock();
    if (!options.cache) return varve::Errc::closed;
    options.codecs = compress::all_codecs();
    options.codecs.push_back(batch_codec());
    VARVE_TRY_ASSIGN(tier::Archive archive,
                     tier::Archive::open(context_.store, std::move(options)));
    on_listed(archive);
    const std::lock_guard storing(mutex_);
    if (dropped != listings_dropped_) continue;
    if (cache_) archive_ = archive;
    return archive;
  }
}

void TieredPartition::drop_listing() {
  std::optional<tier::Archive> archive;  // released without the lock
  const std::lock_guard lock(mutex_);
  archive.swap(archive_);
  ++listings_dropped_;
}

void TieredPartition::list_for_fetches() {
  const auto archive = list();
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (!archive) listing_error_ = archive.error();
  listing_for_fetches_ = false;
  for (Task& ready : std::exchange(waiting_fetches_, {})) after.add(std::move(ready));
}

Result<ArchivedPart> TieredPartition::try_open(std::int64_t offset, Task ready) {
  std::unique_lock lock(mutex_);
  if (!cache_) return ArchivedPart();  // the partition is about to report that it is closed
  if (const std::optional<tier::Archive> archive = archive_) {
    lock.unlock();
    return to_part(*archive, offset, archive->try_load(as_offset(offset), std::move(ready)));
  }
  if (listing_error_) return *std::exchange(listing_error_, std::nullopt);
  if (waiting_fetches_.size() < waiting_fetches_max) waiting_fetches_.push_back(std::move(ready));
  if (std::exchange(listing_for_fetches_, true)) return ArchivedPart();
  lock.unlock();
  post([self = shared_from_this()] { self->list_for_fetches(); });
  return ArchivedPart();
}

Result<ArchivedPart> TieredPartition::open(std::int64_t offset) {
  VARVE_TRY_ASSIGN(const tier::Archive archive, list());
  return to_part(archive, offset, archive.load(as_offset(offset)));
}

Result<ArchivedPart> TieredPartition::to_part(
    const tier::Archive& archive, std::int64_t offset,
    Result<std::shared_ptr<const tier::LoadedSegment>> loaded) const {
  if (!loaded && offset < start_) return varve::Errc::offset_out_of_range;  // it has just expired
  // A consumer would take "out of range" for retention, and silently skip the lost records.
  if (!loaded && loaded.error() == varve::Errc::offset_out_of_range) {
    const OffsetRange held = archive.offsets();
    return Error(varve::Errc::corrupt,
                 fmt::format("offset {} of {} is missing: {} holds only [{}, {})", offset, folder_,
                             context_.store->describe(), held.begin.value, held.end.value));
  }
  if (!loaded) return loaded.error();
  if (!*loaded) return ArchivedPart();
  auto aborted = decode_aborted((*loaded)->attachment);
  if (!aborted) {
    return Error(varve::Errc::unsupported_format,
                 (*loaded)->files->describe() + " was not uploaded by a broker of this version");
  }
  // The log is read-only, so the members that change it only return an error.
  const auto segment = std::const_pointer_cast<tier::LoadedSegment>(*loaded);
  return ArchivedPart{wrap_log({segment, &segment->log}), *std::move(aborted)};
}

Result<std::int64_t> TieredPartition::find(Timestamp time, PartitionLog& local) {
  VARVE_TRY_ASSIGN(const tier::Archive archive, list());
  return archive.find(time, local.local()).transform(as_number);
}

Result<std::optional<Timestamp>> TieredPartition::max_timestamp() {
  VARVE_TRY_ASSIGN(const tier::Archive archive, list());
  std::optional<Timestamp> newest;
  for (const tier::ArchivedSegment& segment : archive.segments())
    newest = std::max(newest, segment.newest);
  return newest;
}

void TieredPartition::schedule() {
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
  const PartitionView view = partition ? partition->view() : PartitionView();
  if (!view.log || !view.archive) return {};
  Log& log = *view.log->local();
  VARVE_TRY_ASSIGN(tier::Archive archive, list());
  const std::int64_t start = start_;
  VARVE_TRY(archive.truncate_prefix(as_offset(start)));

  // Below the last stable offset, the outcome of every transaction is known.
  tier::PushOptions options{.until = as_offset(view.stable)};
  const Offset end = archive.offsets().end;
  std::size_t due = 0;
  for (const SegmentInfo& segment : log.segments()) {
    if (segment.sealed && segment.offsets.end > end && ++due == segments_per_turn)
      options.until = std::min(*options.until, segment.offsets.end);
  }
  // Taken now, because a replica that stops leading during the upload may rebuild its state.
  std::vector<AbortedTransaction> aborted;
  if (due != 0) aborted = partition->aborted(as_number(end), as_number(*options.until));
  if (due == 0) options.until = end;
  const PartitionView after = partition->view();
  if (after.log != view.log || after.leader_epoch != view.leader_epoch) return {};
  options.attach = [&](OffsetRange offsets) {
    std::vector<AbortedTransaction> overlapping = aborted;
    std::erase_if(overlapping, [&](const AbortedTransaction& one) {
      return one.marker_offset < as_number(offsets.begin) ||
             one.first_offset >= as_number(offsets.end);
    });
    return encode_aborted(overlapping);
  };
  // If objects were lost, the disk must not fill because of it. Reads of the gap fail.
  options.allow_gap = true;
  options.progress = [&, counted = archive.bytes()](std::uint64_t, std::uint64_t) mutable {
    const std::uint64_t now = archive.bytes();
    ++context_.uploads;
    context_.uploaded_bytes += now - std::exchange(counted, now);
  };
  const auto report = archive.push(log, options);
  archived_end_ = archive.offsets().end.value;
  if (!report && start_ != start) return {};  // DeleteRecords came
  if (!report) {
    // A full store gets room only by expiry. The pin shows that the archive is this log's.
    const auto pin = log.find_pin(tier::default_pin_name);
    if (pin.has_value() && *pin && (*pin)->offset == archive.offsets().end)
      (void)expire(archive, log);
    return report.error();
  }
  if (report->segments != 0 && report->offsets.begin > end && start_ == start) {
    context_.broker.log(LogLevel::error, "tier_records_missing",
                        {{"folder", folder_},
                         {"begin", as_number(end)},
                         {"end", as_number(report->offsets.begin)}});
  }
  more = report->segments == segments_per_turn;
  return expire(archive, log);
}

Result<void> TieredPartition::expire(tier::Archive& archive, const Log& log) {
  std::unique_lock lock(mutex_);
  const Retention total = total_;
  lock.unlock();
  const Timestamp now = context_.broker.options.environment->now();
  const Offset kept = archive.retention_start(total, now, &log);
  if (kept == archive.offsets().begin) return {};
  VARVE_TRY(truncate_prefix(as_number(kept)));
  return archive.truncate_prefix(as_offset(start_));
}

void TieredPartition::add_metrics(TierMetrics& metrics) const {
  metrics.failing += task_.is_failing() ? 1u : 0u;
  if (const auto archive = listed()) metrics.archived_bytes += archive->bytes();
  const auto partition = partition_.lock();
  const auto log = partition ? partition->replica_view().log : nullptr;
  if (!log) return;
  for (const SegmentInfo& segment : log->local()->segments())
    if (segment.sealed && segment.offsets.end.value > archived_end_)
      metrics.pending_bytes += segment.bytes;
}

}  // namespace varve::inline v0::stream
