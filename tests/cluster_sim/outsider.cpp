#include "cluster_sim/outsider.hpp"

namespace varve::cluster_sim {
namespace {

Call<stream::ProduceResult>::Start producing(const stream::ProduceRequest& request) {
  return [request](stream::Service& service, const stream::Done<stream::ProduceResult>& done) {
    service.produce(request, done);
  };
}

}  // namespace

bool is_transient(stream::Errc error) {
  using enum stream::Errc;
  constexpr std::array all{unknown_topic_or_partition, leader_not_available,
                           not_leader_or_follower,     request_timed_out,
                           broker_not_available,       coordinator_load_in_progress,
                           coordinator_not_available,  not_coordinator,
                           not_enough_replicas,        not_enough_replicas_after_append,
                           concurrent_transactions,    storage_error,
                           unstable_offset_commit};
  return std::ranges::find(all, error) != all.end();
}

void Outsider::start(World& world, std::function<void(Outsider&)> session) {
  scheduler().spawn(*simos::this_thread->process, [&world, session = std::move(session)] {
    for (Time until{};; scheduler().sleep(1s)) {
      Outsider client(world);
      client.straggles_until = until;
      try {
        client.pace(100ms);
        session(client);
      } catch (const Undone&) {
        count("client.undone");
        client.straggles_until = scheduler().now() + 90s;
      }
      until = client.straggles_until;
    }
  });
}

void Outsider::check_era() const {
  if (world.era != era_) throw Undone();
}

void Outsider::pace(Time interval) const {
  do {
    scheduler().sleep(scheduler().vary(world.features.paced(interval)));
  } while (!world.clients_write);
  check_era();
}

void Outsider::require(bool holds, std::string_view rule, std::string_view evidence) const {
  check_era();
  if (holds) return;
  if (world.repairs.may_lack_replicas()) throw Undone();
  violate(rule, evidence);
}

void Outsider::require_success(stream::Errc error, std::string_view request) const {
  require(error == stream::Errc::none, "a valid request is not refused",
          fmt::format("{} gets {}", request, to_text(error)));
}

Route Outsider::route_to(Owner owner, bool must_be_direct) {
  int& number =
      nodes_.try_emplace(owner, pick_number(random(), 1, world.features.nodes)).first->second;
  for (; world.node(number).session() == 0; number = number % world.features.nodes + 1)
    scheduler().sleep(100ms);
  check_era();
  const bool is_late = random().one_in(150);
  return {
      &world.node(number), must_be_direct || !random().one_in(3),
      is_late ? pick_number(random(), 4, 12) * 1s : scheduler().vary(world.features.link_latency)};
}

bool Outsider::see_outcome(Owner owner, const Route& route, std::optional<stream::Errc> error) {
  check_era();
  if (error && !is_transient(*error)) return true;
  note(Detail::events, fmt::format("outsider: n{} replies {}", route.node->host.id,
                                   error ? to_text(*error) : "nothing"));
  // A node forwards a request for 30 s, and a paused one runs it when it resumes.
  if (!error || *error == stream::Errc::request_timed_out || !route.is_direct)
    straggles_until = scheduler().now() + 90s;
  if (!error) count("client.gave_up_waiting");
  if (error != stream::Errc::concurrent_transactions &&
      error != stream::Errc::unstable_offset_commit)
    nodes_[owner] = route.node->host.id % world.features.nodes + 1;
  scheduler().sleep(scheduler().vary(150ms));
  return false;
}

Call<stream::ProduceResult> Outsider::start_produce(const Route& route, const Batch& batch,
                                                    const stream::ProduceRequest& request) {
  return {route, producing(request), [&its = world, batch](const stream::ProduceResult& result) {
            if (result.status.ok()) see_stored(its, batch, result.base_offset);
          }};
}

stream::ProduceResult Outsider::produce(const Batch& batch, const stream::ProduceRequest& request) {
  return repeat<stream::ProduceResult>(batch.to, !request.transactional_id.empty(),
                                       producing(request),
                                       [&its = world, batch](const stream::ProduceResult& result) {
                                         see_stored(its, batch, result.base_offset);
                                       });
}

void Outsider::require_refusal(const char* what, PartitionId to,
                               const stream::ProduceRequest& request,
                               std::optional<stream::Errc> error) {
  const auto result =
      repeat<stream::ProduceResult>(to, !request.transactional_id.empty(), producing(request), {});
  require(!result.status.ok(), "an invalid request is refused",
          fmt::format("a batch with {} is at offset {} of {}", what, result.base_offset,
                      world.ledger.partitions()[to].name()));
  require(error.value_or(result.status.code) == result.status.code,
          "a refusal has Kafka's error code",
          fmt::format("a batch with {} gets {}", what, to_text(result.status.code)));
  count("client.refused");
}

stream::FetchedPartition Outsider::fetch(PartitionId from, std::int64_t offset,
                                         stream::Isolation isolation) {
  using Reply = stream::FetchedPartition;
  const stream::FetchRequest request{
      {{address_of(from), offset, pick<int>(random(), {1, 3000, 20'000})}}, isolation, 100ms};
  const auto begin = [request](stream::Service& service, const stream::Done<Reply>& done) {
    service.fetch(request, [done](stream::FetchResult all) { done(std::move(all.at(0))); });
  };
  // The archive may have lost the records for good.
  for (int left = 20;; --left) {
    const Route route = route_to(from);
    const Call<Reply> call(route, begin);
    const std::optional<Reply>& reply = call.await(patience);
    const Time before = straggles_until;
    const bool is_final =
        see_outcome(from, route, reply ? std::optional(reply->status.code) : std::nullopt);
    straggles_until = before;
    if (reply && (is_final || left <= 0)) return *reply;
  }
}

stream::ProducerId Outsider::init_producer(const stream::InitProducer& request) {
  const auto reply = ask(request);
  require_success(reply.status.code, "InitProducer");
  if (!world.issued_producers.emplace(reply.producer.id, reply.producer.epoch).second)
    violate("an id is never issued twice",
            fmt::format("producer {} with epoch {}", reply.producer.id, reply.producer.epoch));
  return reply.producer;
}

}  // namespace varve::cluster_sim
