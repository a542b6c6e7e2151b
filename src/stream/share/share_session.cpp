#include "stream/share/share_session.hpp"

#include <algorithm>
#include <map>
#include <mutex>

#include "stream/base/executor.hpp"
#include "stream/base/log_event.hpp"
#include "stream/share/dead_letter_copier.hpp"
#include "stream/share/resend_group.hpp"
#include "stream/share/share_batches.hpp"

namespace varve::inline v0::stream {

// One fetch, in rounds of locate(), start() or read(), and acquire(). These steps run one at a time;
// only cancel() runs beside them.
class ShareSession::Fetcher : public std::enable_shared_from_this<Fetcher> {
 public:
  Fetcher(std::shared_ptr<ShareSession> session, ShareFetch request, Done<ShareFetchResult> done)
      : session_(std::move(session)),
        settings_(session_->settings()),
        request_(std::move(request)),
        deadline_(Clock::now() + request_.wait),
        done_(std::move(done)) {}

  void locate() {
    if (!settings_.dead_letter_topic.empty()) session_->copier_->poll(request_.partitions);
    LocateShares ask{session_->ref_, {}, settings_.locks_max};
    for (const ShareId& id : request_.partitions)
      if (!failed_.contains(id)) ask.known.push_back({id});
    session_->service_.send(std::move(ask),
                            std::bind_front(&Fetcher::on_located, shared_from_this()));
  }

  void cancel() {
    cancelled_ = true;
    set_interrupt(nullptr);
  }

 private:
  // A fetch that is over its time may still need rounds to start partitions or to pass gaps.
  static constexpr int late_rounds_max = 8;

  // Replaces what cancel() calls, and makes up for a call that came too early.
  void set_interrupt(Cancel interrupt, std::uint64_t round = 0) {
    std::unique_lock lock(mutex_);
    if (round > interrupt_round_) {
      interrupt_ = std::move(interrupt);
      interrupt_round_ = round;
    }
    const Cancel now = cancelled_ ? std::exchange(interrupt_, nullptr) : nullptr;
    lock.unlock();
    if (now) now();
  }

  Millis time_left() const {
    if (cancelled_ || !failed_.empty()) return Millis(0);
    return std::clamp(std::chrono::ceil<Millis>(deadline_ - Clock::now()), Millis(0),
                      LocateShares::wait_max);
  }

  // Partitions are read by name, so this is checked before and after each read.
  std::optional<TopicPartition> resolve(const ShareId& id) {
    if (const TopicPtr topic = session_->service_.catalog().topic(id.topic))
      return TopicPartition{topic->name, id.partition};
    failed_[id] = {Errc::unknown_topic_id, "the topic does not exist"};
    return std::nullopt;
  }

  void on_located(LocateShares::Reply located) {
    if (located.error != Errc::none) return finish({located.error});
    const bool starts =
        std::ranges::count(located.items, SharePosition::unstarted, &SharePosition::offset) != 0;
    std::vector<FetchPartition> wanted;
    reading_.clear();
    for (const SharePosition& one : located.items) {
      const auto partition = resolve(one.id);
      if (!partition) continue;
      if (one.offset == SharePosition::unknown)
        failed_[one.id] = {Errc::unknown_topic_or_partition, "the group does not read it"};
      const bool is_readable = one.offset >= 0 && std::ranges::count(beyond_end_, one) == 0;
      if (starts ? one.offset != SharePosition::unstarted : !is_readable) continue;
      reading_.push_back(one);
      wanted.push_back({*partition, one.offset, read_bytes_at(one)});
    }
    starts ? start(wanted) : read(std::move(wanted), std::move(located.items));
  }

  std::int32_t read_bytes_at(const SharePosition& from) const {
    const std::lock_guard lock(session_->retries_mutex_);
    Retries& known = session_->retries_[from.id];
    if (known.history != from.history) known = {from.history};
    known.delivered = std::max(known.delivered, from.offset);
    if (from.offset == known.delivered && !known.is_behind) return FetchPartition().bytes_max;
    return std::max(known.read_bytes, std::min(request_.bytes_min, FetchPartition().bytes_max));
  }

