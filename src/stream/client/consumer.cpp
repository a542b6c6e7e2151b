#include <algorithm>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "stream/base/context.hpp"
#include "stream/client/consumer_impl.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr Millis pause_after_error{1000};
// How long a fetch may be overdue before next() returns without it.
constexpr Millis remote_fetch_wait{2000};

Error partition_error(const TopicPartition& partition, const Status& status,
                      std::optional<OffsetRange> available = std::nullopt) {
  return detail::make_error(
      status.code,
      partition.topic + "-" + std::to_string(partition.partition) + ": " + status.message,
      {.damaged = status.damaged, .available = available});
}

std::optional<OffsetRange> available_offsets(Errc code, const FetchedPartition& result) {
  if (code != Errc::offset_out_of_range || result.log_start_offset < 0 ||
      result.high_watermark < result.log_start_offset)
    return std::nullopt;
  return OffsetRange{{static_cast<std::uint64_t>(result.log_start_offset)},
                     {static_cast<std::uint64_t>(result.high_watermark)}};
}

std::optional<std::int64_t> resume_point(const FetchedPartition& result, std::int64_t position,
                                         bool was_sought) {
  if (const auto& damaged = result.status.damaged)
    return std::max(static_cast<std::int64_t>(damaged->end.value), position + 1);
  if (!available_offsets(result.status.code, result)) return std::nullopt;
  if (position < result.log_start_offset) return result.log_start_offset;
  if (position > result.high_watermark && !was_sought) return result.high_watermark;
  return std::nullopt;
}

Location location_of(const TopicPartition& partition, std::int64_t offset) {
  return {partition.topic,
          static_cast<std::uint32_t>(partition.partition),
          {static_cast<std::uint64_t>(offset)}};
}

}  // namespace

Consumer::Impl::Impl(std::shared_ptr<Service> service, std::vector<std::string> topics,
                     ConsumerOptions options)
    : service_(std::move(service)), topics_(std::move(topics)), options_(std::move(options)) {
  for (const std::string& name : topics_) {
    if (const TopicPtr topic = service_->catalog().topic(name))
      first_partition_counts_[topic->id] = topic->partitions.size();
  }
  if (!options_.group.empty()) membership_.emplace(*service_, topics_, options_, *wakeup_);
}

Consumer::Impl::~Impl() {
  if (fetching_.results.valid() && !service_->is_closed()) (void)detail::guarded(fetching_.cancel);
}

Result<void> Consumer::Impl::assign_all() {
  const bool first = cursors_.empty() && fetches_ == 0;
  for (const std::string& name : topics_) {
    const TopicPtr topic = service_->catalog().topic(name);
    for (std::int32_t i = 0; topic && i < std::ssize(topic->partitions); ++i) {
      // All records of a partition that appears later are new.
      const auto position = first ? std::nullopt : std::optional<std::int64_t>(0);
      cursors_.try_emplace({name, i}, Cursor{topic->id, position});
    }
  }
  return look_up_positions();
}

// False while the group has not assigned partitions.
Result<bool> Consumer::Impl::follow_assignment(Clock::time_point deadline) {
  if (service_->is_closed()) return closed_status().error();
  const auto deleted =
      std::erase_if(cursors_, [&](const auto& cursor) { return is_deleted(cursor.second); });
  if (deleted != 0) {
    fetched_.clear();
    lookup_ = {};
  }
  if (!membership_) {
    VARVE_TRY(assign_all());
    return true;
  }
  if (!membership_->is_current(waits_)) {
    interrupted_ = uncommitted_;
    cursors_.clear();
    lookup_ = {};
    fetched_.clear();
    VARVE_TRY_ASSIGN(const bool joined, membership_->join(deadline, waits_));
    if (!joined) return false;
  }
  for (const TopicPartition& partition : membership_->assignment()) {
    if (const TopicPtr topic = service_->catalog().topic(partition.topic))
      cursors_.try_emplace(partition, Cursor{topic->id});
  }
  VARVE_TRY(look_up_positions());
  return true;
}

