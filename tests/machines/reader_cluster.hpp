// Three replicas in memory. Each message, disk job and tick happens when the model draws it.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "machines/model_run.hpp"
#include "raft/consensus/replica.hpp"
#include "support/small_log.hpp"
#include "varve/detail/store/batch_packer.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/log.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test::machines {

struct ModelMessage {
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  std::uint64_t group = 0;
  std::vector<std::byte> bytes{};
};

// Passes the calls of a Log's named readers to the model.
class ModelReplicator final : public Replicator {
 public:
  Result<void> start(ReplicaLog& started) override {
    log = &started;
    return {};
  }
  void stop() noexcept override {}
  Result<OffsetRange> append(const ReplicaEntry&, Ack) override { return Errc::not_leader; }
  Result<Offset> read_barrier(std::chrono::milliseconds) override { return Errc::not_leader; }
  Replication status() const override { return {}; }
  Result<OpenedReader> open_reader(std::string_view, Offset from, bool) override {
    const auto offset = on_open(from);
    if (!offset) return offset.error();
    return OpenedReader{*offset, *offset == from};
  }
  Result<void> commit_reader(std::string_view, Offset offset) override { return on_commit(offset); }
  void close_reader(std::string_view) noexcept override { ++closes; }

  ReplicaLog* log = nullptr;
  std::function<Result<Offset>(Offset)> on_open;
  std::function<Result<void>(Offset)> on_commit;
  int closes = 0;
};

class ModelReplica final : public raft::ReplicaHost {
 public:
  ModelReplica(ModelRun& run, std::deque<ModelMessage>& network, std::uint64_t number)
      : id(number), run_(run), network_(network) {}
  ~ModelReplica() override { stop(); }

  static std::string address_of(std::uint64_t member) { return std::to_string(member); }

  void start(bool forwards) {
    storage->clear_faults();
    replicator = std::make_shared<ModelReplicator>();
    Options options = small_log();
    options.environment = std::make_shared<SettableEnvironment>(run_.bits());
    options.replicator = replicator;
    options.delete_consumed = true;
    log = Log::open(storage, options).value();
    raft::ReplicaSettings settings{
        .address = address_of(id), .heartbeat_ms = 50, .restart_point_every_ms = 500};
    settings.forwards = forwards;
    settings.forward_elections = 12;
    replica = std::make_unique<raft::Replica>(*this, *replicator->log, settings);
    replica->open(id).value();
    raft::Members members;
    for (const std::uint64_t one : {1u, 2u, 3u})
      members.push_back({one, address_of(one), raft::MemberRole::voter});
    if (replica->is_new()) replica->bootstrap(members).value();
    replica->start().value();
  }

  void stop() {
    replica.reset();
    jobs_.clear();
    log.reset();
  }

  bool has_job() const { return !jobs_.empty(); }
  void run_job() {
    const auto [work, done] = std::move(jobs_.front());
    jobs_.pop_front();
    work();
    done();
  }

  // A few records fill a segment.
  void append() {
    const std::string value(3000, 'x');
    const Record record{.value = bytes(value)};
    const detail::RecordSize size = detail::measure(record);
    detail::BatchPacker packer;
    packer.pack_stored({&record, 1}, {&size, 1}, size.total, run_.now_ms());
    std::vector<raft::Proposal> one;
    one.push_back({raft::EntryBuffer({{}, 1, packer.check(), packer.body()}), Ack::quorum,
                   [](const Result<OffsetRange>&) {}});
    replica->append(std::move(one));
  }

  std::uint64_t now_ms() override { return static_cast<std::uint64_t>(run_.now_ms()); }
  std::uint64_t random() override {
    return next_random ? *std::exchange(next_random, std::nullopt) : run_.bits();
  }
  bool send(const raft::Member& to, std::vector<std::byte> message) override {
    network_.push_back({id, to.id, replica->group(), std::move(message)});
    return true;
  }
  void run(std::function<void()> work, std::function<void()> done, bool /*aside*/) override {
    jobs_.emplace_back(std::move(work), std::move(done));
  }

  const std::uint64_t id;
  const std::shared_ptr<FaultyStorage> storage =
      std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<ModelReplicator> replicator;
  std::optional<Log> log;
  std::unique_ptr<raft::Replica> replica;
  std::optional<std::uint64_t> next_random;

 private:
  ModelRun& run_;
  std::deque<ModelMessage>& network_;
  std::deque<std::pair<std::function<void()>, std::function<void()>>> jobs_;
};

}  // namespace varve::test::machines
