// An idempotent producer with up to five batches in flight, and Kafka's rules for its sequences.
#include "cluster_sim/outsider.hpp"

namespace varve::cluster_sim {
namespace {

class Sequence {
 public:
  Sequence(Outsider& client, PartitionId to, stream::ProducerId producer)
      : client_(client), world_(client.world), to_(to), producer_(producer) {}

  void act() {
    const std::uint64_t choice = stored_.empty() ? 99 : Outsider::random().below(12);
    if (choice <= 1) return repeat_old_batch();
    if (choice == 2) return send_invalid("a gap in its sequence", producer_, next_ + 100'000);
    if (choice != 3) return send_batches();
    // A client may raise the epoch of a producer without transactions by itself.
    const stream::ProducerId old = producer_;
    const std::int32_t old_next = std::exchange(next_, 0);
    ++producer_.epoch;
    stored_.clear();
    send_batches();
    send_invalid("an old epoch", old, old_next);
  }

 private:
  static constexpr int window = 5;
  struct Sent {
    Batch batch;
    stream::ProduceRequest request;
  };

  void send_batches() {
    std::deque<Sent> waiting;
    // A partition accepts any sequence from a producer that it does not know.
    for (int left = stored_.empty() ? 1 : pick_number(Outsider::random(), 1, window); left > 0;
         --left) {
      const Batch batch = draw_batch(world_, world_.ledger.begin_write(false), to_, 4);
      waiting.push_back(
          {batch, request_for(world_, batch, {.producer = producer_, .base_sequence = next_})});
      next_ += batch.size();
    }
    while (!waiting.empty()) attempt(waiting);
    count("client.sequence_continued");
  }

  void attempt(std::deque<Sent>& waiting) {
    const Route route = client_.route_to(to_);
    std::vector<Call<stream::ProduceResult>> calls;
    calls.reserve(waiting.size());
    count("request.produce");
    for (const Sent& one : waiting)
      calls.push_back(client_.start_produce(route, one.batch, one.request));
    if (calls.size() > 1) count("client.pipelined");
    for (const auto& call : calls) {
      const auto& reply = call.await(client_.patience);
      if (!client_.see_outcome(to_, route,
                               reply ? std::optional(reply->status.code) : std::nullopt))
        return;
      // It may have overtaken a batch that was refused once, and then stored from another attempt.
      if (&call != &calls.front() &&
          reply->status.code == stream::Errc::out_of_order_sequence_number)
        return;
      client_.require_success(reply->status.code, "the next batch: " + reply->status.message);
      const std::int64_t end =
          std::exchange(end_, reply->base_offset + waiting.front().batch.size());
      client_.require(reply->base_offset >= end, "a producer's batches stay in order",
                      world_.ledger.describe(waiting.front().batch.records[0]));
      stored_.push_back(std::move(waiting.front()));
      waiting.pop_front();
      if (stored_.size() > window) stored_.pop_front();
    }
  }

  // The ledger notices another offset.
  void repeat_old_batch() {
    const Sent& old = stored_[Outsider::random().below(stored_.size())];
    const auto reply = client_.produce(old.batch, old.request);
    client_.require_success(reply.status.code, "a repeated batch: " + reply.status.message);
    count("client.repeated");
  }

  void send_invalid(const char* what, stream::ProducerId producer, std::int32_t sequence) {
    // After a lost cache the partition may not know the producer, and the request may be late.
    if (world_.ledger.partitions()[to_].topic.flush_ms > 0) return;
    const WriteId write = world_.ledger.begin_write(false);
    world_.ledger.refuse(write);
    const Batch batch = draw_batch(world_, write, to_, 1);
    client_.require_refusal(
        what, to_, request_for(world_, batch, {.producer = producer, .base_sequence = sequence}),
        producer == producer_ ? stream::Errc::out_of_order_sequence_number
                              : stream::Errc::invalid_producer_epoch);
  }

  Outsider& client_;
  World& world_;
  PartitionId to_;
  stream::ProducerId producer_;
  std::int32_t next_ = 0;
  std::int64_t end_ = 0;
  std::deque<Sent> stored_;  // the last ones
};

}  // namespace

void produce_in_sequence(Outsider& client) {
  // The first producer is mostly idle, so its state must outlast rolls, deletions and restarts.
  const std::array producers{client.init_producer({}), client.init_producer({})};
  std::map<std::pair<std::size_t, PartitionId>, Sequence> sequences;
  for (;; client.pace(1500ms)) {
    const std::size_t which = Outsider::random().one_in(6) ? 0 : 1;
    const PartitionId to = client.any_partition();
    sequences.try_emplace({which, to}, client, to, producers.at(which)).first->second.act();
  }
}

}  // namespace varve::cluster_sim
