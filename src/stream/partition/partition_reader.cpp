#include "stream/partition/partition_reader.hpp"

#include <algorithm>
#include <functional>

#include <fmt/format.h>

#include "common/missing_offsets.hpp"
#include "stream/format/records.hpp"
#include "stream/format/resent_job.hpp"
#include "stream/format/stored_batch.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/kept_batches.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

// Copying a smaller batch costs less than two more entries in a gathered write.
constexpr std::size_t borrowed_bytes_min = 8u << 10;

Status out_of_range(const PartitionView& view, std::int64_t offset) {
  return {Errc::offset_out_of_range,
          common::missing_offsets(offset, view.start, view.high_watermark)};
}

std::int32_t epoch_of(const PartitionView& view, const BatchView& batch) {
  if (view.epochs) return view.epochs->epoch_at(as_number(batch.offsets.begin));
  if (!view.replicated) return view.leader_epoch;
  return static_cast<std::int32_t>(std::min<std::int64_t>(batch.epoch.value, view.leader_epoch));
}

// Makes room for the rest of a fetch at once, judging by the size of its first batch.
void reserve_fetch(const BatchView& first, const ReadLimits& limits, Buffer& out) {
  if (!first.encoded || out.capacity() != 0) return;
  const std::uint64_t offsets = static_cast<std::uint64_t>(limits.end) - first.offsets.begin.value;
  const std::uint64_t batches = offsets / first.offsets.size() + 1;
  const std::size_t size = first.encoded->bytes.size();
  const std::size_t most = limits.lender && size >= borrowed_bytes_min
                               ? std::min(limits.bytes_max, BatchLender::result_bytes_min + size)
                               : limits.bytes_max;
  out.reserve(batches > most / size ? most : batches * size);
}

Error report_damage(const PartitionView& view, DamagedRange range) {
  if (range.archived) range.end = std::min(range.end, view.log->start_offset());
  range.end = std::max(range.end, range.begin + 1);
  return view.damage ? view.damage->report(std::move(range))
                     : Error(varve::Errc::corrupt, range.cause);
}

// Reports the offsets in [begin, resume) if `error` is damage. Returns the error for the client.
Error read_failure(const PartitionView& view, const ArchivedPart* part, std::int64_t begin,
                   std::int64_t resume, const Error& error) {
  if (error != varve::Errc::corrupt) return error;
  // The log's own advice is wrong for an object, and unsafe for a replica.
  std::string cause = detail::description_of(error);
  if (part != nullptr) cause.insert(0, part->name + ": ");
  return report_damage(view, {begin, resume, part != nullptr, std::move(cause)});
}

// As PartitionLog::read(), from `part` or else from the log. Reports damage.
Result<void> read_part(const PartitionView& view, const ArchivedPart* part, std::int64_t begin,
                       std::int64_t end, const PartitionLog::Visitor& visit) {
  std::int64_t resume = begin;
  const auto track = [&](const BatchView& batch) {
    auto more = visit(batch);
    if (more.has_value()) begin = as_number(batch.offsets.end);
    return more;
  };
  auto read = (part != nullptr ? part->log : view.log)->read(begin, end, std::ref(track), &resume);
  if (read) return read;
  return read_failure(view, part, begin, resume, read.error());
}

// An object may go on beyond the log's start. After a restore, that part may be of another history.
std::int64_t end_of_part(const PartitionView& view, const ArchivedPart& part, std::int64_t end) {
  return std::min({end, part.log->end_offset(), view.log->start_offset()});
}

// As PartitionLog::read(), from the archive and then the log. Waits for downloads.
Result<void> read_whole(const PartitionView& view, std::int64_t begin, std::int64_t end,
                        const PartitionLog::Visitor& visit) {
  bool more = true;
  while (view.archive && begin < std::min(end, view.log->start_offset())) {
    VARVE_TRY_ASSIGN(ArchivedPart part, view.archive->open(begin));
    if (part.damage) return report_damage(view, *part.damage);
    const std::int64_t until = end_of_part(view, part, end);
    auto read = read_part(view, &part, begin, until, [&](const BatchView& batch) {
      return visit(batch).transform([&](bool wanted) { return more = wanted; });
    });
    if (!read && read.error() == varve::Errc::corrupt) part.evict();
    if (!read || !more || until == end) return read;
    begin = until;
  }
  return read_part(view, nullptr, begin, end, visit);
}

