#include "varve/stream/share_consumer.hpp"

#include <algorithm>
#include <set>
#include <tuple>

#include <fmt/format.h>

#include "stream/base/context.hpp"
#include "stream/share/acquired_records.hpp"
#include "stream/share/queue_topics.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/stream/broker.hpp"

namespace varve::inline v0::stream {
namespace {

// A default must not replace what is set through another node, or while the topic is being created.
Result<void> store_queue_defaults(Catalog& catalog, const std::string& queue) {
  VARVE_TRY(
      wait_for<Status>([&](const auto& done) { await_group_settings(catalog, done); }).result());
  for (const ConfigChange& one : missing_queue_settings(catalog, queue)) {
    if (one.name != dead_letter_setting) continue;
    const Status status = wait_for<TopicResult>([&](const auto& done) {
                            catalog.create_topic(queue_topic_request(catalog, one.value), done);
                          }).status;
    if (status.ok() || status.code == Errc::topic_already_exists) continue;
    return Error(status.code, fmt::format("cannot create the dead-letter topic '{}': {}", one.value,
                                          status.message));
  }
  const AlterConfigRequest request{queue, missing_queue_settings(catalog, queue)};
  return wait_for<Status>([&](const auto& done) { alter_group_config(catalog, request, done); })
      .result();
}

// Makes a missing group a queue, and gives a queue the consumer's topics. A group that a Kafka client
// has created keeps Kafka's defaults, unless it asks to hold back retention. Each step can be repeated.
Result<void> prepare_queue(Service& service, const std::string& group,
                           const std::vector<std::string>& topics) {
  Catalog& catalog = service.catalog();
  if (!is_queue(catalog, group)) {
    const GroupDescription found = service.ask(DescribeGroup{group});
    if (found.error != Errc::none) return Error(found.error, "share group '" + group + "'");
    const bool converts =
        found.protocol_type == "share" && group_settings(catalog, group).holds_retention;
    if (found.state != GroupState::dead && !converts) return {};
  }
  if (!missing_queue_settings(catalog, group).empty())
    VARVE_TRY(store_queue_defaults(catalog, group));
  std::set<std::string> added(topics.begin(), topics.end());
  added.erase(group_settings(catalog, group).dead_letter_topic);
  for (const std::string& name : stored_queue_topics(catalog, group)) added.erase(name);
  return wait_for<Status>(
             [&](const auto& done) { store_queue_topics(catalog, group, added, true, done); })
      .result();
}

}  // namespace

struct ShareConsumer::Impl {
 public:
  Impl(std::shared_ptr<Service> service, std::vector<std::string> topics,
       ShareConsumerOptions options)
      : service_(std::move(service)),
        records_max_(static_cast<std::int32_t>(std::min(options.records_max, 1u << 30))),
        member_{.group = std::move(options.group),
                .member = fmt::format("{:016x}", service_->options().environment->random()),
                .topics = std::move(topics),
                .client_id = std::move(options.client_id),
                .client_host = "in-process"} {
    const GroupSettings defaults{
        .start = options.start == Start::earliest ? ListOffset::earliest : ListOffset::latest,
        .isolation = options.isolation};
    session_ = std::make_shared<ShareSession>(*service_, *service_, member_.group, member_.member,
                                              defaults);
  }

  const Service& service() const { return *service_; }

  Result<void> check_open() const {
    VARVE_TRY(service_->check_process());
    return service_->is_closed() ? closed_status().result() : Result<void>();
  }

  Result<void> heartbeat() {
    const GroupSettings settings = session_->settings();
    member_.session_timeout = settings.session_timeout;
    // Joining again is harmless, and works whether or not the coordinator knows the member.
    auto result = service_->ask(member_);
    if (!result.status.ok()) return failure(result.status);
    if (result.assignment) assignment_ = *std::move(result.assignment);
    heartbeat_at_ = Clock::now() + settings.heartbeat_interval;
    return {};
  }

  void leave() {
    if (service_->is_closed()) return;
    give_back();
    wait_for<ItemErrors>(
        [&](auto done) { session_->close(std::move(verdicts_), std::move(done)); });
    session_->await_dead_letters(std::chrono::seconds(5));
    member_.epoch = ShareHeartbeat::leave;
    service_->ask(member_);
  }

  Result<std::optional<SharedMessage>> next(Millis timeout) {
    const auto deadline =
        Clock::now() + std::clamp<Millis>(timeout, Millis(0), std::chrono::hours(24 * 365));
    if (Clock::now() >= stale_at_) give_back();
    for (bool fetched = false;; fetched = true) {
      VARVE_TRY(check_open());
      auto message = take();
      if (!message.has_value() || *message) return message;
      if (damage_) return *std::exchange(damage_, std::nullopt);
      if (fetched && Clock::now() >= deadline) return message;
      VARVE_TRY(commit());
      if (Clock::now() >= heartbeat_at_) VARVE_TRY(heartbeat());
      VARVE_TRY(fetch(std::min(deadline, heartbeat_at_)));
    }
  }