  // The next retry reads a few times what this one has needed, so its cost does not depend on the
  // records behind it. Many retries that are close together make the reads grow again.
  void adapt_retry_size(const SharePosition& from, Bytes batches,
                        const std::vector<ShareRange>& acquired) const {
    constexpr std::int64_t retry_bytes_min = 4 << 10;
    const std::lock_guard lock(session_->retries_mutex_);
    Retries& known = session_->retries_[from.id];
    const auto last =
        std::ranges::find_if(acquired.rbegin(), acquired.rend(),
                             [](const ShareRange& one) { return one.deliveries > 1; });
    if (last == acquired.rend()) {
      known.delivered = std::max(known.delivered, acquired.back().end);
      known.is_behind = false;
      return;
    }
    known.is_behind = from.offset >= known.delivered;
    known.read_bytes = static_cast<std::int32_t>(std::clamp<std::int64_t>(
        4 * static_cast<std::int64_t>(size_of_batches_below(batches, last->end)), retry_bytes_min,
        FetchPartition().bytes_max));
  }

  void start(const std::vector<FetchPartition>& partitions) {
    const Gather<OffsetResult> all(partitions.size(),
                                   std::bind_front(&Fetcher::on_starts, shared_from_this()));
    for (std::size_t i = 0; i < partitions.size(); ++i) find_start(partitions[i].from, all.slot(i));
  }

  // The end is looked up first, so that a record that arrives during the search is not skipped.
  void find_start(const TopicPartition& of, const Done<OffsetResult>& done) const {
    Service& reader = session_->reader_;
    ListOffset search{of, settings_.start, settings_.isolation};
    if (settings_.start < 0) return reader.send(search, done);
    const std::int64_t now = reader.options().environment->now().time_since_epoch().count();
    search.timestamp = std::max<std::int64_t>(now - settings_.start, 0);
    const ListOffset latest{of, ListOffset::latest, settings_.isolation};
    reader.send(latest, [&reader, search, done](const OffsetResult& end) {
      if (!end.status.ok()) return done(end);
      reader.send(search, [end, done](const OffsetResult& found) {
        done(found.status.ok() && found.offset < 0 ? end : found);
      });
    });
  }

  void on_starts(const std::vector<OffsetResult>& starts) {
    std::vector<ShareOffer> offers;
    for (std::size_t i = 0; i < starts.size(); ++i) {
      SharePosition from = reading_[i];
      from.offset = starts[i].offset;
      if (!starts[i].status.ok())
        failed_[from.id] = starts[i].status;
      else if (resolve(from.id))
        offers.push_back({from, from.offset});
    }
    if (offers.empty()) return next_round(true);
    await_group_settings(
        session_->service_.catalog(),
        std::bind_front(&Fetcher::fix_starts, shared_from_this(), std::move(offers)));
  }

  // A start is final, and the group may have just been configured through another node.
  void fix_starts(std::vector<ShareOffer> offers, const Status& synced) {
    if (!synced.ok()) {
      for (const ShareOffer& offer : offers)
        failed_[offer.from.id] = {Errc::leader_not_available, synced.message};
      return next_round(true);
    }
    const GroupSettings used = std::exchange(settings_, session_->settings());
    if (used.start != settings_.start || used.isolation != settings_.isolation)
      return next_round(true);
    offered_.resize(offers.size());
    acquire(std::move(offers));
  }

  // Waits for new records at the partitions, and for released ones at the coordinator.
  void read(std::vector<FetchPartition> wanted, std::vector<SharePosition> known) {
    const auto self = shared_from_this();
    const Millis wait = time_left();
    const std::uint64_t round = ++rounds_;
    const auto moved = moved_ = std::make_shared<std::atomic<bool>>();
    // Once the read has begun, the next step may run on another thread and change the members.
    LocateShares watch{session_->ref_, std::move(known), settings_.locks_max, wait};
    Cancel wake;
    if (!wanted.empty()) {
      const std::int32_t bytes_max =
          std::min(request_.bytes_max, std::max(request_.bytes_min, session_->read_bytes_.load()));
      wake = session_->reader_.fetch({.partitions = std::move(wanted),
                                      .isolation = settings_.isolation,
                                      .wait = wait,
                                      .bytes_min = request_.bytes_min,
                                      .bytes_max = bytes_max,
                                      .queue = session_->ref_.group},
                                     std::bind_front(&Fetcher::on_read, self));
    } else if (wait == Millis(0)) {
      return finish({});
    } else {
      wake = [weak = weak_from_this(), woken = std::make_shared<std::atomic<bool>>()] {
        if (const auto alive = weak.lock(); alive && !woken->exchange(true))
          alive->next_round(false);
      };
    }
    if (wait == Millis(0)) return;
    session_->service_.send(std::move(watch), [self, wake, moved](const auto&) {
      *moved = true;
      wake();
    });
    set_interrupt(std::move(wake), round);
  }