// Appends the batches of one source to `out`. Returns whether it stopped at the size limit.
Result<bool> append_batches(const PartitionView& view, const ArchivedPart* part,
                            std::int64_t& offset, const ReadLimits& limits, FetchedPartition& out) {
  const Log& log = (part != nullptr ? part->log : view.log)->core();
  auto own = std::optional(log.reader(as_offset(offset), {.until = as_offset(limits.end)}));
  Reader* reader = &*own;  // moves to the lender with the first borrowed batch
  for (std::size_t size = out.size_bytes(); offset < limits.end && size <= limits.bytes_max;) {
    const auto next = reader->next_batch(batch_codec_id);
    if (!next.has_value())
      return read_failure(view, part, offset, as_number(reader->next_offset()), next.error());
    if (!*next) break;
    const BatchView& batch = **next;
    const std::size_t stored = batch.encoded ? batch.encoded->bytes.size() : 0;
    const bool must = limits.at_least_one && size == 0;
    const auto fits = [&] { return size + stored <= limits.bytes_max + stored_prefix_bytes; };
    if (!must && !fits()) return true;
    const auto kafka = view_stored(batch);
    const bool is_resent = kafka && kafka->header.resent();
    const bool borrows =
        !is_resent && limits.lender && stored >= borrowed_bytes_min &&
        limits.other_bytes + size + stored >= BatchLender::result_bytes_min + stored_prefix_bytes;
    if (borrows && own) reader = &limits.lender->keep(*std::exchange(own, std::nullopt));
    if (borrows) reader->keep_batch();
    if (borrows && borrow_as_kafka(batch, epoch_of(view, batch), limits.lender, out)) {
      size += stored - stored_prefix_bytes;
      offset = as_number(batch.offsets.end);
      if (!fits()) return true;  // the next is probably as large, and would be verified in vain
      continue;
    }
    const std::size_t before = out.batches.size();
    reserve_fetch(batch, limits, out.batches);
    const std::int32_t epoch = epoch_of(view, batch);
    const auto added = is_resent ? append_resent_job(*kafka, limits.queue, epoch, out.batches)
                                 : append_as_kafka(batch, epoch, out.batches);
    if (!added) return read_failure(view, part, offset, offset, added.error());
    size += out.batches.size() - before;
    if (!must && size > limits.bytes_max) {
      out.batches.resize(before);
      return true;
    }
    offset = as_number(batch.offsets.end);
  }
  return out.size_bytes() > limits.bytes_max;
}

// read_batches() for one source. Errors are those of the source, and only if `out` is empty.
Result<ReadProgress> read_source(const PartitionView& view, const ArchivedPart* part,
                                 std::int64_t& offset, const ReadLimits& limits,
                                 FetchedPartition& out) {
  // After a restart, a follower's snapshot may be ahead of what its log knows to be committed.
  const bool all_visible = !view.replicated || part != nullptr ||
                           as_number(view.log->core().high_watermark()) >= limits.end;
  const auto read = append_batches(view, part, offset, limits, out);
  if (read.has_value()) {
    const bool full = *read;
    if (!all_visible) return ReadProgress{{}, full};
    if (!full && out.batches.empty()) {  // compaction has removed all records up to the end
      append_gap(offset = std::min(offset, limits.end - 1), limits.end, view.leader_epoch,
                 out.batches);
      offset = parse_batch_header(out.batches)->end_offset();
    }
    return ReadProgress{{}, full};
  }
  // A closed log is being reopened, or its partition is about to report why not.
  if (read.error() == varve::Errc::closed) return ReadProgress();
  if (!out.batches.empty()) return ReadProgress{{}, true};
  return read.error();
}

// A response takes its batches from one object or from the log, never from two of them.
ReadProgress read_archived(const PartitionView& view, std::int64_t& offset, ReadLimits limits,
                           FetchedPartition& out) {
  if (!out.batches.empty()) return {{}, true};
  if (offset >= view.log->start_offset()) return {out_of_range(view, offset)};
  auto part = view.archive->try_open(offset, limits.retry);
  if (!part && part.error() == varve::Errc::offset_out_of_range)
    return {out_of_range(view, offset)};
  if (!part) return {to_status(part.error())};
  if (part->damage) return {to_status(report_damage(view, *part->damage))};
  if (!part->log) return {};
  limits.end = end_of_part(view, *part, limits.end);
  limits.lender = nullptr;  // the cache counts an object only while `part` lives
  const std::int64_t begin = offset;
  const auto progress = read_source(view, &*part, offset, limits, out);
  if (out.batches.empty()) return progress ? *progress : ReadProgress{to_status(progress.error())};
  std::erase_if(part->aborted, [&](const AbortedTransaction& one) {
    return one.marker_offset < begin || one.first_offset >= offset;
  });
  return {{}, true, std::move(part->aborted)};
}

