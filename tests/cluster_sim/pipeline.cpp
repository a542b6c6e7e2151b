// A read-process-write loop, in both versions of Kafka's transaction protocol. Each transaction
// commits an offset of the first partition with its own number, so the group's offset shows which
// transaction was the last to commit. Its records must be visible, and those of no other.
#include "cluster_sim/outsider.hpp"

namespace varve::cluster_sim {
namespace {

using stream::Errc;

constexpr const char* pipeline_name = "pipeline";  // of the group and the transactional id
constexpr const char* is_exactly_once = "offsets and records are committed together";
constexpr stream::Millis pipeline_timeout = 20s;

struct Worker {
  stream::ProducerId producer{};
  bool is_v2 = false;
  std::map<PartitionId, std::int32_t> sequences{};
  bool is_open = false;  // it has begun a transaction, and has not asked for its end
  std::uint64_t restores = 0;

  stream::TransactionRef ref() const { return {pipeline_name, producer}; }
};

class Pipeline {
 public:
  Pipeline(Outsider& client, std::optional<Worker>& worker)
      : client_(client), world_(client.world), worker_(worker) {}

  [[noreturn]] void run() {
    if (worker_ && worker_->restores != world_.restores) test_fenced(Worker(*worker_));
    for (;;) {
      take_over();
      do {
        find_last_commit();
        client_.pace(1500ms);
      } while (transact());
    }
  }

 private:
  void take_over() {
    client_.straggles_until = fenceable_until_;
    const auto producer = client_.init_producer({pipeline_name, pipeline_timeout});
    fenceable_until_ = client_.straggles_until;
    client_.straggles_until = {};
    const auto old = std::exchange(
        worker_, Worker{producer, Outsider::random().one_in(2), {}, false, world_.restores});
    if (scheduler().now() > fenceable_until_)
      world_.durability.check_entry(producer_promise(pipeline_name, producer));
    if (old) test_fenced(*old);
  }

  void test_fenced(Worker zombie) {
    const auto require_error = [&](Errc error, const char* request) {
      if (error == Errc::none)
        violate("a fenced producer is refused", fmt::format("its {} succeeds", request));
    };
    const PartitionId to = zombie.sequences.empty() ? 0 : zombie.sequences.begin()->first;
    if (!zombie.is_v2 && Outsider::random().one_in(2))
      require_error(error_of(client_.ask(stream::AddPartitionsToTransaction{
                        zombie.ref(), {client_.address_of(to)}})),
                    "AddPartitions");
    // After a restore, a partition may have the producer's transaction until the marker arrives.
    if (zombie.restores == world_.restores) {
      const WriteId never_committed = world_.ledger.begin_write(true);
      client_.require_refusal("a fenced producer", to,
                              request_of(zombie, draw_batch(world_, never_committed, to, 1)));
    }
    require_error(error_of(client_.ask(commit_of(zombie, "fenced"))), "offset commit");
    if (zombie.is_open) require_error(end(zombie, true, {}), "commit");
    count(zombie.restores == world_.restores ? "client.fenced" : "client.fenced_by_restore");
  }

  void find_last_commit() {
    const auto reply =
        client_.ask(stream::FetchOffsets{pipeline_name, {{client_.address_of(0)}}, true});
    client_.require_success(error_of(reply), "FetchOffsets");
    const stream::CommittedOffset& found = reply.offsets.at(0);
    if (const auto doubted = std::exchange(in_doubt_, std::nullopt)) {
      const bool has_committed = found.metadata == std::to_string(*doubted);
      count("client.commit_resolved");
      if (has_committed) committed_ = {.offset = position_, .metadata = found.metadata};
      if (world_.repairs.may_lack_replicas()) throw Outsider::Undone();
      has_committed ? world_.ledger.acknowledge(*doubted) : world_.ledger.refuse(*doubted);
    }
    if (!committed_) committed_ = found;
    client_.require(
        found.metadata == committed_->metadata && found.offset == committed_->offset,
        is_exactly_once,
        fmt::format("the group has {} from transaction '{}', not {} from '{}'", found.offset,
                    found.metadata, committed_->offset, committed_->metadata));
    position_ = std::max<std::int64_t>(found.offset, 0);
  }

  stream::ProduceRequest request_of(Worker& worker, const Batch& batch) const {
    std::int32_t& next = worker.sequences[batch.to];
    auto request = request_for(
        world_, batch, {{}, worker.producer, std::exchange(next, next + batch.size()), true});
    if (worker.is_v2) request.transactional_id = pipeline_name;
    return request;
  }

  stream::CommitOffsets commit_of(const Worker& worker, std::string metadata) const {
    return {{pipeline_name},
            {{client_.address_of(0), position_, -1, std::move(metadata)}},
            pipeline_name,
            worker.producer};
  }

