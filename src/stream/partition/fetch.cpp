#include "stream/partition/fetch.hpp"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "stream/base/outcomes.hpp"
#include "stream/base/shared_loop.hpp"
#include "stream/format/aborted_list.hpp"
#include "stream/partition/read_ahead.hpp"
#include "stream/partition/replica_selector.hpp"

namespace varve::inline v0::stream {
namespace {

// A fetch that waits no longer than this still gets the records that were appended before it.
constexpr Millis short_fetch_wait{100};
// A fetch that has read this much probably has a backlog, which is worth a second worker.
constexpr std::size_t backlog_bytes_min = 256u << 10;

// Reads in passes, one at a time. Each pass continues where the previous one stopped, and skips the
// partitions that have not changed.
class Fetch final : public std::enable_shared_from_this<Fetch> {
 public:
  Fetch(Context& context, FetchRequest request, FetchFeed feed, Done<FetchResult> done)
      : context_(context),
        request_(std::move(request)),
        feed_(std::move(feed)),
        done_(std::move(done)),
        deadline_(Clock::now() + std::min<Millis>(request_.wait, std::chrono::hours(24))) {
    // A borrowed batch must complete the fetch, or it would be held while the fetch waits.
    if (request_.may_borrow && size_from(request_.bytes_min) <= BatchLender::result_bytes_min)
      limits_.lender = std::make_shared<BatchLender>(context.executor);
  }

  void add(FetchSource source) {
    Cursor& cursor = cursors_.emplace_back(*this, std::move(source));
    if (timer_ && cursor.partition) cursor.partition->watch({shared_from_this(), &cursor});
  }

  Cancel start() {
    if (feed_)
      for (FetchSource& source : feed_(nullptr)) add(std::move(source));
    std::vector<Partition*> unsettled;
    for (const Cursor& cursor : cursors_) {
      if (cursor.partition &&
          cursor.partition->is_unsettled(cursor.offset, request_.wait <= short_fetch_wait))
        unsettled.push_back(cursor.partition.get());
    }
    if (unsettled.empty()) {
      wake();
    } else {
      const Gather<Status> settled(unsettled.size(),
                                   [self = shared_from_this()](const auto&) { self->wake(); });
      for (std::size_t i = 0; i < unsettled.size(); ++i) unsettled[i]->settle(settled.slot(i));
    }
    return callback(&Fetch::cancel);
  }

 private:
  struct Cursor final : Watcher, FetchSource {
    Cursor(Fetch& owner, FetchSource source) : FetchSource(std::move(source)), fetch(owner) {}
    void wake() override {
      if (!changed.exchange(true)) fetch.schedule();
    }

    Fetch& fetch;
    std::int64_t offset = wanted.offset;  // where the partition continues
    std::atomic<bool> changed{true};
    bool follows = false;  // the last view was that of a follower
    bool has_backlog = false;
    FetchedPartition result{};
    std::uint64_t aborted_revision = 0;                         // before its first batch was read
    std::optional<std::vector<AbortedTransaction>> archived{};  // if it was read from there
  };

  void cancel() {
    cancelled_ = true;
    wake();
  }

  // Has all partitions read again.
  void wake() {
    all_changed_ = true;
    schedule();
  }

  void schedule() {
    {
      const std::lock_guard lock(mutex_);
      woken_ = true;
      if (std::exchange(running_, true)) return;
    }
    context_.executor.post([self = shared_from_this()] { self->run(); });
  }

  // `running_` stays set when the fetch has finished.
  void run() {
    for (;;) {
      {
        const std::lock_guard lock(mutex_);
        running_ = std::exchange(woken_, false);
        if (!running_) return;
      }
      bool complete = true;
      if (!detail::guarded([&] { complete = pass(); })) fail_all();
      if (complete || cancelled_ || context_.closed || Clock::now() >= deadline_) return finish();
      if (!timer_) begin_waiting();
    }
  }

  // Returns whether there is no reason to wait.
  bool pass() {
    if (feed_)
      for (FetchSource& source : feed_(callback(&Fetch::schedule))) add(std::move(source));
    results_.reserve(cursors_.size());
    std::atomic<bool> complete = cursors_.empty() && !feed_;
    const bool all = all_changed_.exchange(false);
    const auto is_due = [all](Cursor& cursor) {
      return (cursor.changed && cursor.changed.exchange(false)) || all;
    };
    for (std::size_t next = 0; next < cursors_.size();) {
      const std::size_t count = count_independent(next);
      if (count < 2) {
        Cursor& cursor = cursors_[next++];
        if (is_due(cursor) && visit(cursor, limits_)) complete = true;
        continue;
      }
      const bool good = run_shared_loop(context_.executor, count, [&](std::size_t i) {
        if (!is_due(cursors_[next + i])) return;
        ReadLimits limits;
        if (limits_.lender) limits.lender = std::make_shared<BatchLender>(context_.executor);
        if (visit(cursors_[next + i], limits)) complete = true;
      });
      if (!good) return fail_all(), true;
      next += count;
    }
    return complete || total_ >= size_from(request_.bytes_min);
  }

