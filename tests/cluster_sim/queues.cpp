#include "cluster_sim/queues.hpp"

#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "cluster_sim/world.hpp"
#include "stream/api/service.hpp"
#include "stream/format/records.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::cluster_sim {
namespace {

constexpr const char* dead_letter_topic = "dead";
constexpr std::uint32_t job_deliveries_max = 5;
constexpr int jobs_waiting_max = 6;                    // enough for a stored page
constexpr std::chrono::milliseconds job_backoff = 5s;  // it doubles once
constexpr std::chrono::milliseconds job_delay = 15s;
constexpr Time job_clock_tolerance = 2s;  // between the nodes' estimates of the date

}  // namespace

Result<void> QueueLedger::work_on(Ledger& ledger, stream::ShareConsumer& consumer,
                                  const stream::SharedMessage& message, RecordId id) {
  Job& job = jobs_[id];
  const Time now = scheduler().now();
  const std::uint32_t delivery = message.delivery_count;
  if (trusts_clocks_ && !ledger.may_be_lost(id) && delivery > job.released_delivery &&
      now + job_clock_tolerance < job.due)
    violate("a delayed record is not delivered early", ledger.describe(id));
  job.is_owed = true;
  job.origin = ledger.may_be_lost(id) ? ""
                                      : fmt::format("{}/{}/{}", message.topic, message.partition,
                                                    message.record.offset.value);
  Random& random = scheduler().random();
  const bool always_fails = id % 16 == 0;
  const bool is_frozen = now < frozen_until_;
  if (is_frozen ? freeze_ == Freeze::reject : !always_fails && !random.one_in(6)) {
    const bool rejects = is_frozen || random.one_in(8);
    (rejects ? job.may_be_rejected : job.may_be_accepted) = true;
    VARVE_TRY(consumer.acknowledge(
        message.location(), rejects ? stream::Disposition::reject : stream::Disposition::accept));
    VARVE_TRY(consumer.commit());
    ledger.accept(id);  // neither is delivered again
    count(rejects ? "client.rejected" : "client.shared");
    return {};
  }
  const bool has_own_delay = is_frozen || random.one_in(3);
  const auto delay =
      is_frozen ? std::chrono::ceil<std::chrono::milliseconds>(frozen_until_ - now) : job_delay;
  VARVE_TRY(has_own_delay ? consumer.release_after(message.location(), delay)
                          : consumer.acknowledge(message.location(), stream::Disposition::release));
  VARVE_TRY(consumer.commit());
  job.released_delivery = delivery;
  job.due = now + (has_own_delay ? delay : job_backoff * (delivery == 1 ? 1 : 2));
  count("client.delayed");
  return {};
}

void QueueLedger::see_dead_letter(const Ledger& ledger, const RecordView& letter) {
  const auto header = [&](const std::string& name) {
    return text(
        letter.headers.find("__dlq.errors." + name).value_or(Header()).value.value_or(Bytes()));
  };
  const std::string origin =
      fmt::format("{}/{}/{}", header("topic"), header("partition"), header("offset"));
  const auto id = id_of(letter);
  if (!id || !Contents(*id, 0, ledger.record(*id).shape).has_value_of(letter))
    violate("records are unchanged", "the dead letter of " + origin);
  Job& job = jobs_[*id];
  if (!job.origin.empty() && job.origin != origin)
    violate("a dead letter names its record", origin + " instead of " + job.origin);
  const bool has_failed = header("message") == "rejected"
                              ? job.may_be_rejected
                              : header("delivery.count") == std::to_string(job_deliveries_max);
  if (!has_failed) violate("only failed jobs become dead letters", origin);
  if (!std::exchange(job.is_dead_letter, true)) count("client.dead_letters");
}

std::optional<RecordId> QueueLedger::first_unfinished(const Ledger& ledger) const {
  for (const auto& [id, job] : jobs_)
    if (job.is_owed && !job.may_be_accepted && !job.is_dead_letter && ledger.must_be_worked_on(id))
      return id;
  return std::nullopt;
}

void QueueLedger::drop_promises() {
  for (auto& [id, job] : jobs_) job = {.may_be_rejected = job.may_be_rejected};
}

// A killed consumer's locks stay until they end.
JobLocks::~JobLocks() {
  std::erase_if(world_.queue.locks_, [this](const auto& one) { return one.second.node == node_; });
}

void JobLocks::take(RecordId id, Time asked_at) {
  constexpr Time lock_duration = 30s;
  auto& lock = world_.queue.locks_[id];
  if (scheduler().now() < lock.until && !world_.ledger.may_be_lost(id) &&
      !world_.repairs.may_lack_replicas())
    violate("a locked record is not delivered again", world_.ledger.describe(id));
  // The consumers of a single node lose their locks with it.
  lock = {node_, world_.node(node_).membership ? asked_at + lock_duration : Time()};
}