  Result<void> acknowledge(const Location& record, Disposition disposition) {
    const auto found = held_.find({record.topic, record.partition, record.offset.value});
    if (found == held_.end() || disposition > Disposition::renew) {
      return Error(Errc::invalid_record_state,
                   fmt::format("this consumer does not hold offset {} of {}-{}",
                               record.offset.value, record.topic, record.partition));
    }
    constexpr ShareVerdict verdicts[] = {ShareVerdict::accept, ShareVerdict::release,
                                         ShareVerdict::reject, ShareVerdict::renew};
    const auto offset = static_cast<std::int64_t>(record.offset.value);
    // An item for each record, so that one expired lock does not fail the others.
    verdicts_.push_back({found->second.id,
                         {{offset, offset + 1, verdicts[static_cast<std::size_t>(disposition)]}}});
    found->second.forget_at = Clock::now() + 2 * lock_duration_;
    if (disposition != Disposition::renew) held_.erase(found);
    return {};
  }

  Result<void> release_after(const Location& record, Millis delay) {
    if (delay < Millis(0) || delay > ShareRetryRules::delay_max)
      return Error(Errc::invalid_request, "the delay of a record must be from 0 to 7 days");
    VARVE_TRY(acknowledge(record, Disposition::release));
    verdicts_.back().delay = delay;
    return {};
  }

  Result<void> commit() {
    const auto result =
        wait_for<ItemErrors>([&](auto done) { session_->acknowledge(verdicts_, std::move(done)); });
    if (is_retriable(result.error)) return failure({result.error});
    const auto sent = std::exchange(verdicts_, {});
    for (std::size_t i = 0; i < sent.size(); ++i) {
      const ShareVerdicts::Range& range = sent[i].ranges.front();
      const bool is_own = range.verdict == ShareVerdict::gap || range.verdict == ShareVerdict::undo;
      if (result.items[i] == Errc::none || is_own) continue;
      return failure({result.items[i],
                      fmt::format("offset {} of {}-{} was not acknowledged and may be delivered "
                                  "again; commit within share.record.lock.duration.ms",
                                  range.begin, name_of(sent[i].id), sent[i].id.partition)});
    }
    return {};
  }

 private:
  struct Held {
    ShareId id{};
    Clock::time_point forget_at{};  // well after its lock has ended
  };

  Error failure(const Status& status) const {
    if (service_->is_closed()) return closed_status().error();
    return {status.code, fmt::format("share group '{}'{}{}", member_.group,
                                     status.message.empty() ? "" : ": ", status.message)};
  }

  std::string name_of(const ShareId& id) const {
    const auto topic = std::ranges::find(assignment_, id.topic, &SharedTopic::id);
    return topic != assignment_.end() ? topic->name : to_text(id.topic);
  }

  void give_back() {
    for (AcquiredRecords& records : acquired_) records.give_back(verdicts_);
    acquired_.clear();
  }

  Result<std::optional<SharedMessage>> take() {
    for (; !acquired_.empty(); acquired_.pop_front()) {
      auto taken = acquired_.front().next(verdicts_);
      if (!taken.has_value()) {
        give_back();
        return taken;
      }
      if (const auto& message = *taken) {
        held_[{std::string(message->topic), message->partition, message->record.offset.value}] = {
            acquired_.front().id(), Clock::now() + 2 * lock_duration_};
        return taken;
      }
    }
    return std::optional<SharedMessage>();
  }

  Result<void> fetch(Clock::time_point until) {
    const auto now = Clock::now();
    std::erase_if(held_, [now](const auto& one) { return one.second.forget_at <= now; });
    std::erase_if(paused_, [now](const auto& one) { return one.second <= now; });
    for (const auto& [id, resume_at] : paused_) until = std::min(until, resume_at);
    ShareFetch request{{}, std::chrono::ceil<Millis>(until - now), records_max_, true};
    for (const SharedTopic& topic : assignment_) {
      for (const std::int32_t index : topic.partitions)
        if (!paused_.contains({topic.id, index})) request.partitions.push_back({topic.id, index});
    }
    auto result = wait_for<ShareFetchResult>(
        [&](auto done) { session_->fetch(std::move(request), std::move(done)); });
    if (result.error != Errc::none) {
      heartbeat_at_ = {};
      return failure({result.error});
    }
    // Records that wait here for a slow application would lose their time, and others may be idle.
    lock_duration_ = session_->settings().lock_duration;
    stale_at_ = Clock::now() + lock_duration_ / 10;
    for (ShareFetched& one : result.items) accept(std::move(one));
    return check_deleted();
  }