  // How many partitions from `first` on may be read in any order, because all their limits fit.
  std::size_t count_independent(std::size_t first) const {
    std::size_t size = total_;
    if (size < backlog_bytes_min || request_.selector) return 0;  // a selector is for one thread
    std::size_t last = first;
    for (; last < cursors_.size(); ++last) {
      size += size_from(cursors_[last].wanted.bytes_max);
      if (size > total_max()) break;
    }
    return last - first;
  }

  std::size_t total_max() const {
    return std::min<std::size_t>(size_from(request_.bytes_max), context_.options.fetch_bytes_max);
  }

  void fail_all() {
    for (Cursor& cursor : cursors_) cursor.result = {{Errc::storage_error}};
  }

  // As pass(), for one partition.
  bool visit(Cursor& cursor, ReadLimits& limits) {
    FetchedPartition& result = cursor.result;
    const PartitionView view = view_of(cursor);
    ReadProgress progress{view.check(cursor.wanted.leader_epoch)};
    if (progress.status.ok()) {
      result.high_watermark = view.high_watermark;
      result.last_stable_offset = view.stable;
      result.log_start_offset = view.start;
      if (request_.selector && !cursor.follows && result.batches.empty())
        result.preferred_replica = request_.selector->follower_for(cursor.wanted, view);
      if (result.preferred_replica >= 0) return true;
      if (!is_about_to_reach(cursor, view)) progress = read(cursor, view, limits);
    }
    if (progress.status.ok()) return progress.full;
    if (result.batches.empty()) refuse(cursor, std::move(progress.status));
    return true;
  }

  // Another replica may have served records that this one has yet to apply.
  static bool is_about_to_reach(const Cursor& cursor, const PartitionView& view) {
    if (!view.replicated || cursor.offset <= view.end) return false;
    return cursor.offset <=
           (cursor.follows ? view.log->end_offset() : as_number(view.log->core().high_watermark()));
  }

  ReadProgress read(Cursor& cursor, const PartitionView& view, ReadLimits& limits) {
    const std::size_t before = cursor.result.size_bytes();
    if (before == 0) cursor.aborted_revision = view.aborted_revision;
    limits.end = view.visible_end(request_.isolation);
    limits.bytes_max = std::min(size_from(cursor.wanted.bytes_max),
                                before + total_max() - std::min(total_max(), total_.load()));
    limits.at_least_one = total_ == 0;
    limits.other_bytes = total_ - before;
    limits.queue = request_.queue;
    if (view.archive && !limits.retry) limits.retry = callback(&Fetch::wake);
    ReadProgress progress = context_.read_ahead->read(view, cursor.offset, limits, cursor.result);
    cursor.has_backlog = progress.full && !cursor.result.borrowed.empty();
    if (progress.aborted) cursor.archived.swap(progress.aborted);
    total_ += cursor.result.size_bytes() - before;
    return progress;
  }

  // Only the leader can tell that an offset is out of range or unreadable.
  void refuse(Cursor& cursor, Status status) const {
    if (cursor.follows && status.code != Errc::fenced_leader_epoch)
      status = {Errc::not_leader_or_follower, std::move(status.message)};
    if (request_.selector &&
        (status.code == Errc::not_leader_or_follower || status.code == Errc::storage_error))
      cursor.result.preferred_replica = request_.selector->leader_for(cursor.wanted.from);
    if (cursor.result.preferred_replica < 0) cursor.result.status = std::move(status);
  }

  PartitionView view_of(Cursor& cursor) const {
    if (!cursor.partition) return {cursor.missing};
    auto followed = request_.selector ? cursor.partition->follower_view() : std::nullopt;
    if (followed && (!request_.selector->may_follow(cursor.wanted.from) ||
                     cursor.offset < followed->local_start))
      followed.reset();
    cursor.follows = followed.has_value();
    return followed ? *std::move(followed) : cursor.partition->view();
  }

  Task callback(void (Fetch::*member)()) {
    return [weak = weak_from_this(), member] {
      if (const auto self = weak.lock()) (*self.*member)();
    };
  }

