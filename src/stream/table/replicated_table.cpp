#include "stream/table/replicated_table.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "stream/api/checks.hpp"
#include "stream/base/removal.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/log_handle.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr Millis take_over_pause{50};
constexpr Millis table_retry_pause{1000};
constexpr std::uint64_t submission_bytes_max = 4u << 20;

Status lost_leadership(const std::string& folder) {
  return {Errc::not_coordinator, "this node does not lead " + folder};
}

// Where the last complete copy of the map begins, among the readable records after `from`.
Offset last_readable_checkpoint(const Log& log, Offset from) {
  Offset last{};
  for (Reader reader = detail::reader_ignoring_close(log, from, {.until = log.high_watermark()});
       ;) {
    const auto record = reader.next();
    if (!record.has_value()) {
      if (record.error() != varve::Errc::corrupt || reader.next_offset() <= from) return last;
      from = reader.next_offset();
    } else if (!*record) {
      return last;
    } else if (!(*record)->key) {
      last = to_checkpoint(**record).value_or(last);
    }
  }
}

}  // namespace

ReplicatedTable::ReplicatedTable(Context& context, std::string folder, Ports ports)
    : context_(context),
      folder_(std::move(folder)),
      ports_(std::move(ports)),
      strand_(context.executor) {}

Result<void> ReplicatedTable::open() {
  const std::lock_guard work(work_mutex_);
  VARVE_TRY(open_log());
  // Damage is left to the replicator, which repairs it from the other replicas.
  auto read = catch_up();
  if (read || read.error() != varve::Errc::unsupported_format) return {};
  log_.reset();
  return read;
}

Result<void> ReplicatedTable::open_log() {
  VARVE_TRY_ASSIGN(auto storage, context_.volume->open(folder_, true));
  VARVE_TRY_ASSIGN(replicator_, ports_.replicate());
  // The log is closed before the table is destroyed, and no listener runs after that.
  auto on_committed = [this](Offset) { kick(); };
  auto on_state = [this, opening = ++openings_](const Replication& state) {
    post([opening, state](ReplicatedTable& self) {
      if (opening == self.openings_ && self.log_) self.on_changed(state);
    });
  };
  VARVE_TRY(replicator_->watch({std::move(on_committed), std::move(on_state)}));
  Options options = table_log_options(context_);
  options.replicator = replicator_;
  VARVE_TRY_ASSIGN(options.journal, context_.journal.get(context_));
  VARVE_TRY_ASSIGN(log_, Log::open(std::move(storage), std::move(options)));
  return {};
}

Result<void> ReplicatedTable::close() {
  const std::lock_guard work(work_mutex_);
  end_leadership();
  Result<void> closed = log_ ? log_->close() : Result<void>();
  log_.reset();
  replicator_.reset();
  findings_.clear();
  Deferred after;
  after.add([this] { refuse_stale(); });
  const std::lock_guard lock(mutex_);
  closed_ = true;
  for (auto& [key, waiter] : std::exchange(waiters_, {})) {
    context_.executor.cancel(waiter.timer);
    after.reply(waiter.done, closed_status());
  }
  return closed;
}

Error ReplicatedTable::undecodable() const { return undecodable_table(context_, folder_); }

std::optional<std::string> ReplicatedTable::get(std::string_view key) const {
  const std::lock_guard lock(mutex_);
  return values_.get(key);
}

ReplicatedTable::Changes ReplicatedTable::scan(std::string_view prefix) const {
  const std::lock_guard lock(mutex_);
  return values_.scan(prefix);
}

std::uint64_t ReplicatedTable::position() const {
  const std::lock_guard lock(mutex_);
  return position_;
}

std::optional<Leadership> ReplicatedTable::leadership() const {
  const std::lock_guard lock(mutex_);
  return leadership_;
}

void ReplicatedTable::await_position(std::uint64_t position, Millis timeout, Done<Status> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (closed_) return after.reply(done, closed_status());
  if (reported_ >= position) return after.reply(done, Status());
  const std::pair key(position, ++waiter_count_);
  const auto timer = context_.executor.at(Clock::now() + timeout, [weak = weak_from_this(), key] {
    const auto self = weak.lock();
    if (!self) return;
    Deferred replies;
    const std::lock_guard expiring(self->mutex_);
    if (auto waiter = self->waiters_.extract(key)) {
      replies.reply(waiter.mapped().done,
                    {Errc::request_timed_out, "this node's copy of " + self->folder_ + " lags"});
    }
  });
  waiters_.emplace(key, Waiter{std::move(done), timer});
}

