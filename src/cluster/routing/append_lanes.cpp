#include "cluster/routing/append_lanes.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "stream/base/memory_shares.hpp"
#include "stream/format/batch.hpp"

namespace varve::inline v0::cluster::routing {
namespace {

// A leader recognizes a retry only among the last batches of a producer.
constexpr std::size_t call_batches_max = 32;
constexpr std::size_t call_batch_bytes_max = std::size_t{8} << 20;
constexpr Millis producer_id_wait{5000};

std::size_t queued_bytes(const stream::ProduceRequest& request) {
  constexpr std::size_t overhead = 512;
  return request.batch.size() + overhead;
}

bool may_have_stored(Errc error) {
  return error == Errc::request_timed_out || error == Errc::not_enough_replicas_after_append ||
         error == Errc::storage_error || error == Errc::broker_not_available ||
         error == Errc::unknown_server_error;
}

bool may_succeed_later(Errc error) {
  return is_moving(error) || error == Errc::unknown_topic_or_partition ||
         error == Errc::not_enough_replicas || error == Errc::not_enough_replicas_after_append ||
         error == Errc::storage_error;
}

// Returns the number of records. The batch is copied, because the caller's must not change.
std::int32_t set_producer(stream::ProduceRequest& request, stream::ProducerId producer,
                          std::int32_t sequence) {
  const auto copy = std::make_shared<Buffer>(request.batch.begin(), request.batch.end());
  stream::BatchHeader header = *stream::parse_batch_header(*copy);
  header.producer = producer;
  header.base_sequence = sequence;
  stream::seal_batch(*copy, header);
  request.batch = *copy;
  request.owner = copy;
  return header.count;
}

}  // namespace

void AppendLanes::produce(stream::ProduceRequest request, Done<stream::ProduceResult> done) {
  const Router::Route route = router_.locate(request.to);
  if (route.is_final) return done({route.status});
  const stream::TopicPtr topic = router_.direct().catalog().topic(request.to.topic);
  if (!topic) return done({{Errc::leader_not_available, route.status.message}});
  const std::size_t size = queued_bytes(request);
  Pending batch{std::move(request), std::move(done), topic->id,
                Clock::now() + router_.retry_time()};
  if (const auto header = stream::parse_batch_header(batch.request.batch)) {
    batch.begins_sequence = header->base_sequence == 0;
    if (header->producer.id >= 0)
      batch.kind = Pending::Kind::idempotent;
    else if (header->size == batch.request.batch.size() && !header->transactional() &&
             header->count > 0 && stream::has_valid_crc(batch.request.batch))
      batch.kind = Pending::Kind::anonymous;
  }

  drop_unused_lanes();
  std::unique_lock lock(mutex_);
  LanePtr& found = lanes_[batch.request.to];
  if (!found) found = std::make_shared<Lane>(Lane{batch.request.to});
  const LanePtr lane = found;
  // A native Producer has up to 16 MiB in flight, and one stalled partition must not take it all.
  const auto budget = std::max<std::uint64_t>(
      stream::memory_share::forwarding.of(router_.context().options), 32u << 20);
  if (lane->bytes >= std::min<std::uint64_t>(lane_bytes_max, budget / 4 * 3) || bytes_ >= budget) {
    lock.unlock();
    return batch.done({{Errc::leader_not_available,
                        "too many records wait for their leaders at this node; retry later"}});
  }
  lane->bytes += size;
  bytes_ += size;
  lane->waiting.push_back(std::move(batch));
  if (std::exchange(lane->busy, true)) return;
  lock.unlock();
  pump(lane);
}

// A lane keeps its sequence for as long as its topic exists.
void AppendLanes::drop_unused_lanes() {
  std::vector<TopicPartition> partitions;
  {
    const std::lock_guard lock(mutex_);
    if (lanes_.size() < sweep_at_) return;
    sweep_at_ = 2 * lanes_.size();
    for (const auto& [partition, lane] : lanes_) partitions.push_back(partition);
  }
  std::erase_if(partitions, [&](const auto& one) { return !router_.locate(one).is_final; });
  const std::lock_guard lock(mutex_);
  for (const TopicPartition& partition : partitions) {
    const auto found = lanes_.find(partition);
    if (found != lanes_.end() && !found->second->busy) lanes_.erase(found);
  }
  sweep_at_ = std::max<std::size_t>(2 * lanes_.size(), 1024);
}

// Returns false, and ends the busy state, if there is nothing to send.
bool AppendLanes::take_waiting(Lane& lane) {
  const std::lock_guard lock(mutex_);
  for (Pending& batch : lane.waiting) lane.sending.push_back(std::move(batch));
  lane.waiting.clear();
  lane.busy = !lane.sending.empty();
  return lane.busy;
}

void AppendLanes::pump(const LanePtr& lane) {
  if (!take_waiting(*lane)) return;
  const Router::Route route = router_.locate(lane->partition);
  if (route.node < 0) return retry(lane, route.status, route.is_final);
  if (Pending& first = lane->sending.front(); !router_.direct().catalog().topic(first.topic_id)) {
    finish(*lane, first, {{Errc::unknown_topic_or_partition, "the topic was deleted"}});
    lane->sending.pop_front();
    return router_.context().executor.post([self = shared_from_this(), lane] { self->pump(lane); });
  }
  // A new leader holds back a producer that it does not know unless its sequence begins at 0.
  const stream::Uuid& topic_id = lane->sending.front().topic_id;
  const bool is_new_topic = std::exchange(lane->topic_id, topic_id) != topic_id;
  if ((is_new_topic && lane->producer.id >= 0) ||
      (lane->has_gap && std::ranges::none_of(lane->sending, is_stamped)))
    restart_sequence(*lane);
  if (!find_producer(lane)) return;
  router_.attempt(
      route.node, lane->partition, std::make_shared<const Call>(make_call(*lane)),
      Router::usual_timeout,
      [self = shared_from_this(), lane](Reply reply) {
        self->on_results(lane, std::move(reply.get<ProduceCall::Reply>()));
      },
      &lane->ticket);
}

// Returns false if the lane has to wait. Lanes do not wait for a coordinator that has failed them.
bool AppendLanes::find_producer(const LanePtr& lane) {
  if (lane->producer.id >= 0 || lane->sending.front().kind != Pending::Kind::anonymous) return true;
  std::unique_lock lock(mutex_);
  if (producer_id_ >= 0) {
    lane->producer = {producer_id_, 1};  // a leader that is short of memory refuses epoch 0 first
    return true;
  }
  const bool waits = !asked_in_vain_;
  if (waits) parked_.push_back(lane);
  if (std::exchange(asking_, true)) return !waits;
  lock.unlock();
  router_.request(std::nullopt, stream::InitProducer{},
                  [self = shared_from_this()](const auto& result) { self->on_producer(result); },
                  {producer_id_wait, producer_id_wait});
  return !waits;
}

void AppendLanes::on_producer(const stream::InitProducerResult& result) {
  stream::Deferred after;
  const std::lock_guard lock(mutex_);
  asking_ = false;
  asked_in_vain_ = !result.status.ok();
  if (result.status.ok()) producer_id_ = result.producer.id;
  for (const LanePtr& lane : std::exchange(parked_, {})) after.add([this, lane] { pump(lane); });
}

// A leader accepts any sequence from a producer that it does not know, so nothing follows a
// producer's first batch until that is stored.
ProduceCall AppendLanes::make_call(Lane& lane) {
  ProduceCall call{lane.sending.front().topic_id, {}, lane.sending.front().request.purpose};
  std::size_t size = 0;
  for (Pending& batch : lane.sending) {
    size += batch.request.batch.size();
    const bool first = call.batches.empty();
    if (!first && (size > call_batch_bytes_max || batch.topic_id != call.topic_id)) break;
    if (batch.request.purpose != call.purpose) break;
    if (batch.kind == Pending::Kind::anonymous && lane.producer.id >= 0) stamp(lane, batch);
    const bool alone = batch.kind == Pending::Kind::anonymous;
    if (alone && !first) break;
    call.batches.push_back(batch.request);
    if (alone || batch.begins_sequence || call.batches.size() == call_batches_max) break;
  }
  return call;
}

void AppendLanes::stamp(Lane& lane, Pending& batch) {
  const std::int32_t count = set_producer(batch.request, lane.producer, lane.next_sequence);
  batch.kind = Pending::Kind::stamped;
  batch.begins_sequence = lane.next_sequence == 0;
  lane.next_sequence =
      static_cast<std::int32_t>((std::int64_t{lane.next_sequence} + count) & 0x7FFF'FFFF);
}

void AppendLanes::on_results(const LanePtr& lane, std::vector<stream::ProduceResult> results) {
  std::optional<Status> blocked;  // why the first batch that remains does
  bool restart = false;
  for (std::size_t i = 0; i < results.size(); ++i) {
    Pending& batch = lane->sending[i];
    const Errc error = results[i].status.code;
    if (may_succeed_later(error)) lane->ticket = {};
    const bool out_of_order = error == Errc::out_of_order_sequence_number ||
                              (error == Errc::invalid_producer_epoch && is_stamped(batch));
    batch.maybe_stored = batch.maybe_stored || may_have_stored(error);
    const bool repeatable =
        !batch.maybe_stored || is_stamped(batch) || batch.kind == Pending::Kind::idempotent;
    // A job that waits here is locked, which would hold up the steps that free space.
    const bool may_wait =
        error != Errc::storage_error || batch.request.purpose == stream::Purpose::records;
    if (may_succeed_later(error) && repeatable && may_wait) {
      if (!blocked) blocked = results[i].status;
    } else if (out_of_order && blocked) {
      continue;
    } else if (out_of_order && is_stamped(batch) && (lane->has_gap || !batch.maybe_stored)) {
      restart = true;
      batch.maybe_stored = false;
    } else {
      finish(*lane, batch, std::move(results[i]));
    }
  }
  std::erase_if(lane->sending, [](const Pending& batch) { return !batch.done; });
  if (restart) restart_sequence(*lane);
  if (blocked || restart)
    return retry(lane, blocked.value_or(Status{Errc::out_of_order_sequence_number}), false);
  lane->failures = 0;
  router_.context().executor.post([self = shared_from_this(), lane] { self->pump(lane); });
}

// The leader lacks a batch that has failed for good, so it has stored none of those after it. They
// are numbered again in the next epoch, which also fences delayed copies.
void AppendLanes::restart_sequence(Lane& lane) {
  for (Pending& batch : lane.sending) {
    if (!is_stamped(batch)) continue;
    set_producer(batch.request, {}, -1);
    batch.kind = Pending::Kind::anonymous;
    batch.maybe_stored = false;
  }
  lane.next_sequence = 0;
  lane.has_gap = false;
  if (lane.producer.epoch < std::numeric_limits<std::int16_t>::max() - 1) {
    ++lane.producer.epoch;
    return;
  }
  const std::lock_guard lock(mutex_);
  if (std::exchange(lane.producer, {}).id == producer_id_) producer_id_ = -1;
}

// Dead letters and resent jobs may end the shortage of space for which the first batch waits. They
// go without the lane's producer, whose sequence has to wait for that batch.
void AppendLanes::let_jobs_overtake(Lane& lane) {
  take_waiting(lane);
  for (Pending& batch : lane.sending)
    if (batch.request.purpose != stream::Purpose::records && batch.kind == Pending::Kind::anonymous)
      batch.kind = Pending::Kind::overtaking;
  std::stable_partition(lane.sending.begin(), lane.sending.end(),
                        [](const Pending& one) { return one.kind == Pending::Kind::overtaking; });
}

void AppendLanes::retry(const LanePtr& lane, const Status& why, bool is_final) {
  // To a caller, broker_not_available means that its own broker is closed.
  const Status status = !is_final && why.code == Errc::broker_not_available
                            ? Status{Errc::leader_not_available, "the leader is closing"}
                            : why;
  Batches& batches = lane->sending;
  for (const auto now = Clock::now();
       !batches.empty() && (is_final || batches.front().deadline <= now); batches.pop_front())
    finish(*lane, batches.front(), {status});
  if (why.code == Errc::storage_error && !batches.empty()) let_jobs_overtake(*lane);
  router_.later(backoff(lane->failures++), [self = shared_from_this(), lane] { self->pump(lane); });
}

// Leaves `batch.done` empty.
void AppendLanes::finish(Lane& lane, Pending& batch, stream::ProduceResult result) {
  Status& status = result.status;
  lane.has_gap = lane.has_gap || (is_stamped(batch) && !status.ok());
  if (!status.ok() && batch.maybe_stored) {
    if (!may_have_stored(status.code) ||
        (status.code == Errc::broker_not_available && !router_.direct().is_closed()))
      status.code = Errc::request_timed_out;
    status.message += "; the records may or may not be stored";
  }
  stream::Deferred after;
  after.reply(batch.done, std::move(result));
  const std::lock_guard lock(mutex_);
  lane.bytes -= queued_bytes(batch.request);
  bytes_ -= queued_bytes(batch.request);
  batch.request.owner.reset();
}

}  // namespace varve::inline v0::cluster::routing