  void add_aborted(Cursor& cursor) const {
    FetchedPartition& result = cursor.result;
    if (cursor.archived) {
      result.aborted = *std::move(cursor.archived);
      return;
    }
    const std::int64_t begin = cursor.wanted.offset;
    const PartitionView before = view_of(cursor);
    result.aborted = cursor.partition->aborted(begin, cursor.offset);
    // The partition drops transactions that have left its disk, and one that does not serve or was
    // reopened may be rebuilding its state. The client fetches again.
    const PartitionView now = view_of(cursor);
    result.status = before.status.ok() ? now.status : before.status;
    if (result.status.ok() && now.leader_epoch == before.leader_epoch && now.log == before.log &&
        now.local_start <= begin && now.aborted_revision == cursor.aborted_revision &&
        (!cursor.follows || before.stable >= cursor.offset))
      return;
    result.drop_batches();
  }

  void begin_waiting() {
    const auto self = shared_from_this();
    ++context_.counters.fetches_waiting;
    timer_ = context_.executor.at(deadline_, [self] { self->wake(); });
    for (Cursor& cursor : cursors_) cursor.partition->watch({self, &cursor});
    wake();  // for what arrived since the pass
  }

  void finish() {
    const auto self = shared_from_this();
    limits_.lender = nullptr;
    if (timer_) {
      context_.executor.cancel(*timer_);
      for (Cursor& cursor : cursors_)
        if (cursor.partition) cursor.partition->unwatch({self, &cursor});
      --context_.counters.fetches_waiting;
    }
    for (Cursor& cursor : cursors_) {
      if (const std::size_t size = cursor.result.size_bytes(); size != 0) {
        cursor.partition->count_read(size);
        if (cursor.follows) context_.counters.follower_bytes_out += size;
        if (request_.isolation == Isolation::read_committed) add_aborted(cursor);
        drop_unmarked_aborts(cursor.result);
      }
      context_.outcomes->note(work::reads, cursor.wanted.from, cursor.result.status);
      results_.push_back(std::move(cursor.result));
    }
    attempt_->stop_waiting();
    ++context_.counters.fetches;
    context_.counters.bytes_out += total_.load();
    std::exchange(done_, nullptr)(std::move(results_));
    if (total_ >= backlog_bytes_min) read_ahead();
  }

  void read_ahead() {
    for (Cursor& cursor : cursors_) {
      if (!cursor.has_backlog || cursor.follows) continue;
      PartitionView view = cursor.partition->view();
      const std::int64_t end = view.visible_end(request_.isolation);
      context_.read_ahead->start(std::move(view), cursor.offset, end,
                                 std::min(size_from(cursor.wanted.bytes_max), total_max()));
    }
  }

  static std::size_t size_from(std::int32_t value) {
    return static_cast<std::size_t>(std::max(value, 0));
  }

  Context& context_;
  const FetchRequest request_;
  const FetchFeed feed_;  // may be empty
  Done<FetchResult> done_;
  const Clock::time_point deadline_;
  const std::shared_ptr<Outcomes::Attempt> attempt_ =
      context_.outcomes->begin(work::reads, {}, request_.wait);
  FetchResult results_;
  std::deque<Cursor> cursors_;
  ReadLimits limits_;
  std::atomic<std::size_t> total_{0};
  std::optional<Executor::Timer> timer_;
  std::atomic<bool> cancelled_{false};
  std::atomic<bool> all_changed_{false};

  std::mutex mutex_;
  bool running_ = false;
  bool woken_ = false;
};

}  // namespace

Cancel start_fetch(Context& context, FetchRequest request,
                   std::vector<std::shared_ptr<Partition>> partitions, Done<FetchResult> done,
                   std::vector<Status> missing) {
  std::vector<FetchPartition> wanted = std::exchange(request.partitions, {});
  const auto fetch = std::make_shared<Fetch>(context, std::move(request), nullptr, std::move(done));
  for (std::size_t i = 0; i < partitions.size(); ++i) {
    Status why = i < missing.size() ? std::move(missing[i]) : Status();
    if (!partitions[i] && why.ok()) why = {Errc::unknown_topic_or_partition, wanted[i].from.topic};
    fetch->add({std::move(wanted[i]), std::move(partitions[i]), std::move(why)});
  }
  return fetch->start();
}

Cancel start_fed_fetch(Context& context, FetchRequest request, FetchFeed feed,
                       Done<FetchResult> done) {
  return std::make_shared<Fetch>(context, std::move(request), std::move(feed), std::move(done))
      ->start();
}

}  // namespace varve::inline v0::stream