  void on_read(FetchResult results) {
    std::vector<ShareOffer> offers;
    std::size_t size = 0;
    for (std::size_t i = 0; i < results.size(); ++i) {
      const SharePosition& from = reading_[i];
      FetchedPartition& result = results[i];
      const auto partition = resolve(from.id);
      if (!partition) continue;
      if (ShareOffer offer = make_share_offer(from, result); offer.end > from.offset) {
        if (result.status.code == Errc::offset_out_of_range)
          deleted_.push_back({*partition, from.offset, offer.end});
        offers.push_back(std::move(offer));
        size += offered_.emplace_back(std::move(result.batches)).size();
      } else if (result.status.code == Errc::offset_out_of_range) {
        beyond_end_.push_back(from);
      } else if (!result.status.ok() && (!*moved_ || result.status.code == Errc::storage_error)) {
        failed_[from.id] = std::move(result.status);
      }
    }
    if (offers.empty()) return next_round(false);
    if (session_->closed_ || (request_.admit && !request_.admit(size))) return finish({});
    acquire(std::move(offers));
  }

  void acquire(std::vector<ShareOffer> offers) {
    reading_.clear();
    for (const ShareOffer& offer : offers) reading_.push_back(offer.from);
    session_->service_.send(AcquireShares{session_->ref_, std::move(offers), request_.records_max,
                                          request_.splits_batches, settings_.locks_max,
                                          settings_.deliveries_max, settings_.lock_duration},
                            std::bind_front(&Fetcher::on_acquired, shared_from_this()));
  }

  void on_acquired(AcquireShares::Reply reply) {
    if (reply.error != Errc::none) return finish({reply.error});
    for (const DeletedShares& one : std::exchange(deleted_, {})) session_->note_deleted(one);
    ShareFetchResult result;
    reply.items.resize(offered_.size());
    for (std::size_t i = 0; i < offered_.size(); ++i) {
      if (reply.items[i].empty()) continue;
      adapt_retry_size(reading_[i], offered_[i], reply.items[i]);
      Buffer batches = acquired_batches(offered_[i], reply.items[i]);
      result.items.push_back({reading_[i].id, {}, std::move(reply.items[i]), std::move(batches)});
    }
    offered_.clear();
    if (result.items.empty()) return next_round(true);
    if (session_->closed_) return give_back(result);
    adapt_read_size(result);
    finish(std::move(result));
  }

  void give_back(const ShareFetchResult& result) {
    AcknowledgeShares undo{session_->ref_};
    for (const ShareFetched& one : result.items)
      for (const ShareRange& range : one.acquired)
        undo.items.push_back({one.id, {{range.begin, range.end, ShareVerdict::undo}}});
    session_->service_.send(std::move(undo),
                            [self = shared_from_this()](const auto&) { self->finish({}); });
  }

  // Reads a few times what it can acquire, because other members may take the first records.
  void adapt_read_size(const ShareFetchResult& result) const {
    std::int64_t size = 0;
    std::int64_t records = 0;
    for (const ShareFetched& one : result.items) {
      size += std::ssize(one.batches);
      for (const ShareRange& range : one.acquired) records += range.end - range.begin;
    }
    session_->read_bytes_ = static_cast<std::int32_t>(std::clamp<std::int64_t>(
        records < request_.records_max ? read_bytes_max : 4 * size, 64 << 10, read_bytes_max));
  }

  void next_round(bool has_moved) {
    if (session_->closed_) return finish({});
    if (time_left() > Millis(0) || (has_moved && ++late_rounds_ <= late_rounds_max))
      return locate();
    finish({});
  }

  void finish(ShareFetchResult result) {
    offered_.clear();
    for (auto& [id, status] : failed_) result.items.push_back({id, std::move(status)});
    std::exchange(done_, nullptr)(std::move(result));
  }

  const std::shared_ptr<ShareSession> session_;
  GroupSettings settings_;
  const ShareFetch request_;
  const Clock::time_point deadline_;
  Done<ShareFetchResult> done_;
  std::vector<SharePosition> reading_;     // what the current step is about
  std::vector<Buffer> offered_;            // their batches, during acquire()
  std::vector<SharePosition> beyond_end_;  // these wait for a rewind, or for the log to grow
  std::vector<DeletedShares> deleted_;     // what the offers pass, during acquire()
  std::map<ShareId, Status> failed_;
  std::uint64_t rounds_ = 0;
  int late_rounds_ = 0;
  // The coordinator has cut the current read short, so a partition may not have answered yet.
  std::shared_ptr<std::atomic<bool>> moved_;

