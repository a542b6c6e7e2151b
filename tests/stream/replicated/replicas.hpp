// Three replicas of one partition, on real Raft nodes, with a scripted coordinator and metadata.
#pragma once

#include <array>
#include <future>

#include "cluster/node/replicas/note_ports.hpp"
#include "stream/format/batch.hpp"
#include "stream/partition/fetch.hpp"
#include "stream/partition/partition.hpp"
#include "stream/rig.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/raft/node.hpp"

namespace varve::stream {

// Calls that are kept back while the gate is closed.
class Gate {
 public:
  void close() {
    const std::lock_guard lock(mutex_);
    closed_ = true;
  }
  void open() {
    Deferred after;
    const std::lock_guard lock(mutex_);
    closed_ = false;
    for (Task& task : std::exchange(held_, {})) after.add(std::move(task));
  }
  void pass(Task task) {
    Deferred after;
    const std::lock_guard lock(mutex_);
    closed_ ? held_.push_back(std::move(task)) : after.add(std::move(task));
  }
  bool holds_any() {
    const std::lock_guard lock(mutex_);
    return !held_.empty();
  }

 private:
  std::mutex mutex_;
  bool closed_ = false;
  std::vector<Task> held_;
};

struct SubmitScript {
  Gate results;
  std::atomic<bool> loses_result{false};    // once: a success is reported as indeterminate
  std::atomic<bool> has_conflict{false};    // once: the expected end is wrong
  std::atomic<std::size_t> entries_max{0};  // of one submit
};

class ScriptedReplicator final : public Replicator {
 public:
  ScriptedReplicator(std::shared_ptr<Replicator> real, SubmitScript& script)
      : real_(std::move(real)), script_(script) {}

  Result<void> start(ReplicaLog& log) override { return real_->start(log); }
  void stop() noexcept override { real_->stop(); }
  Result<OffsetRange> append(const ReplicaEntry& batch, Ack ack) override {
    return real_->append(batch, ack);
  }
  Result<Offset> read_barrier(Millis timeout) override { return real_->read_barrier(timeout); }
  Replication status() const override { return real_->status(); }
  void submit_barrier(OffsetHandler done) override { real_->submit_barrier(std::move(done)); }
  Result<void> set_write_quorum(std::uint32_t members) override {
    return real_->set_write_quorum(members);
  }
  void await_write_quorum(Offset end, OffsetHandler done) override {
    real_->await_write_quorum(end, std::move(done));
  }
  Result<void> watch(ReplicationListener listener) override {
    return real_->watch(std::move(listener));
  }

  Result<void> submit(std::span<const ReplicaEntry> entries, Offset end,
                      SubmitHandler done) override {
    script_.entries_max = std::max(script_.entries_max.load(), entries.size());
    if (script_.has_conflict.exchange(false)) ++end.value;
    return real_->submit(entries, end, [&script = script_, done](Result<OffsetRange> result) {
      if (result && script.loses_result.exchange(false)) result = Error(varve::Errc::indeterminate);
      script.results.pass([done, result] { done(result); });
    });
  }

 private:
  std::shared_ptr<Replicator> real_;
  SubmitScript& script_;
};

template <class T, class Start>
std::future<T> begin_call(Start start) {
  auto promise = std::make_shared<std::promise<T>>();
  start(Done<T>([promise](T value) { promise->set_value(std::move(value)); }));
  return promise->get_future();
}

// The members without a node's number go to the leader, and are retried as a client would.
class Replicas {
 public:
  static constexpr std::size_t count = 3;

