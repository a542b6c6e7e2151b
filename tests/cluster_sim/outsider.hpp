// Outsider: a client on a machine of its own. It outlives brokers, reaches all of them also when
// they are cut off, and sends the requests that a Kafka client would. Some of them arrive late.
#pragma once

#include "cluster_sim/remote.hpp"
#include "cluster_sim/writes.hpp"

namespace varve::cluster_sim {

// Whether Kafka's clients repeat the request. Any other error is a refusal.
bool is_transient(stream::Errc error);

template <class Reply>
stream::Errc error_of(const Reply& reply) {
  if constexpr (std::is_same_v<Reply, stream::Errc>) {
    return reply;
  } else if constexpr (requires { reply.status; }) {
    return reply.status.code;
  } else if constexpr (std::is_same_v<Reply, stream::ItemErrors>) {
    return reply.error != stream::Errc::none ? reply.error : reply.items.at(0);
  } else if constexpr (std::is_same_v<Reply, stream::FetchOffsetsResult>) {
    return reply.error != stream::Errc::none || reply.offsets.empty() ? reply.error
                                                                      : reply.offsets[0].error;
  } else {
    return reply.error;
  }
}

class Outsider {
 public:
  using Owner = std::optional<PartitionId>;  // its leader, or else the coordinator
  template <class Reply>
  using OnReply = std::function<void(const Reply&)>;
  // Thrown once a loss or a restore may have undone what the client has been told.
  struct Undone {};

  explicit Outsider(World& its_world) : world(its_world), era_(world.era) {}

  // Calls `session` again and again, each time with a new Outsider, in a new thread.
  static void start(World& world, std::function<void(Outsider&)> session);

  static Random& random() { return scheduler().random(); }
  PartitionId any_partition() const { return random().below(world.ledger.partitions().size()); }
  stream::TopicPartition address_of(PartitionId id) const {
    return world.ledger.partitions()[id].address();
  }
  // Also waits while the clients are paused.
  void pace(Time interval) const;

  // Sends the request until it succeeds or is refused. `on_success` runs at that very moment.
  template <class R, class Reply = typename R::Reply>
  Reply ask(const R& request, Owner owner = {},
            const std::type_identity_t<OnReply<Reply>>& on_success = {}) {
    return repeat<Reply>(
        owner, false,
        [request](stream::Service& service, const stream::Done<Reply>& done) {
          service.send(request, done);
        },
        on_success);
  }
  stream::ProduceResult produce(const Batch& batch, const stream::ProduceRequest& request);
  // The batch must not be stored. The ledger must know that already.
  void require_refusal(const char* what, PartitionId to, const stream::ProduceRequest& request,
                       std::optional<stream::Errc> error = {});
  stream::FetchedPartition fetch(PartitionId from, std::int64_t offset,
                                 stream::Isolation isolation);
  stream::ProducerId init_producer(const stream::InitProducer& request);

  // One attempt, for several requests at once.
  Route route_to(Owner owner, bool must_be_direct = false);
  Call<stream::ProduceResult> start_produce(const Route& route, const Batch& batch,
                                            const stream::ProduceRequest& request);
  // Returns whether the reply is final. Otherwise the next attempt goes elsewhere.
  bool see_outcome(Owner owner, const Route& route, std::optional<stream::Errc> error);

  // These violate(), or throw Undone.
  void require(bool holds, std::string_view rule, std::string_view evidence) const;
  void require_success(stream::Errc error, std::string_view request) const;

  World& world;
  Time patience = 4s;
  Time straggles_until{};  // an attempt without a reply may still take effect

 private:
  template <class Reply>
  Reply repeat(Owner owner, bool must_be_direct, const typename Call<Reply>::Start& begin,
               const OnReply<Reply>& on_success) {
    for (;;) {
      const Route route = route_to(owner, must_be_direct);
      const Call<Reply> call(route, begin, [on_success](const Reply& reply) {
        if (on_success && error_of(reply) == stream::Errc::none) on_success(reply);
      });
      const std::optional<Reply>& reply = call.await(patience);
      if (see_outcome(owner, route, reply ? std::optional(error_of(*reply)) : std::nullopt))
        return *reply;
    }
  }
  void check_era() const;

  const std::uint64_t era_;
  std::map<Owner, int> nodes_;  // that it takes for the owners
};

// The sessions of each kind of client.
void produce_in_sequence(Outsider& client);
void inspect_partitions(Outsider& client);
void trim_partitions(Outsider& client);
void keep_offsets(Outsider& client);
void join_classic_group(Outsider& client);
void join_consumer_group(Outsider& client);
std::function<void(Outsider&)> read_process_write();

}  // namespace varve::cluster_sim