  std::atomic<bool> cancelled_{false};
  std::mutex mutex_;
  Cancel interrupt_;
  std::uint64_t interrupt_round_ = 0;
};

ShareSession::ShareSession(Service& service, Service& reader, std::string group, std::string member,
                           GroupSettings defaults, bool outlasts_node)
    : service_(service),
      reader_(reader),
      ref_{std::move(group), std::move(member), service.options().environment->random(),
           outlasts_node},
      defaults_(std::move(defaults)),
      copier_(std::make_shared<DeadLetterCopier>(service, ref_)) {}

Cancel ShareSession::fetch(ShareFetch request, Done<ShareFetchResult> done) {
  if (cancel_) cancel_();
  // The first partition is served first, so they take turns.
  if (auto& ids = request.partitions; !ids.empty())
    std::rotate(ids.begin(), ids.begin() + static_cast<std::ptrdiff_t>(fetches_++ % ids.size()),
                ids.end());
  const auto fetcher =
      std::make_shared<Fetcher>(shared_from_this(), std::move(request), std::move(done));
  Cancel cancel = cancel_ = [weak = std::weak_ptr(fetcher)] {
    if (const auto running = weak.lock()) running->cancel();
  };
  fetcher->locate();
  return cancel;
}

void ShareSession::acknowledge(std::vector<ShareVerdicts> items, Done<ItemErrors> done) {
  if (items.empty() && !closed_) return done({});
  const GroupSettings now = settings();
  ShareRetryRules rules = now.retry_rules();
  rules.waiting_max = ShareRetryRules().waiting_max;  // the coordinator uses its own
  bool has_retries = rules != ShareRetryRules();
  std::vector<ShareId> failed;
  for (const ShareVerdicts& item : items) {
    has_retries = has_retries || item.delay.has_value();
    const bool fails = std::ranges::any_of(item.ranges, [](const ShareVerdicts::Range& range) {
      return range.verdict == ShareVerdict::release || range.verdict == ShareVerdict::reject;
    });
    if (fails && !rules.dead_letter_topic.empty()) failed.push_back(item.id);
  }
  AcknowledgeShares request{ref_, std::move(items), now.may_renew ? now.lock_duration : Millis(0),
                            closed_};
  if (!has_retries) return service_.send(std::move(request), std::move(done));
  service_.send(
      AcknowledgeSharesV2{std::move(request), std::move(rules)},
      [copier = copier_, failed = std::move(failed), done = std::move(done)](ItemErrors result) {
        if (result.error == Errc::none) copier->copy(failed);
        done(std::move(result));
      });
}

// Trimming a dead-letter topic is the way to discard letters.
void ShareSession::note_deleted(const DeletedShares& deleted) {
  if (ref_.group.starts_with(resend_group_prefix)) return;
  log_to(service_.options(), LogLevel::warn, "share_records_deleted",
         {{"group", ref_.group},
          {"topic", deleted.partition.topic},
          {"partition", std::int64_t{deleted.partition.partition}},
          {"offset", deleted.begin},
          {"end_offset", deleted.end}});
  const std::lock_guard lock(deleted_mutex_);
  const auto known = std::ranges::find(deleted_, deleted.partition, &DeletedShares::partition);
  if (known == deleted_.end()) return deleted_.push_back(deleted);
  known->end = deleted.end;
}

std::vector<DeletedShares> ShareSession::take_deleted() {
  const std::lock_guard lock(deleted_mutex_);
  return std::exchange(deleted_, {});
}

void ShareSession::restrict_dead_letters(std::string topic) {
  copier_->restrict_to(std::move(topic));
}

void ShareSession::await_dead_letters(Millis timeout) {
  const auto idle = std::make_shared<std::promise<void>>();
  const auto future = idle->get_future();
  copier_->when_idle([idle] { idle->set_value(); });
  future.wait_for(timeout);
}

void ShareSession::close(std::vector<ShareVerdicts> items, Done<ItemErrors> done) {
  closed_ = true;
  if (cancel_) cancel_();
  acknowledge(std::move(items), std::move(done));
}

void ShareSession::interrupt(Done<ItemErrors> done) {
  closed_ = true;
  if (cancel_) cancel_();
  service_.send(AcknowledgeShares{ref_, {}, AcknowledgeShares::node_stops, true}, std::move(done));
}

}  // namespace varve::inline v0::stream