  Result<void> check_deleted() {
    std::string ranges;
    for (const auto& [partition, begin, end] : session_->take_deleted())
      ranges += fmt::format("{}[{}, {}) of {}-{}", ranges.empty() ? "" : ", ", begin, end,
                            partition.topic, partition.partition);
    if (ranges.empty()) return {};
    return failure({Errc::offset_out_of_range,
                    fmt::format("the offsets {} were deleted before the group had finished them; "
                                "call next() again to continue after them",
                                ranges)});
  }

  void accept(ShareFetched fetched) {
    std::string topic = name_of(fetched.id);
    const Errc code = fetched.status.code;
    if (code == Errc::none) {
      acquired_.emplace_back(std::move(topic), std::move(fetched));
      return;
    }
    paused_[fetched.id] = Clock::now() + std::chrono::seconds(1);
    if (code == Errc::unknown_topic_id || code == Errc::unknown_topic_or_partition) {
      heartbeat_at_ = {};
    } else if (code == Errc::storage_error || !is_retriable(code)) {
      damage_ = failure(
          {code, fmt::format("{}-{}: {}", topic, fetched.id.partition, fetched.status.message)});
    }
  }

  const std::shared_ptr<Service> service_;
  const std::int32_t records_max_;
  ShareHeartbeat member_;
  std::shared_ptr<ShareSession> session_;
  ShareAssignment assignment_;
  Clock::time_point heartbeat_at_{};
  std::map<ShareId, Clock::time_point> paused_;  // after an error
  std::optional<Error> damage_;

  std::deque<AcquiredRecords> acquired_;
  Clock::time_point stale_at_{};
  Millis lock_duration_{0};
  std::map<std::tuple<std::string, std::uint32_t, std::uint64_t>, Held> held_;  // by location
  std::vector<ShareVerdicts> verdicts_;                                         // not committed yet
};

ShareConsumer::ShareConsumer(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
ShareConsumer::ShareConsumer(ShareConsumer&&) noexcept = default;
ShareConsumer& ShareConsumer::operator=(ShareConsumer&& other) noexcept {
  const ShareConsumer replaced(std::exchange(impl_, std::move(other.impl_)));
  return *this;
}
ShareConsumer::~ShareConsumer() {
  if (impl_ && impl_->service().is_inherited()) abandon(impl_);
  detail::dispose(impl_, [](Impl& consumer) { consumer.leave(); });
}

Result<std::optional<SharedMessage>> ShareConsumer::next(Millis timeout) & {
  return impl_->next(timeout);
}
Result<void> ShareConsumer::acknowledge(const Location& record, Disposition disposition) {
  VARVE_TRY(impl_->check_open());
  return impl_->acknowledge(record, disposition);
}
Result<void> ShareConsumer::release_after(const Location& record, Millis delay) {
  VARVE_TRY(impl_->check_open());
  return impl_->release_after(record, delay);
}
Result<void> ShareConsumer::commit() {
  VARVE_TRY(impl_->check_open());
  return impl_->commit();
}

Result<ShareConsumer> Broker::share_consumer(std::vector<std::string> topics,
                                             ShareConsumerOptions options) {
  VARVE_TRY(service_->check_process());
  if (service_->is_closed()) return closed_status().error();
  constexpr std::size_t group_bytes_max = 4096;
  if (options.group.empty() || options.group.size() > group_bytes_max)
    return Error(Errc::invalid_group_id, "set ShareConsumerOptions::group to 1 to 4096 bytes");
  if (options.records_max == 0)
    return Error(Errc::invalid_request, "ShareConsumerOptions::records_max must be at least 1");
  Catalog& catalog = service_->catalog();
  for (const std::string& name : topics) {
    // After a failure, resolve_topic() finds the topic or tells why not.
    if (!catalog.topic(name) && catalog.options().auto_create_topics && !catalog.is_declaring())
      wait_for<TopicResult>([&](const auto& done) {
        catalog.create_topic(queue_topic_request(catalog, name), done);
      });
    const auto resolved = wait_for<TopicResult>(
        [&](auto done) { catalog.resolve_topic(name, true, std::move(done)); });
    VARVE_TRY(resolved.status.result());
  }
  VARVE_TRY(prepare_queue(*service_, options.group, topics));
  auto impl =
      std::make_unique<ShareConsumer::Impl>(service_, std::move(topics), std::move(options));
  VARVE_TRY(impl->heartbeat());
  return ShareConsumer(std::move(impl));
}

}  // namespace varve::inline v0::stream