// Calls `visit` with each record in [begin, end) until it returns false. Markers are skipped.
template <class Visit>
Result<void> visit_records(const PartitionView& view, std::int64_t begin, std::int64_t end,
                           Visit visit) {
  if (begin >= end) return {};
  return read_whole(view, begin, end, [&](const BatchView& batch) -> Result<bool> {
    FetchedPartition one;
    VARVE_TRY(append_as_kafka(batch, view.leader_epoch, one.batches));
    FetchedRecords records(std::move(one), begin);
    for (;;) {
      VARVE_TRY_ASSIGN(const auto record, records.next());
      if (!record) return true;
      if (record->offset.value >= static_cast<std::uint64_t>(end) || !visit(*record)) return false;
    }
  });
}

OffsetResult offset_of(const PartitionView& view, const RecordView& record) {
  return {
      {}, as_number(record.offset), record.timestamp.time_since_epoch().count(), view.leader_epoch};
}

// At or before the first record with that time. If damage is in the way, it is before that.
Result<std::int64_t> search_start(const PartitionView& view, Timestamp time) {
  Log& log = view.log->core();
  auto found = view.archive ? view.archive->find(time, log) : log.find(time).transform(as_number);
  if (found || found.error() != varve::Errc::corrupt) return found;
  for (const SegmentInfo& segment : log.segments()) {
    if (segment.newest >= time) return std::max(as_number(segment.offsets.begin), view.local_start);
  }
  return found;
}

Result<OffsetResult> find_by_time(const PartitionView& view, Timestamp time, std::int64_t end) {
  OffsetResult found;
  VARVE_TRY_ASSIGN(const std::int64_t begin, search_start(view, time));
  VARVE_TRY(visit_records(view, std::max(begin, view.start), end, [&](const RecordView& record) {
    if (record.timestamp >= time) found = offset_of(view, record);
    return found.offset < 0;
  }));
  return found;
}

Result<OffsetResult> find_newest(const PartitionView& view, std::int64_t end) {
  std::optional<Timestamp> newest;
  for (const SegmentInfo& one : view.log->core().segments()) newest = std::max(newest, one.newest);
  if (view.archive) {
    VARVE_TRY_ASSIGN(const auto archived, view.archive->max_timestamp());
    newest = std::max(newest, archived);
  }
  if (!newest) return OffsetResult();
  VARVE_TRY_ASSIGN(OffsetResult found, find_by_time(view, *newest, end));
  if (found.offset >= 0) return found;
  // That time belongs to a marker, or to a record that is deleted or not visible.
  VARVE_TRY(visit_records(view, view.start, end, [&](const RecordView& record) {
    const OffsetResult one = offset_of(view, record);
    if (found.offset < 0 || one.timestamp > found.timestamp) found = one;
    return true;
  }));
  return found;
}

OffsetResult find_latest_tiered(const PartitionView& view) {
  if (!view.archive) return {};
  const auto end = view.archive->end_offset(view.log->core());
  if (!end) return {to_status(end.error())};
  return *end > view.start ? OffsetResult{{}, *end - 1, -1, view.leader_epoch} : OffsetResult();
}

}  // namespace

BatchLender::~BatchLender() {
  if (readers_.empty()) return;
  (void)detail::guarded([&] {
    executor_.post(
        [all = std::make_shared<std::vector<Reader>>(std::move(readers_))] { all->clear(); });
  });
}

bool BatchLender::is_current() const noexcept {
  return std::ranges::all_of(readers_, detail::are_kept_batches_current);
}

Status PartitionView::check(std::int32_t client_epoch) const {
  if (!status.ok() || client_epoch < 0 || client_epoch == leader_epoch) return status;
  return {client_epoch < leader_epoch ? Errc::fenced_leader_epoch : Errc::unknown_leader_epoch,
          fmt::format("the leader epoch is {}", leader_epoch)};
}