void ReplicatedTable::enqueue(Leadership as, Changes changes, Done<Status> done) {
  const std::lock_guard lock(mutex_);
  queue_.push_back({as, std::move(changes), std::move(done)});
}

void ReplicatedTable::kick() {
  std::unique_lock lock(mutex_);
  const bool closed = closed_;
  lock.unlock();
  if (closed) return refuse_stale();
  if (step_posted_.exchange(true)) return;
  post([](ReplicatedTable& self) {
    self.step_posted_ = false;
    self.step();
  });
}

void ReplicatedTable::write(Leadership as, Changes changes, Done<Status> done) {
  enqueue(as, std::move(changes), std::move(done));
  kick();
}

void ReplicatedTable::post(std::function<void(ReplicatedTable&)> work) {
  strand_.post([weak = weak_from_this(), work = std::move(work)] {
    const auto self = weak.lock();
    if (!self) return;
    const std::lock_guard lock(self->work_mutex_);
    if (!self->closed_) work(*self);
  });
}

void ReplicatedTable::post_after(Millis delay, std::function<void(ReplicatedTable&)> work) {
  context_.executor.at(Clock::now() + delay, [weak = weak_from_this(), work = std::move(work)] {
    if (const auto self = weak.lock()) self->post(work);
  });
}

// The result is dropped if the Leadership, or the attempt to begin one, has ended.
Replicator::OffsetHandler ReplicatedTable::on_result(
    std::function<void(ReplicatedTable&, const Result<Offset>&)> use) {
  busy_ = true;
  return [this, serial = serial_, use = std::move(use)](const Result<Offset>& result) {
    post([serial, use, result](ReplicatedTable& self) {
      if (serial != self.serial_) return;
      self.busy_ = false;
      use(self, result);
    });
  };
}

// Delays the next attempt to take over, so that a lasting error does not make a busy loop.
void ReplicatedTable::pause() {
  busy_ = true;
  post_after(take_over_pause, [serial = serial_](ReplicatedTable& self) {
    if (serial != self.serial_) return;
    self.busy_ = false;
    self.step();
  });
}

void ReplicatedTable::on_changed(const Replication& state) {
  const bool leads = state.role == Replication::Role::leader && !state.failure;
  const auto leading = leads ? std::optional(state.epoch) : std::nullopt;
  if (leading != leading_) end_leadership();
  leading_ = leading;
  has_other_voters_ = std::ranges::count(state.members, true, &Replication::Member::votes) > 1;
  if (ports_.on_replication) ports_.on_replication(state);
  // A removed replica stays open, so that the leader can find it and have it start again.
  if (!state.failure || is_removal(*state.failure)) return step();
  log_.reset();
  reopen_later(*state.failure);
}

void ReplicatedTable::go_offline(Error why) {
  post([why = std::move(why)](ReplicatedTable& self) {
    if (!self.log_) return;
    self.end_leadership();
    self.leading_.reset();
    self.log_.reset();
    if (self.ports_.on_replication) self.ports_.on_replication({.failure = why});
    self.reopen_later(why);
  });
}

void ReplicatedTable::reopen_later(const Error& why) {
  context_.log(LogLevel::warn, "table_failed", {{"folder", folder_}, {"error", why.message()}});
  post_after(2 * table_retry_pause, [](ReplicatedTable& self) {
    if (auto opened = self.open_log(); !opened) self.reopen_later(opened.error());
  });
}

void ReplicatedTable::step() {
  const bool current = log_ && catch_up();
  refuse_stale();
  if (!current || busy_ || !leading_) return;
  if (leadership_) return submit();
  replicator_->submit_barrier(on_result([](ReplicatedTable& self, const Result<Offset>& barrier) {
    if (!barrier || !self.take_over(*barrier)) self.pause();
  }));
}