void JobLocks::give_up(RecordId id) {
  auto& locks = world_.queue.locks_;
  if (const auto found = locks.find(id); found != locks.end() && found->second.node == node_)
    locks.erase(found);
}

void notice_full_queue(stream::Broker& broker) {
  for (const stream::Finding& one : broker.service()->direct().own_findings())
    if (one.check == "queue-full") count("client.queue_full");
}

namespace {

void configure_queue(World& world, int waiting_max, int locks_max = 2000) {
  require_success(world, "configuring the share group", [&](stream::Broker& broker) {
    return broker.configure_group(
        "workers", {{"errors.deadletterqueue.topic.name", dead_letter_topic},
                    {"share.delivery.count.limit", std::to_string(job_deliveries_max)},
                    {"share.partition.max.waiting.records", std::to_string(waiting_max)},
                    {"share.partition.max.record.locks", std::to_string(locks_max)},
                    {"share.redelivery.backoff.ms", std::to_string(job_backoff.count())},
                    {"share.redelivery.backoff.max.ms", std::to_string(2 * job_backoff.count())}});
  });
}

void limit_dead_letters(World& world, const char* bytes_max) {
  require_success(world, "altering the dead-letter topic", [&](stream::Broker& broker) {
    return broker.alter_topic(dead_letter_topic, {.config = {{"max.message.bytes", bytes_max}}});
  });
}

}  // namespace

// The first job that waits stops its partition, for longer than Diagnoses::limit.
bool freeze_queue(Scene& scene, QueueLedger::Freeze how) {
  World& world = scene.world;
  const bool rejects = how == QueueLedger::Freeze::reject;
  await_health(world);
  if (rejects) limit_dead_letters(world, "1");
  // At a held level, waiting jobs count as locks.
  world.upgrade.may_be_held() ? configure_queue(world, 1, 1) : configure_queue(world, 1);
  const Time until = scheduler().now() + job_delay + Diagnoses::limit + 10s;
  world.queue.freeze(how, until);
  scheduler().sleep(job_delay + 2s);  // for the jobs that were delayed before
  // The next coordinator has to find the cause by itself.
  if (scene.random.one_in(2)) {
    Node& coordinator = world.aim.await_turn({.role = Role::coordinator});
    coordinator.kill();
    coordinator.start();
  }
  scheduler().sleep(std::max(Time(), until - scheduler().now()));
  if (rejects) limit_dead_letters(world, "1048588");
  configure_queue(world, jobs_waiting_max);
  return true;
}

void set_up_queue(World& world) {
  if (!world.features.queues) {
    return require_success(world, "configuring the share group", [](stream::Broker& broker) {
      return broker.configure_group("workers", {{"errors.deadletterqueue.topic.name", ""},
                                                {"share.redelivery.backoff.ms", "0"},
                                                {"share.retention.hold.enable", "false"}});
    });
  }
  const int replicas = std::min(3, world.features.nodes);
  stream::TopicOptions options = options_of({dead_letter_topic, 1, replicas, replicas / 2 + 1});
  options.replicas = static_cast<std::uint32_t>(replicas);
  require_success(world, "creating the dead-letter topic", [&](stream::Broker& broker) {
    return broker.create_topic(dead_letter_topic, options);
  });
  configure_queue(world, jobs_waiting_max);
}

void create_queue(World& world) {
  std::vector<std::string> topics;
  topics.reserve(world.topics.size());
  for (const Topic& topic : world.topics) topics.push_back(topic.name);
  require_success(world, "creating the queue", [&](stream::Broker& broker) -> Result<void> {
    VARVE_TRY(broker.share_consumer(topics, {.group = "workers"}));
    return {};
  });
}

void raise_queue_budget(World& world) { configure_queue(world, 100'000); }

std::string queue_problem(World& world) {
  scheduler().sleep(5s);  // each call reads the whole topic
  const bool was_read = world.operate([&](stream::Broker& broker) -> Result<void> {
    for (std::int64_t from = 0;;) {
      auto all = stream::wait_for<stream::FetchResult>([&](const auto& done) {
        broker.service()->fetch(
            {{{{dead_letter_topic, 0}, from}}, stream::Isolation::read_committed, 500ms}, done);
      });
      VARVE_TRY(all.at(0).status.result());
      stream::FetchedRecords records(std::move(all[0]), from);
      while (const auto letter = records.next().value())
        world.queue.see_dead_letter(world.ledger, *letter);
      if (records.next_offset() == from) return {};
      from = records.next_offset();
    }
  });
  if (!was_read) return "the dead-letter topic is not readable";
  const auto unfinished = world.queue.first_unfinished(world.ledger);
  return unfinished ? world.ledger.describe(*unfinished) : "";
}

}  // namespace varve::cluster_sim