ReadProgress read_batches(const PartitionView& view, std::int64_t& offset, const ReadLimits& limits,
                          FetchedPartition& out) {
  if (offset < view.start || offset > view.end)
    return {out.batches.empty() ? out_of_range(view, offset) : Status()};
  if (offset >= limits.end) return {};
  const bool unlimited = limits.at_least_one && out.batches.empty();
  if (!unlimited && out.size_bytes() + BatchHeader::bytes > limits.bytes_max) return {{}, true};
  if (view.archive && offset < view.local_start) return read_archived(view, offset, limits, out);
  const auto progress = read_source(view, nullptr, offset, limits, out);
  if (progress) return *progress;
  if (progress.error() != varve::Errc::offset_out_of_range) return {to_status(progress.error())};
  // Local retention may have just passed.
  return view.archive ? read_archived(view, offset, limits, out)
                      : ReadProgress{out_of_range(view, offset)};
}

bool is_readable(PartitionView view, std::int64_t begin, std::int64_t end) {
  view.damage = nullptr;
  return read_whole(view, begin, end,
                    [](const BatchView& batch) -> Result<bool> {
                      return !batch.encoded || view_stored(batch) ? Result<bool>(true)
                                                                  : varve::Errc::corrupt;
                    })
      .has_value();
}

bool searches_archive(const PartitionView& view, const ListOffset& request) {
  return view.archive &&
         (request.timestamp >= 0 || request.timestamp == ListOffset::max_timestamp ||
          request.timestamp == ListOffset::latest_tiered);
}

OffsetResult find_offset(const PartitionView& view, const ListOffset& request) {
  if (Status status = view.check(request.leader_epoch); !status.ok()) return {std::move(status)};
  const std::int64_t end = view.visible_end(request.isolation);
  const std::int64_t time = request.timestamp;
  if (time == ListOffset::latest) return {{}, end, -1, view.leader_epoch};
  if (time == ListOffset::earliest) return {{}, view.start, -1, view.leader_epoch};
  if (time == ListOffset::earliest_local) return {{}, view.local_start, -1, view.leader_epoch};
  if (time == ListOffset::latest_tiered) return find_latest_tiered(view);
  if (!view.log || time < ListOffset::max_timestamp) return {};
  auto found = time == ListOffset::max_timestamp ? find_newest(view, end)
                                                 : find_by_time(view, Timestamp(Millis(time)), end);
  return found ? *std::move(found) : OffsetResult{to_status(found.error())};
}

// Epochs never decrease along the log, so this is a binary search. An epoch that ended in the
// archive is reported to end where the local log begins, which no client takes for a truncation.
OffsetResult find_epoch_end(const PartitionView& view, std::int32_t epoch) {
  // Followers serve committed records for which the leader still awaits the write quorum.
  if (epoch == view.leader_epoch && view.replicated)
    return {
        {}, std::max(view.high_watermark, as_number(view.log->core().high_watermark())), -1, epoch};
  if (epoch == view.leader_epoch) return {{}, view.high_watermark, -1, epoch};
  if (epoch < 0 || epoch > view.leader_epoch || !view.log) return {};
  if (view.epochs) {
    const auto [last, end] = view.epochs->end_of(epoch);
    return {{}, end, -1, last};
  }
  OffsetResult found{{}, view.local_start, -1, epoch};
  for (std::int64_t limit = view.high_watermark; found.offset < limit;) {
    const std::int64_t middle = found.offset + (limit - found.offset) / 2;
    std::int64_t next_limit = middle;
    const auto read =
        read_part(view, nullptr, middle, limit, [&](const BatchView& batch) -> Result<bool> {
          if (epoch_of(view, batch) > epoch) return false;
          found.offset = as_number(batch.offsets.end);
          found.leader_epoch = epoch_of(view, batch);
          next_limit = limit;
          return false;
        });
    if (!read) return {to_status(read.error())};
    limit = next_limit;
  }
  // Compaction may have removed the last records of the epoch, which a client may have read.
  std::int64_t next = view.high_watermark;
  const auto read =
      read_part(view, nullptr, found.offset, next, [&](const BatchView& batch) -> Result<bool> {
        next = as_number(batch.offsets.begin);
        return false;
      });
  if (!read) return {to_status(read.error())};
  found.offset = std::max(found.offset, next);
  return found;
}

}  // namespace varve::inline v0::stream