  Errc end(Worker& worker, bool commit, const std::function<void()>& on_success) {
    worker.is_open = false;
    const auto tell = [on_success](const auto&) {
      if (on_success) on_success();
    };
    if (!worker.is_v2) return client_.ask(stream::EndTransaction{worker.ref(), commit}, {}, tell);
    const auto reply = client_.ask(stream::EndTransactionEpoch{worker.ref(), commit}, {}, tell);
    if (!reply.status.ok()) return reply.status.code;
    worker.producer = reply.producer;
    worker.sequences.clear();
    return Errc::none;
  }

  // Returns whether the request has succeeded. A refusal needs a cause.
  bool goes_on(Errc error, const char* request) {
    const Time now = scheduler().now();
    if (now - began_at_ < pipeline_timeout / 2 && now > fenceable_until_ &&
        client_.straggles_until == Time() && !world_.repairs.has_lost_disk && world_.trusts_clocks)
      client_.require_success(error, request);
    return error == Errc::none;
  }

  bool write_results(WriteId write) {
    Worker& worker = *worker_;
    for (int left = pick_number(Outsider::random(), 1, 3); left > 0; --left) {
      const PartitionId to = client_.any_partition();
      if (!worker.is_v2 && !goes_on(error_of(client_.ask(stream::AddPartitionsToTransaction{
                                        worker.ref(), {client_.address_of(to)}})),
                                    "AddPartitions"))
        return false;
      const Batch batch = draw_batch(world_, write, to, 3);
      if (!goes_on(client_.produce(batch, request_of(worker, batch)).status.code,
                   "a transaction's batch"))
        return false;
      worker.is_open = true;
      last_result_ = batch.records.front();
    }
    const Errc joined =
        worker.is_v2 ? client_.ask(stream::JoinTransaction{worker.ref(), {}, pipeline_name})
                     : client_.ask(stream::AddOffsetsToTransaction{worker.ref(), pipeline_name});
    return goes_on(joined, "AddOffsets") &&
           goes_on(error_of(client_.ask(commit_of(worker, std::to_string(write)))),
                   "a transaction's offset");
  }

  // Returns whether the worker can go on.
  bool transact() {
    auto input = client_.fetch(0, position_, stream::Isolation::read_committed);
    position_ = see_fetched(world_, 0, position_, std::move(input)).value_or(position_);
    const WriteId write = world_.ledger.begin_write(true);
    began_at_ = scheduler().now();
    if (!write_results(write) || Outsider::random().one_in(10)) return false;
    const PartitionId output = world_.ledger.record(last_result_).partition;
    const auto stable =
        client_.ask(stream::ListOffset{client_.address_of(output), stream::ListOffset::latest,
                                       stream::Isolation::read_committed},
                    output);
    if (Outsider::random().one_in(40)) client_.pace(pipeline_timeout);
    if (Outsider::random().one_in(4)) {
      if (!goes_on(end(*worker_, false, {}), "an abort")) return false;
    } else {
      if (!commit(write)) return false;
      client_.require(stable.offset <= world_.ledger.record(last_result_).offset ||
                          world_.ledger.may_be_gone(last_result_),
                      "an open transaction holds back the stable offset",
                      world_.ledger.describe(last_result_));
    }
    // In version 1, a late request could reach the next transaction.
    return worker_->is_v2 || client_.straggles_until == Time();
  }

  bool commit(WriteId write) {
    world_.ledger.request_commit(write);
    in_doubt_ = write;
    count("request.commit");
    // A late reply or a late request may find the next state.
    const bool is_alone = scheduler().now() > std::max(client_.straggles_until, fenceable_until_);
    const Time deadline = is_alone ? scheduler().now() + client_.patience : Time();
    const auto on_success = [&world = world_, deadline] {
      using enum stream::TransactionState;
      if (scheduler().now() < deadline)
        world.durability.check_entry(
            transaction_promise(pipeline_name, {prepare_commit, complete_commit}));
    };
    if (!goes_on(end(*worker_, true, on_success), "a commit")) return false;
    world_.ledger.acknowledge(write);
    in_doubt_.reset();
    committed_ = {.offset = position_, .metadata = std::to_string(write)};
    count("client.processed");
    count(worker_->is_v2 ? "client.committed_v2" : "client.committed_v1");
    return true;
  }

  Outsider& client_;
  World& world_;
  std::optional<Worker>& worker_;  // it outlives a restore
  std::optional<stream::CommittedOffset> committed_;
  std::optional<WriteId> in_doubt_;
  std::int64_t position_ = 0;
  RecordId last_result_ = 0;
  Time began_at_{};
  Time fenceable_until_ = client_.straggles_until;  // by a late InitProducer
};

}  // namespace

std::function<void(Outsider&)> read_process_write() {
  return [worker = std::optional<Worker>()](Outsider& client) mutable {
    Pipeline(client, worker).run();
  };
}

}  // namespace varve::cluster_sim
