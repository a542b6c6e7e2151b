// Log::append: encodes records and passes them to the Appender, or to the Replicator.
#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

#include "log/log_impl.hpp"
#include "varve/detail/append/conditions.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/thread_buffer.hpp"
#include "varve/detail/policy/clock_skew.hpp"

namespace varve::inline v0 {

using namespace detail;

namespace {
Result<Offset> first_offset_of(const Result<OffsetRange>& range) {
  if (!range) [[unlikely]]
    return range.error();
  return range->begin;
}

Result<OffsetRange> await_append_if(Replicator& replicator, const ReplicaEntry& entry,
                                    const AppendOptions& options) {
  std::mutex mutex;
  std::condition_variable finished;
  std::optional<Result<OffsetRange>> result;
  replicator.append_if(entry, options, [&](const Result<OffsetRange>& range) {
    const std::lock_guard lock(mutex);
    if (!guarded([&] { result = range; })) result = Error(range.error().code());
    finished.notify_one();
  });
  std::unique_lock lock(mutex);
  finished.wait(lock, [&] { return result.has_value(); });
  return *std::move(result);
}
}  // namespace

Result<OffsetRange> Log::Impl::try_append(std::span<const Record> records,
                                          const AppendOptions& options) {
  return encoder->with_measured(
      records, core->policies.compacts(), [&](const MeasuredBatch& batch) {
        return replica ? replicate(batch, options) : appender->append(batch, options);
      });
}

Result<OffsetRange> Log::Impl::append(std::span<const Record> records,
                                      const AppendOptions& options) {
  if (!appender || !here()) [[unlikely]]
    return check_writable().error();
  auto range = try_append(records, options);
  if (!range) [[unlikely]]
    range = settle_failed(std::move(range), records, options);
  help_record();
  return range;
}

Result<ReplicaEntry> Log::Impl::encode_entry(BatchPacker& packer, const MeasuredBatch& batch,
                                             const AppendOptions& options) {
  VARVE_TRY(appender->check_open());  // the replicator may have another log by now
  // Another leader's clock, or this one's before it was set back, may have been ahead.
  const std::int64_t time_ms = default_timestamp(
      appender->end().append_time_ms, now_ms(core->options.environment.get(), Precision::exact));
  return encoder->encode_entry(packer, batch, encoder->compression_of(options), time_ms);
}

// The Replicator stores the entry through ReplicaWriter, on this replica as on the others.
Result<OffsetRange> Log::Impl::replicate(const MeasuredBatch& batch, const AppendOptions& options) {
  if (core->room.is_log_full()) VARVE_TRY(await_room(deadline_after(options.room_timeout)));
  const auto called = std::chrono::steady_clock::now();
  ThreadBuffer<BatchPacker> packer;
  VARVE_TRY_ASSIGN(const ReplicaEntry entry, encode_entry(*packer, batch, options));
  Replicator& replicator = *core->options.replicator;
  auto range = is_conditional(options)
                   ? await_append_if(replicator, entry, options)
                   : replicator.append(entry, options.ack.value_or(Ack::quorum));
  if (range && options.ack != Ack::os)
    core->counters.durable_append_time.add(std::chrono::steady_clock::now() - called);
  return range;
}

// Like replicate(), but waits neither for room nor for the result.
Result<void> Log::Impl::propose(std::span<const Record> records, const AppendOptions& options,
                                SubmitHandler done) {
  if (core->room.is_log_full()) {
    note_full();
    return core->room.refusal();
  }
  VARVE_TRY(encoder->with_measured(
      records, /*needs_keys=*/false, [&](const MeasuredBatch& batch) -> Result<OffsetRange> {
        ThreadBuffer<BatchPacker> packer;
        VARVE_TRY_ASSIGN(const ReplicaEntry entry, encode_entry(*packer, batch, options));
        Replicator& replicator = *core->options.replicator;
        if (is_conditional(options))
          replicator.append_if(entry, options, done);
        else
          replicator.append_async(entry, options.ack.value_or(Ack::quorum), std::move(done));
        return OffsetRange{};
      }));
  return {};
}

Result<Offset> Log::append(const Record& record, AppendOptions options) {
  Impl& log = *impl_;
  if (options.ack == Ack::os && options.compression == nullptr && log.appender && !log.replica &&
      !log.callbacks->queue().has_unfinished() && log.here() && !is_conditional(options) &&
      (record.key || !log.core->policies.compacts())) {
    Offset offset;
    const auto joined = log.appender->try_join(record, offset);
    if (!joined.has_value()) [[unlikely]]
      return first_offset_of(log.settle_failed(joined.error(), {&record, 1}, options));
    if (*joined) return offset;
  }
  return first_offset_of(append(std::span(&record, 1), options));
}

Result<OffsetRange> Log::append(std::span<const Record> records, AppendOptions options) {
  VARVE_TRY(impl_->await_queued());
  return impl_->append(records, options);
}

Result<void> Log::Impl::await_room(const Deadline& deadline) const {
  Room& room = core->room;
  for (std::chrono::milliseconds pause{1};; pause = std::min(2 * pause, Room::poll_interval)) {
    VARVE_TRY(appender->check_open());
    if (room.is_log_full()) chores->trim_now();
    if (!room.is_log_full()) return {};
    if (deadline && std::chrono::steady_clock::now() >= *deadline) return room.refusal();
    Deadline next = deadline;
    be_called_in(next, pause);
    const std::uint32_t key = room.changed().prepare();
    if (room.is_log_full())
      room.changed().wait(key, next);
    else
      room.changed().cancel();
  }
}

// Retries an append when a full log has room again, and once if the disk was full and deleting files
// made room. Reports a lasting error. A replica has waited already, and its Errc::full may also be
// the replicator's.
Result<OffsetRange> Log::Impl::settle_failed(Result<OffsetRange> failed,
                                             std::span<const Record> records,
                                             const AppendOptions& options) {
  const Deadline deadline = deadline_after(options.room_timeout);
  while (!replica && !failed && failed.error() == Errc::full) {
    const auto room = await_room(deadline);
    failed = room ? try_append(records, options) : room.error();
    if (!room) break;
  }
  if (!failed && failed.error() == Errc::no_space && chores->make_room())
    failed = try_append(records, options);
  if (!failed) note_refused(failed.error());
  return report_failure(std::move(failed));
}

void Log::Impl::note_refused(const Error& error) {
  core->counters.refused.fetch_add(1, std::memory_order_relaxed);
  const std::uint64_t end = core->marks.end.load(std::memory_order_relaxed);
  if (error == Errc::no_space && full_at.exchange(end) != end) core->tell_trouble(error);
  if (error == Errc::full) note_full();
}

void Log::Impl::note_full() {
  const std::uint64_t end = core->marks.end.load(std::memory_order_relaxed);
  if (full_at.exchange(end) != end)
    core->events.write(events::log_full, Offset{core->marks.start.load()},
                       core->options.log_bytes_max);
}

}  // namespace varve::inline v0