// Applies what is committed. After an error it tries again later.
Result<void> ReplicatedTable::catch_up() {
  Progress progress;
  auto read = read_committed(progress);
  if (!read) {
    end_leadership();
    if (std::exchange(retrying_, true)) return read;
    context_.log(LogLevel::warn, "table_failed",
                 {{"folder", folder_}, {"error", read.error().message()}});
    const bool lacks_key = detail::cause_of(read.error()) == detail::Cause::key;
    findings_.set({Finding(
        checks::replica_failed,
        "it cannot read its replica of " + folder_ + ": " +
            (lacks_key ? detail::without_advice(read.error()).context()
                       : read.error().code().message()),
        lacks_key ? "give the node all encryption keys that the other nodes have, and restart it"
                  : "keep the other nodes running, which repair damage; see table_failed")});
    // The other replicas delete what precedes a checkpoint, and can then no longer repair it.
    if (read.error() == varve::Errc::corrupt) {
      trim_to_ = std::max(trim_to_, last_readable_checkpoint(*log_, next_));
      if (!trimming_ && trim_to_ > log_->start_offset()) trim();
    }
    post_after(table_retry_pause, [](ReplicatedTable& self) { self.retry_read(); });
    return read;
  }
  findings_.clear();
  if (progress.foreign) end_leadership();
  if (progress.end == next_) return {};
  next_ = progress.end;
  log_bytes_ += progress.bytes;
  if (reload_) {
    for (const KeyValue& change : progress.changes) reload_->values.apply(change);
    if (!progress.checkpoint || *progress.checkpoint < reload_->from) return {};
    finish_reload();
  } else {
    publish(std::move(progress.changes));
  }
  if (!progress.checkpoint) return {};
  log_bytes_ = values_.live_bytes();
  const auto start_trim = [to = *progress.checkpoint](ReplicatedTable& self) {
    self.trim_to_ = std::max(self.trim_to_, to);
    if (!self.trimming_) self.trim();
  };
  const Millis delay = ports_.trim_delay ? ports_.trim_delay(*this) : Millis(0);
  delay > Millis(0) ? post_after(delay, start_trim) : start_trim(*this);
  return {};
}

// An election does not consider damage, and only a leader that serves can write the checkpoint that
// ends it.
void ReplicatedTable::retry_read() {
  retrying_ = false;
  step();
  if (retrying_ && leading_ && has_other_voters_)
    go_offline(
        {varve::Errc::failed, "this replica cannot read its log, and lets another one lead"});
}

// The replicator releases committed entries only now and then.
void ReplicatedTable::trim() {
  if (log_) (void)log_->truncate_prefix(trim_to_);
  trimming_ = log_ && log_->start_offset() < trim_to_;
  if (trimming_) post_after(table_retry_pause, [](ReplicatedTable& self) { self.trim(); });
}

// Reads up to the high watermark, which is never inside a write.
Result<void> ReplicatedTable::read_committed(Progress& progress) {
  if (const Offset start = log_->start_offset(); start > next_) {
    reload_ = Reload{start};
    next_ = start;
    progress.foreign = leadership_.has_value();
  }
  progress.end = std::max(next_, log_->high_watermark());
  if (progress.end == next_) return {};
  Reader reader = detail::reader_ignoring_close(*log_, next_, {.until = progress.end});
  for (const RecordView& record : reader) {
    if (leadership_ && (record.offset >= own_end_ || record.epoch != leading_))
      progress.foreign = true;
    if (record.key) {
      progress.bytes += change_bytes(progress.changes.emplace_back(to_change(record)));
    } else if (progress.checkpoint = to_checkpoint(record); !progress.checkpoint) {
      return undecodable();
    }
  }
  VARVE_TRY(reader.status());
  if (reader.next_offset() >= progress.end) return {};
  return Error(varve::Errc::offset_out_of_range, "the log was replaced while it was read");
}

void ReplicatedTable::finish_reload() {
  Changes changes = reload_->values.scan("");
  for (const auto& [key, value] : values_.values())
    if (!reload_->values.values().contains(key)) changes.push_back({key});
  reload_.reset();
  publish(std::move(changes));
}

void ReplicatedTable::publish(Changes changes) {
  Changes effective;
  {
    const std::lock_guard lock(mutex_);
    for (KeyValue& change : changes)
      if (values_.apply(change)) effective.push_back(std::move(change));
    position_ = next_.value;
  }
  if (!effective.empty() && ports_.on_change)
    (void)detail::guarded([&] { ports_.on_change(effective); });
  Deferred after;
  const std::lock_guard lock(mutex_);
  reported_ = position_;
  while (!waiters_.empty() && waiters_.begin()->first.first <= reported_) {
    auto waiter = waiters_.extract(waiters_.begin());
    context_.executor.cancel(waiter.mapped().timer);
    after.reply(waiter.mapped().done, Status());
  }
}