  // `never_leads`: a replica that starts no election.
  explicit Replicas(TopicConfig config = {}, std::shared_ptr<SubmitScript> submits = nullptr,
                    const TierOptions& tier = {}, std::optional<std::size_t> never_leads = {},
                    Millis snapshot_spread = {})
      : script(std::move(submits)), config_(std::move(config)), snapshot_spread_(snapshot_spread) {
    options_.environment = std::make_shared<TestClock>();
    options_.logger = events;
    options_.expiration_interval = 50ms;
    options_.topic_defaults = {{"segment.bytes", "16384"}};
    options_.tier = tier;
    options_.tier.deletion_delay = {};
    for (Node& node : nodes_) {
      const Millis election = never_leads == founders_.size() ? 10min : 1s;
      node.raft.emplace(raft::Node::start({.election = election, .heartbeat = 50ms}).value());
      founders_.push_back(node.raft->address());
    }
    for (std::size_t i = 0; i < count; ++i) start(i);
  }
  Replicas(const Replicas&) = delete;
  Replicas& operator=(const Replicas&) = delete;
  ~Replicas() {
    confirmations.open();
    deletions.open();
    if (script) script->results.open();
    for (std::size_t i = 0; i < count; ++i) stop(i);
  }

  void start(std::size_t i) {
    Node& node = nodes_.at(i);
    node.context.reset(new Context{options_, node.volume, {}, {}, {}, {}});  // NOLINT(modernize-*)
    node.context->executor.start(3).value();
    node.ports = make_ports(i);
    if (node.ports.tiering) node.ports.tiering->start([this] { return topics(); }).value();
    const auto partition = make_partition(*node.context, node.ports, id_, topic_id_, settings());
    partition->set_start_offset(start_offset_);
    const std::lock_guard lock(mutex_);
    node.partition = partition;
  }

  void stop(std::size_t i) {
    Node& node = nodes_.at(i);
    std::unique_lock lock(mutex_);
    const auto partition = std::exchange(node.partition, nullptr);
    lock.unlock();
    if (!partition) return;
    if (node.ports.tiering) node.ports.tiering->stop();
    wait_for<Status>([&](const auto& done) { partition->close(closed_status(), done); });
    node.context->executor.stop();
  }

  void wipe(std::size_t i) {
    stop(i);
    nodes_.at(i).volume = std::make_shared<FaultyVolume>();
  }

  void configure(const std::string& name, const std::string& value) {
    {
      const std::lock_guard lock(mutex_);
      config_[name] = value;
    }
    for (std::size_t i = 0; i < count; ++i)
      if (at(i)) wait_for<Status>([&](const auto& done) { at(i)->configure(settings(), done); });
  }

  // As the controller does for a tiered topic.
  void delete_topic() {
    const KeyValue erasure = tier_erasure(*topics().at(0));
    const std::lock_guard lock(mutex_);
    deleted_ = true;
    metadata_[erasure.key] = *erasure.value;
  }

  std::shared_ptr<Partition> at(std::size_t i) {
    const std::lock_guard lock(mutex_);
    return nodes_.at(i).partition;
  }
  FaultyVolume& volume(std::size_t i) { return *nodes_.at(i).volume; }
  std::string folder() const { return Partition::folder_name(id_, topic_id_); }

  std::size_t leader() {
    std::size_t found = 0;
    REQUIRE(comes_true([&] {
      for (found = 0; found < count; ++found)
        if (at(found) && at(found)->view().status.ok()) return true;
      return false;
    }));
    return found;
  }
  const Context& context(std::size_t i) const { return *nodes_.at(i).context; }
  std::size_t follower() { return (leader() + 1) % count; }

  void make_leader(std::size_t i) {
    REQUIRE(comes_true([&] {
      const std::size_t now = leader();
      if (now != i) (void)raft::Cluster(founders_.at(now)).transfer("t-0", founders_.at(i));
      return now == i;
    }));
  }

  void await_applied(std::size_t i, std::int64_t offset) {
    REQUIRE(comes_true([&] { return at(i)->replica_view().high_watermark >= offset; }));
  }

  std::future<ProduceResult> send(std::size_t i, Buffer batch, Ack ack = Ack::disk) {
    return begin_call<ProduceResult>(
        [&](const auto& done) { at(i)->produce(make_produce_request(id_, batch, ack), done); });
  }
  std::future<FetchResult> poll(std::size_t i, FetchPartition from, Millis wait) {
    return begin_call<FetchResult>([&](const auto& done) {
      start_fetch(*nodes_.at(i).context, {{from}, Isolation::read_committed, wait}, {at(i)}, done);
    });
  }