// A partition with offsets in an open transaction stays without a position until that has ended.
Result<void> Consumer::Impl::look_up_positions() {
  looking_up_ = false;
  Result<void> result;
  std::vector<TopicPartition> missing;
  for (auto& [partition, cursor] : cursors_) {
    if (cursor.resetting.valid()) {
      if (auto found = reset(partition, cursor); !found) result = std::move(found);
    } else if (!cursor.position && cursor.paused_until <= Clock::now()) {
      missing.push_back(partition);
    }
  }
  if (missing.empty()) lookup_ = {};  // seek() has made it obsolete
  if (missing.empty() || !result) return result;
  FetchOffsetsResult committed;
  if (membership_) {
    if (!lookup_.result.valid()) {
      lookup_.partitions = missing;
      service_->send(FetchOffsets{options_.group, missing, true},
                     wakeup_->complete(lookup_.result));
    }
    if (!takes_now(lookup_.result)) return {};
    missing = std::move(lookup_.partitions);
    committed = lookup_.result.get();
    if (committed.error != Errc::none) return Error(committed.error, "reading the group's offsets");
  }
  committed.offsets.resize(missing.size());
  for (std::size_t i = 0; i < missing.size(); ++i) {
    Cursor& cursor = cursors_.at(missing[i]);
    if (cursor.position || committed.offsets[i].error != Errc::none) continue;
    if (committed.offsets[i].offset >= 0)
      cursor.position = committed.offsets[i].offset;
    else if (cursor.start)
      cursor.position = cursor.start;
    else if (auto found = reset(missing[i], cursor); !found)
      result = std::move(found);
  }
  return result;
}

bool Consumer::Impl::is_new(const TopicPartition& partition, const Cursor& cursor) const {
  const auto count = first_partition_counts_.find(cursor.topic_id);
  return count == first_partition_counts_.end() ||
         std::cmp_greater_equal(partition.partition, count->second);
}

Result<void> Consumer::Impl::reset(const TopicPartition& partition, Cursor& cursor) {
  const std::int64_t where = options_.start == Start::earliest || is_new(partition, cursor)
                                 ? ListOffset::earliest
                                 : ListOffset::latest;
  if (!cursor.resetting.valid())
    service_->send(ListOffset{partition, where, options_.isolation},
                   wakeup_->complete(cursor.resetting));
  if (!takes_now(cursor.resetting)) return {};
  const OffsetResult found = cursor.resetting.get();
  if (found.status.ok()) {
    cursor.position = cursor.start = found.offset;
    cursor.epoch = found.leader_epoch;
    return {};
  }
  cursor.paused_until = Clock::now() + pause_after_error;
  return partition_error(partition, found.status);
}

void Consumer::Impl::start_fetch(Millis wait) {
  FetchRequest request;
  request.isolation = options_.isolation;
  request.wait = wait;
  request.bytes_max = 4 << 20;
  for (const auto& [partition, cursor] : cursors_) {
    if (cursor.can_fetch()) request.partitions.push_back({partition, *cursor.position});
  }
  auto& wanted = request.partitions;
  if (wanted.empty()) return;
  // The first partition is served first, so they take turns.
  std::rotate(wanted.begin(),
              wanted.begin() + static_cast<std::ptrdiff_t>(fetches_++ % wanted.size()),
              wanted.end());
  fetching_.partitions = wanted;
  fetching_.due = Clock::now() + request.wait + remote_fetch_wait;
  fetching_.is_long = !waits_;
  std::vector<std::int32_t> epochs;
  epochs.reserve(wanted.size());
  for (const FetchPartition& one : wanted) epochs.push_back(cursors_.at(one.from).epoch);
  fetching_.cancel =
      fetch_checked(*service_, std::move(request), epochs, wakeup_->complete(fetching_.results));
}

void Consumer::Impl::end_long_fetch() {
  if (fetching_.results.valid() && std::exchange(fetching_.is_long, false)) fetching_.cancel();
}

void Consumer::Impl::fetch(Clock::time_point deadline) {
  const Millis wait =
      std::clamp(std::chrono::ceil<Millis>(deadline - Clock::now()), Millis(0), heartbeat_interval);
  const bool may_be_stale = fetching_.results.valid() && fetching_.is_long;
  end_long_fetch();
  if (!fetching_.results.valid()) start_fetch(wait);
  if (!fetching_.results.valid()) return std::this_thread::sleep_for(wait);
  const auto until = std::max(fetching_.due, std::min(deadline, Clock::now() + heartbeat_interval));
  if (service_->catalog().cluster() &&
      fetching_.results.wait_until(until) != std::future_status::ready)
    return;
  accept_results();
  if (may_be_stale && fetched_.empty()) fetch(deadline);
}