// False while a write of an earlier Leadership is in the log but not committed.
bool ReplicatedTable::take_over(Offset barrier) {
  if (!catch_up() || next_ < barrier || next_ != log_->end_offset()) return false;
  rewrite_.reset();
  if (reload_) {
    // A leader's log is complete. It lacks a checkpoint if a Table trimmed it.
    finish_reload();
    rewrite_ = Rewrite{next_};
  }
  own_end_ = next_;
  const Leadership begun{++serial_, static_cast<std::int32_t>(leading_->value)};
  {
    const std::lock_guard lock(mutex_);
    leadership_ = begun;
  }
  if (ports_.on_leadership) ports_.on_leadership(begun);
  step();
  return true;
}

void ReplicatedTable::end_leadership() {
  ++serial_;
  busy_ = false;
  if (!leadership_) return;
  {
    const std::lock_guard lock(mutex_);
    leadership_.reset();
  }
  if (ports_.on_leadership) (void)detail::guarded([&] { ports_.on_leadership(std::nullopt); });
  Deferred after;
  for (Write& one : std::exchange(in_flight_, {})) {
    if (one.status.ok() && one.changes.empty()) one.status = lost_leadership(folder_);
    if (one.status.ok()) {
      one.status = {Errc::request_timed_out,
                    "the leader of " + folder_ + " changed; the write may still take effect"};
    }
    if (one.done) after.reply(one.done, std::move(one.status));
  }
  after.add([this] { refuse_stale(); });
}

void ReplicatedTable::refuse_stale() {
  Deferred after;
  const std::lock_guard lock(mutex_);
  const auto stale = std::stable_partition(queue_.begin(), queue_.end(),
                                           [&](const Write& one) { return one.as == leadership_; });
  for (auto one = stale; one != queue_.end(); ++one)
    if (one->done) after.reply(one->done, lost_leadership(folder_));
  queue_.erase(stale, queue_.end());
}

// One submission is in flight at a time, so the map is what the log holds before it.
void ReplicatedTable::submit() {
  {
    const std::lock_guard lock(mutex_);
    std::uint64_t size = 0;
    auto last = queue_.begin();
    for (; last != queue_.end() && last->as == leadership_ && size < submission_bytes_max; ++last)
      for (const KeyValue& change : last->changes) size += change_bytes(change);
    in_flight_.assign(std::make_move_iterator(queue_.begin()), std::make_move_iterator(last));
    queue_.erase(queue_.begin(), last);
  }
  TableBatches batches(context_.options.environment->now());
  add_rewrite(batches);
  for (Write& one : in_flight_)
    if (auto added = batches.add(one.changes); !added) one.status = to_status(added.error());
  if (in_flight_.empty() && batches.records() == 0) return;

  auto done =
      on_result([](ReplicatedTable& self, const Result<Offset>& end) { self.complete(end); });
  if (batches.records() == 0) return replicator_->submit_barrier(std::move(done));
  own_end_ = Offset{next_.value + batches.records()};
  const auto submitted =
      log_->submit(batches.batches(), next_, Ack::quorum, [done](const Result<OffsetRange>& range) {
        done(range ? Result<Offset>(range->end) : Result<Offset>(range.error()));
      });
  if (!submitted) done(submitted.error());
}

// The chunk precedes the writes of its submission, so it never overwrites a newer value.
void ReplicatedTable::add_rewrite(TableBatches& batches) {
  if (!rewrite_ && values_.needs_rewrite(log_bytes_)) rewrite_ = Rewrite{next_};
  if (!rewrite_) return;
  const Changes chunk = values_.next_chunk(rewrite_->next_key);
  const auto added = chunk.empty() ? batches.add_checkpoint(rewrite_->begin) : batches.add(chunk);
  if (chunk.empty() || !added) rewrite_.reset();
}

void ReplicatedTable::complete(const Result<Offset>& end) {
  const std::uint64_t serial = serial_;
  if (end && catch_up() && serial == serial_ && next_ >= *end) {
    {
      Deferred after;
      for (Write& one : std::exchange(in_flight_, {}))
        if (one.done) after.reply(one.done, std::move(one.status));
    }
    return step();
  }
  if (!end && end.error() == varve::Errc::no_space) ++context_.counters.storage_errors;
  end_leadership();
  pause();
}

}  // namespace varve::inline v0::stream