  template <class Call>
  auto on_leader(Call call) {
    decltype(call(std::size_t{0})) result;
    REQUIRE(comes_true([&] { return !is_retriable((result = call(leader())).status.code); }));
    return result;
  }
  ProduceResult produce(const Buffer& batch) {
    return on_leader([&](std::size_t i) { return send(i, batch).get(); });
  }
  PartitionPorts& ports(std::size_t i) { return nodes_.at(i).ports; }
  Errc mark(ProducerId producer, bool commit, std::int32_t coordinator_epoch = 1) {
    const auto write = [&](std::size_t i) {
      return OffsetResult{wait_for<Status>([&](const auto& done) {
        at(i)->write_marker({id_, producer, commit, coordinator_epoch}, done);
      })};
    };
    return on_leader(write).status.code;
  }
  FetchedPartition fetch(std::int64_t offset) {
    return on_leader([&](std::size_t i) { return poll(i, {id_, offset}, 0ms).get().at(0); });
  }
  OffsetResult offset(std::int64_t time, Isolation isolation = Isolation::read_uncommitted) {
    return on_leader([&](std::size_t i) {
      return wait_for<OffsetResult>([&](const auto& done) {
        at(i)->handle(ListOffset{id_, time, isolation}, done);
      });
    });
  }

  // The committed records.
  Strings read() {
    Strings all;
    std::int64_t next = offset(ListOffset::earliest).offset;
    const std::int64_t end = offset(ListOffset::latest, Isolation::read_committed).offset;
    REQUIRE(comes_true([&] {
      FetchedPartition fetched = fetch(next);
      fetched.status.result().value();
      for (std::string& value : values_in(std::move(fetched), next))
        all.push_back(std::move(value));
      return next >= end;
    }));
    return all;
  }

  // Writes records of 3,000 bytes, of which five fit a segment. Returns the end offset.
  std::int64_t fill(std::int32_t records) {
    std::int64_t last = 0;
    for (std::int32_t i = 0; i < records; ++i, ++filled_) {
      last = produce(batch_of({std::string(3000, 'f')},
                              {.producer = {99, 0}, .base_sequence = filled_}))
                 .base_offset;
    }
    return last + 1;
  }

  const std::shared_ptr<SubmitScript> script;
  const std::shared_ptr<EventNames> events = std::make_shared<EventNames>();
  // The coordinator. Its reply is chosen when it is asked, and then passes the gate.
  std::atomic<Errc> confirms{Errc::none};
  std::atomic<int> times_asked{0};
  std::atomic<Errc> rewinds{Errc::none};
  std::atomic<bool> owes_markers{true};
  Gate confirmations;
  Gate deletions;
  // Which replicas answer a request for their producers. The others never reply.
  std::atomic<bool> leader_donates{true};
  std::atomic<bool> followers_donate{true};
  std::atomic<bool> followers_lack_producers{false};
  std::atomic<int> unanswered_by_followers{0};

 private:
  struct Node {
    std::shared_ptr<FaultyVolume> volume = std::make_shared<FaultyVolume>();
    std::optional<raft::Node> raft;
    std::unique_ptr<Context> context;
    PartitionPorts ports;
    std::shared_ptr<Partition> partition;
  };

  std::shared_ptr<const TopicSettings> settings() const {
    return std::make_shared<TopicSettings>(resolve_settings(config_, options_, count).value());
  }

  std::vector<TopicPtr> topics() {
    const std::lock_guard lock(mutex_);
    if (deleted_) return {};
    return {std::make_shared<TopicMetadata>(
        TopicMetadata{id_.topic, topic_id_, {PartitionMetadata()}, config_})};
  }