void Consumer::Impl::accept_results() {
  std::vector<CheckedFetch> results = fetching_.results.get();
  for (std::size_t i = 0; i < results.size(); ++i)
    accept(fetching_.partitions[i], std::move(results[i]));
}

// Returns the error that next() reports.
std::optional<Error> Consumer::Impl::note_outcome(const FetchPartition& wanted,
                                                  const CheckedFetch& checked, Cursor& cursor) {
  const FetchedPartition& result = checked.fetched;
  Status status = result.status;
  if (status.code == Errc::leader_not_available) return std::nullopt;
  if (checked.lost_from)
    cursor.resume = checked.lost_from;
  else if (!cursor.is_truncated())
    cursor.resume = resume_point(result, wanted.offset, cursor.sought == wanted.offset);
  if (cursor.is_truncated()) {
    status = {Errc::offset_out_of_range,
              fmt::format("the partition has lost offsets [{}, {}), or never had them",
                          *cursor.resume, wanted.offset)};
  } else if (status.ok()) {
    cursor.sought.reset();
    cursor.epoch = checked.epoch;
    return std::nullopt;
  }
  cursor.paused_until = Clock::now() + pause_after_error;
  if (status.code == Errc::unknown_topic_or_partition) return std::nullopt;
  Error error = partition_error(wanted.from, status, available_offsets(status.code, result));
  if (!cursor.resume) return error;
  return detail::advised(error, "; to go on without them, seek() to Consumer::resume_points()");
}

void Consumer::Impl::accept(const FetchPartition& wanted, CheckedFetch checked) {
  const auto found = cursors_.find(wanted.from);
  if (found == cursors_.end() || found->second.position != wanted.offset) return;
  Cursor& cursor = found->second;
  if (is_deleted(cursor)) {
    check_at_ = {};
    return;
  }
  std::optional<Error> error = note_outcome(wanted, checked, cursor);
  if (error || !checked.fetched.batches.empty())
    fetched_.push_back(
        {wanted.from, &cursor, {std::move(checked.fetched), wanted.offset}, std::move(error)});
}

// This and next() have one result each, which is filled in place. Copies took most of their time.
Result<std::optional<Message>> Consumer::Impl::take() {
  Result<std::optional<Message>> taken(std::in_place);
  for (; !fetched_.empty(); fetched_.pop_front()) {
    Fetched& front = fetched_.front();
    const auto record =
        front.error ? Result<std::optional<RecordView>>(*front.error) : front.records.next();
    if (!record.has_value()) {
      taken = record.error();
      fetched_.pop_front();
      return taken;
    }
    front.cursor->position = front.records.next_offset();
    if (!*record) continue;
    uncommitted_ = true;
    Message& message = **taken;
    message.topic = front.partition.topic;
    message.partition = static_cast<std::uint32_t>(front.partition.partition);
    message.record = **record;
    return taken;
  }
  taken->reset();
  return taken;
}

// At most one tick of the kernel old. The exact clock costs more than decoding a record.
Clock::time_point Consumer::Impl::recent_time() {
  const std::int64_t tick_ms = detail::now_ms(nullptr, detail::Precision::tick);
  if (std::exchange(recent_tick_ms_, tick_ms) != tick_ms) recent_time_ = Clock::now();
  return recent_time_;
}

Result<std::optional<Message>> Consumer::Impl::next(Millis timeout) {
  if (service_->is_closed()) return closed_status().error();
  // It may leave records for try_next(), which alone lowers the flag.
  if (!std::exchange(waits_, true)) wakeup_->raise();
  auto message = recent_time() < check_at_ ? take() : std::optional<Message>();
  if (message.has_value() && !*message) message = fetch_and_take(timeout);
  return message;
}

Result<std::optional<Message>> Consumer::Impl::fetch_and_take(Millis timeout) {
  Clock::time_point now = Clock::now();
  const auto deadline = now + std::clamp<Millis>(timeout, Millis(0), std::chrono::hours(24 * 365));
  for (bool fetched = false;; fetched = true, now = Clock::now()) {
    if (now >= check_at_) {
      VARVE_TRY_ASSIGN(const bool assigned, follow_assignment(deadline));
      if (!assigned) return std::optional<Message>();
      check_at_ = now + heartbeat_interval;
    }
    auto message = take();
    if (!message.has_value() || *message || (fetched && now >= deadline)) return message;
    fetch(deadline);
  }
}

