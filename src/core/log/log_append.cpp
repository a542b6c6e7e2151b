// Log::append: encodes records and passes them to the Appender, or to the Replicator.
#include <algorithm>
#include <chrono>
#include <utility>

#include "log/log_impl.hpp"
#include "varve/detail/append/conditions.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {
Result<Offset> first_offset_of(const Result<OffsetRange>& range) {
  if (!range) [[unlikely]]
    return range.error();
  return range->begin;
}

std::uint64_t measured_bytes(std::span<const Record> records) {
  std::uint64_t bytes = 0;
  for (const Record& record : records) bytes += measure(record).total;
  return bytes;
}

// The pauses between attempts that found no room. They are short at first, because other processes
// free room without a notification.
class RoomPauses {
 public:
  RoomPauses(Room& room, const Deadline& deadline) : room_(room), deadline_(deadline) {}

  // Returns false at the deadline. Does not sleep if `lacks_room` returns false.
  template <class Lacks>
  bool pause(const Lacks& lacks_room) {
    if (deadline_ && std::chrono::steady_clock::now() >= *deadline_) return false;
    Deadline next = deadline_;
    be_called_in(next, std::exchange(pause_, std::min(2 * pause_, Room::poll_interval)));
    const std::uint32_t key = room_.changed().prepare();
    if (lacks_room())
      room_.changed().wait(key, next);
    else
      room_.changed().cancel();
    return true;
  }

 private:
  Room& room_;
  Deadline deadline_;
  std::chrono::milliseconds pause_{1};
};
}  // namespace
}  // namespace detail

Result<OffsetRange> Log::Impl::try_append(std::span<const Record> records,
                                          const AppendOptions& options, bool held) {
  return encoder->with_measured(
      records, core->policies.compacts(), [&](const detail::MeasuredBatch& batch) {
        return replica ? replica->append(batch, options) : appender->append(batch, options, held);
      });
}

Result<OffsetRange> Log::Impl::append(std::span<const Record> records, const AppendOptions& options,
                                      bool held) {
  if (!appender || !here()) [[unlikely]]
    return check_writable().error();
  auto range = try_append(records, options, held);
  if (!range) [[unlikely]]
    range = settle_failed(std::move(range), records, options, held);
  help_record();
  return range;
}

Result<Offset> Log::append_record(const Record& record, AppendOptions options) {
  Impl& log = *impl_;
  if (options.ack == Ack::os && options.compression == nullptr && log.appender && !log.replica &&
      log.queued.load(std::memory_order_acquire) == 0 && log.here() &&
      !detail::is_conditional(options) && (record.key || !log.core->policies.compacts())) {
    Offset offset;
    const auto joined = log.appender->try_join(record, offset);
    if (!joined.has_value()) [[unlikely]]
      return detail::first_offset_of(log.settle_failed(joined.error(), {&record, 1}, options));
    if (*joined) return log.tell(offset + 1) - 1;
  }
  return detail::first_offset_of(append(std::span(&record, 1), options));
}

Result<OffsetRange> Log::append(std::span<const Record> records, AppendOptions options) {
  VARVE_TRY(impl_->await_queued());
  auto range = impl_->append(records, options);
  if (range) impl_->tell(range->end);
  return range;
}

Result<void> Log::Impl::await_room(std::span<const Record> records,
                                   const detail::Deadline& deadline) const {
  for (detail::RoomPauses pauses(core->room, deadline);;) {
    VARVE_TRY(appender->check_open());
    if (!refuses(records) || maintenance->trim_now() || !refuses(records)) return {};
    if (!pauses.pause([&] { return refuses(records); })) return core->room.refusal();
  }
}

Result<void> Log::Impl::await_room_to_queue(std::span<const Record> records,
                                            const detail::Deadline& deadline) const {
  detail::Room& room = core->room;
  const auto lacks_disk = [&] {
    if (!room.is_disk_full()) return false;
    if (replica) return true;
    // The disk may have refused a larger append than this one.
    const auto reserved = appender->reserve_append(detail::measured_bytes(records));
    return !reserved && reserved.error() == Errc::no_space;
  };
  watch_disk();
  for (detail::RoomPauses pauses(room, deadline);;) {
    VARVE_TRY(await_room(records, deadline));
    const bool no_space = lacks_disk();
    if (!no_space && !room.is_queue_full()) return {};
    if (pauses.pause([&] { return no_space ? room.is_disk_full() : room.is_queue_full(); }))
      continue;
    if (!no_space || replica) return {};  // the queue or the replicator refuses it, if need be
    return Error(Errc::no_space, "the disk is still full; free disk space or trim the log");
  }
}

// Tries an append again while the log or its disk is full, until AppendOptions::room_timeout is
// over. Reports a lasting error. A replica has waited for its log already, and its Errc::full may
// also be the replicator's.
Result<OffsetRange> Log::Impl::settle_failed(Result<OffsetRange> failed,
                                             std::span<const Record> records,
                                             const AppendOptions& options, bool held) {
  const detail::Deadline deadline = detail::deadline_after(options.room_timeout);
  detail::RoomPauses pauses(core->room, deadline);
  for (bool made_room = false; !failed; failed = try_append(records, options, held)) {
    if (failed.error() == Errc::full && !replica) {
      const auto room = await_room(records, deadline);
      if (room) continue;
      failed = room.error();
    } else if (failed.error() == Errc::no_space) {
      if (!std::exchange(made_room, true) && free_disk()) continue;
      if (pauses.pause([] { return true; })) {
        if (appender->check_open()) {
          maintenance->trim_now();
          editor->reclaimer.free_now();
        }
        continue;
      }
    }
    note_refused(failed.error(),
                 failed.error() == Errc::no_space ? detail::measured_bytes(records) : 0);
    break;
  }
  return report_failure(std::move(failed));
}

void Log::Impl::note_refused(const Error& error, std::uint64_t bytes) {
  core->counters.refused.fetch_add(1, std::memory_order_relaxed);
  const std::uint64_t end = core->marks.end.load(std::memory_order_relaxed);
  if (error == Errc::no_space) {
    // Whoever waits already must not have to wait for the space of a larger append.
    const std::uint64_t awaited = core->room.disk_wanted();
    core->room.note_no_space(end, awaited != 0 ? std::min(awaited, bytes) : bytes);
  }
  if (error == Errc::no_space && full_at.exchange(end) != end) core->tell_trouble(error);
  if (error == Errc::full) note_full();
}

void Log::Impl::note_full() {
  const std::uint64_t end = core->marks.end.load(std::memory_order_relaxed);
  if (full_at.exchange(end) != end)
    core->events.write(detail::events::log_full, Offset{core->marks.start.load()},
                       core->options.log_bytes_max);
}

}  // namespace varve::inline v0