  PartitionPorts make_ports(std::size_t i) {
    PartitionPorts ports;
    ports.snapshot_spread = snapshot_spread_;
    ports.replicate = [this, i](auto&&, auto&&) -> Result<std::shared_ptr<Replicator>> {
      auto real = nodes_.at(i).raft->replicator("t-0", {.founders = founders_});
      if (script) real = std::make_shared<ScriptedReplicator>(real, *script);
      return real;
    };
    if (!script) cluster::connect_notes(ports);
    ports.confirm_transaction = [this](auto, auto&&, const Done<Errc>& done) {
      ++times_asked;
      confirmations.pass([done, reply = confirms.load()] { done(reply); });
    };
    ports.fence_transaction = [](auto&&, const auto& done) { done(Errc::invalid_txn_state); };
    ports.confirm_marker_owed = [this](auto, auto&&, const auto& done) {
      done(owes_markers.load());
    };
    ports.rewind_offsets = [this](const RewindOffsets&, const Done<Status>& done) {
      done({rewinds.load()});
    };
    ports.store_start_offset = [this](auto&&, auto&&, std::int64_t offset, const auto& done) {
      deletions.pass([this, offset, done] {
        start_offset_ = offset;
        for (std::size_t each = 0; each < count; ++each)
          if (const auto partition = at(each)) partition->set_start_offset(offset);
        done(Status());
      });
    };
    ports.fetch_producers = [this](const std::string& from, auto&&, auto&&, const auto& done) {
      const auto position = std::find(founders_.begin(), founders_.end(), from) - founders_.begin();
      const auto partition = at(static_cast<std::size_t>(position));
      const bool leads = partition && partition->view().status.ok();
      if (leads && !leader_donates) return;
      if (partition && !leads && !followers_donate) return void(++unanswered_by_followers);
      if (partition && !leads && followers_lack_producers)
        return done(Result<std::string>(Error(Errc::not_leader_or_follower, "missed batches")));
      done(partition ? partition->export_producers()
                     : Result<std::string>(closed_status().error()));
    };
    ports.tiering = open_cluster_tiering(*nodes_.at(i).context, tier_ports(i)).value();
    return ports;
  }

  // The first node that is running is the controller.
  ClusterTierPorts tier_ports(std::size_t i) {
    const auto scan = [this](std::string_view prefix) {
      std::vector<KeyValue> found;
      const std::lock_guard lock(mutex_);
      for (const auto& [key, value] : metadata_)
        if (key.starts_with(prefix)) found.push_back({key, value});
      return found;
    };
    const auto write = [this](const std::vector<KeyValue>& changes, const Done<Status>& done) {
      const std::lock_guard lock(mutex_);
      for (const KeyValue& change : changes) {
        metadata_.erase(change.key);
        if (change.value) metadata_[change.key] = *change.value;
      }
      done({});
    };
    const auto is_controller = [this, i] {
      for (std::size_t other = 0; other < i; ++other)
        if (at(other)) return false;
      return at(i) != nullptr;
    };
    auto view = std::make_shared<ClusterView>(ClusterView{true, static_cast<std::int32_t>(i)});
    for (std::uint32_t id = 0; id < count; ++id)
      view->nodes.push_back(
          {.id = static_cast<std::int32_t>(id), .boot = std::uint64_t{id + 1} << 32});
    return {.scan = scan,
            .write = write,
            .is_controller = is_controller,
            .sync = [](const Done<Status>& done) { done({}); },
            .cluster = [view] { return view; }};
  }

  const TopicPartition id_{"t", 0};
  const Uuid topic_id_{1};
  TopicConfig config_;
  const Millis snapshot_spread_;
  BrokerOptions options_;
  std::vector<std::string> founders_;
  std::atomic<std::int64_t> start_offset_{0};
  std::int32_t filled_ = 0;
  std::mutex mutex_;
  std::map<std::string, std::string> metadata_;
  bool deleted_ = false;
  std::array<Node, count> nodes_;
};

// One record of an idempotent producer.
inline Buffer idempotent(const std::string& value, std::int64_t producer, std::int32_t sequence) {
  return batch_of({value}, {.producer = {producer, 0}, .base_sequence = sequence});
}

inline Buffer in_transaction(const std::string& value, ProducerId producer, std::int32_t sequence) {
  return batch_of({value},
                  {.producer = producer, .base_sequence = sequence, .transactional = true});
}

}  // namespace varve::stream