Result<void> Consumer::Impl::seek(const Location& to) {
  const TopicPartition partition{to.topic, static_cast<std::int32_t>(to.partition)};
  const auto cursor = cursors_.find(partition);
  if (cursor == cursors_.end()) {
    return partition_error(
        partition, {Errc::unknown_topic_or_partition, "it is not assigned to this consumer"});
  }
  cursor->second.position = cursor->second.sought =
      static_cast<std::int64_t>(std::min(to.offset, offset_max - 1).value);
  cursor->second.epoch = unknown_epoch;
  cursor->second.paused_until = {};
  cursor->second.resume.reset();
  cursor->second.resetting = {};
  wakeup_->raise();
  std::erase_if(fetched_, [&](const Fetched& one) { return one.partition == partition; });
  return {};
}

std::vector<Location> Consumer::Impl::positions() const {
  std::vector<Location> all;
  for (const auto& [partition, cursor] : cursors_) {
    if (cursor.position) all.push_back(location_of(partition, *cursor.position));
  }
  return all;
}

std::vector<Location> Consumer::Impl::resume_points() const {
  std::vector<Location> all;
  for (const auto& [partition, cursor] : cursors_) {
    if (cursor.resume) all.push_back(location_of(partition, *cursor.resume));
  }
  return all;
}

Result<CommitOffsets> Consumer::Impl::prepare_commit(const TransactionRef& transaction) {
  if (!membership_) return Error(Errc::invalid_group_id, "set ConsumerOptions::group to commit");
  if (service_->is_closed()) return closed_status().error();
  // The transaction may hold the results of records that will be delivered again.
  if (interrupted_ && !transaction.transactional_id.empty())
    return Error(Errc::rebalance_in_progress, "the group has rebalanced during the transaction");
  uncommitted_ = interrupted_ = false;
  CommitOffsets request{
      membership_->member(), {}, transaction.transactional_id, transaction.producer};
  for (const auto& [partition, cursor] : cursors_) {
    if (cursor.position && !is_deleted(cursor))
      request.offsets.push_back({partition, *cursor.position});
  }
  return request;
}

Error Consumer::Impl::commit_error(Errc code, const std::string& group) {
  if (code == Errc::policy_violation) return {code, group_limit_advice};
  return {code, "committing the offsets of group '" + group + "'"};
}

Result<void> Consumer::Impl::commit(const TransactionRef& transaction) {
  VARVE_TRY_ASSIGN(CommitOffsets request, prepare_commit(transaction));
  if (request.offsets.empty()) return {};
  const auto result = service_->ask(std::move(request));
  if (result.error == Errc::none) return {};
  check_at_ = {};
  return commit_error(result.error, options_.group);
}

void Consumer::Impl::rewind() {
  if (!membership_) return;
  uncommitted_ = interrupted_ = false;
  fetched_.clear();
  for (auto& [partition, cursor] : cursors_) {
    cursor.position.reset();
    cursor.epoch = unknown_epoch;
    cursor.resume.reset();
    cursor.resetting = {};
  }
  lookup_ = {};
  wakeup_->raise();
  check_at_ = {};
}

Consumer::Consumer(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Consumer::Consumer(Consumer&&) noexcept = default;
Consumer& Consumer::operator=(Consumer&& other) noexcept {
  const Consumer replaced(std::exchange(impl_, std::move(other.impl_)));
  return *this;
}
Consumer::~Consumer() {
  if (impl_ && impl_->service()->is_inherited()) abandon(impl_);
  detail::dispose(impl_);
}

Result<std::optional<Message>> Consumer::next(Millis timeout) & {
  VARVE_TRY(impl_->service()->check_process());
  return impl_->next(timeout);
}
Result<void> Consumer::seek(const Location& to) {
  VARVE_TRY(impl_->service()->check_process());
  return impl_->seek(to);
}
Result<void> Consumer::commit() {
  VARVE_TRY(impl_->service()->check_process());
  return impl_->commit({});
}
std::vector<Location> Consumer::positions() const { return impl_->positions(); }
std::vector<Location> Consumer::resume_points() const { return impl_->resume_points(); }

}  // namespace varve::inline v0::stream
