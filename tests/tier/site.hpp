// Site: a single broker or a cluster with one store, and directories that can be backed up.
#pragma once

#include <algorithm>
#include <fstream>

#include "archive_rig.hpp"
#include "cluster/node/cluster_node.hpp"
#include "cluster/test_cluster.hpp"
#include "stream/tiering/tier_context.hpp"
#include "support/log_tools.hpp"
#include "varve/stream/codec.hpp"

namespace varve::test {

using namespace std::chrono_literals;
using stream::Strings;

// "tag-0", "tag-1" and so on.
inline Strings tagged(std::string_view tag, int count) {
  Strings values;
  for (int i = 0; i < count; ++i) values.push_back(fmt::format("{}-{}", tag, i));
  return values;
}

inline Strings operator+(Strings first, const Strings& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

// Claims the store for a broker as soon as that warns, as an operator would.
class ClaimingLogger final : public Logger {
 public:
  ClaimingLogger(std::shared_ptr<Logger> next, const HookedStore& store)
      : next_(std::move(next)), store_(store) {}

  void log(const LogEvent& event) override {
    next_->log(event);
    for (const LogField& field : event.fields)
      if (field.name == "claim_id")
        (void)stream::force_claim(store_, std::get<std::string_view>(field.value));
  }

 private:
  const std::shared_ptr<Logger> next_;
  HookedStore store_;
};

// Calls are about partition 0 of the topic "t". About 11 records fit a segment.
class Site {
 public:
  // With one node, it is a broker that is not part of a cluster.
  explicit Site(std::int32_t size) : nodes(size), size_(size) {
    for (const std::int32_t id : ids()) {
      stream::BrokerOptions& options = nodes.node(id).broker_options;
      options.tier = {.store = store, .interval = 10ms, .deletion_delay = 0ms};
      nodes.node(id).options.handover_timeout = 0ms;
      options.expiration_interval = 50ms;
      options.topic_defaults = {{"segment.bytes", "16384"}};
      options.logger = std::make_shared<ClaimingLogger>(options.logger, *store);
    }
  }
  // From the next start on.
  void stop_claiming() {
    for (const std::int32_t id : ids())
      nodes.node(id).broker_options.logger = nodes.node(id).events;
  }

  static stream::TopicConfig tiered(const char* local_bytes = "1") {
    return {{"remote.storage.enable", "true"}, {"local.retention.bytes", local_bytes}};
  }

  bool is_single() const { return nodes.size() == 1; }
  cluster::Ids ids() const {
    cluster::Ids all;
    for (std::int32_t id = 1; id <= size_; ++id) all.push_back(id);
    return all;
  }
  stream::Broker& broker() { return nodes[nodes.any()]; }

  void start() {
    if (!is_single()) return nodes.start(ids());
    cluster::TestCluster::Node& only = nodes.node(1);
    only.broker.emplace((only.volume ? stream::Broker::open(only.volume, only.broker_options)
                                     : stream::Broker::open(only.directory, only.broker_options))
                            .value());
  }
  void stop() {
    for (const std::int32_t id : ids())
      if (nodes.node(id).broker) nodes.stop(id);
  }
  void create(stream::TopicConfig config = tiered(), const cluster::Ids& replicas = {1, 2, 3}) {
    start();
    broker().create_topic("t", {.config = std::move(config)}).value();
    if (!is_single()) move_to(replicas);
  }
  // Replaces all settings, as Kafka's AlterConfigs does.
  void alter(stream::TopicConfig config) {
    stream::AlterConfigRequest request{.topic = "t", .replace = true};
    for (auto& [key, value] : config)
      request.changes.push_back({key, stream::ConfigOp::set, std::move(value)});
    const auto status = stream::wait_for<stream::Status>([&](auto done) {
      broker().service()->catalog().alter_config(std::move(request), std::move(done));
    });
    status.result().value();
  }

  void move_to(const cluster::Ids& replicas) {
    nodes.admin().reassign("t", 0, replicas).value();
    REQUIRE(comes_true(
        [&] { return nodes.leader("t") == replicas[0] && nodes.replicas("t") == replicas; }));
    nodes.settle();
  }
  // Node 3 need not be running.
  void drop_third_replica() {
    nodes.admin().reassign("t", 0, {1, 2}).value();
    REQUIRE(comes_true([&] { return nodes.replicas("t") == cluster::Ids{1, 2}; }));
  }
  // Calls `check` once with each of the first three nodes as the leader.
  void with_each_leader(const std::function<void()>& check) {
    if (is_single()) return check();
    for (const cluster::Ids& order : {cluster::Ids{2, 3, 1}, {3, 1, 2}, {1, 2, 3}}) {
      move_to(order);
      check();
    }
  }

  // These two stop all nodes and leave them stopped.
  void back_up(const std::string& name) {
    stop();
    for (const std::int32_t id : ids()) copy(nodes.node(id).directory, backup_of(name, id));
  }
  void restore(const std::string& name) {
    stop();
    for (const std::int32_t id : ids()) copy(backup_of(name, id), nodes.node(id).directory);
  }
  std::filesystem::path backup_of(const std::string& name, std::int32_t id) const {
    return backups_.path() / fmt::format("{}-{}", name, id);
  }
  static void copy(const std::filesystem::path& from, const std::filesystem::path& to) {
    std::filesystem::remove_all(to);
    std::filesystem::copy(from, to, std::filesystem::copy_options::recursive);
  }

  static void write(stream::Producer& producer, const Strings& values) {
    for (std::string value : values) {
      value.resize(1000, ' ');
      producer.append("t", {.value = bytes(value)}).value();
    }
  }
  Strings write(std::string_view tag, int count) {
    stream::Producer producer = broker().producer().value();
    write(producer, tagged(tag, count));
    return tagged(tag, count);
  }

  // Retries while the partition has no leader.
  std::int64_t offset(std::int64_t time) {
    stream::OffsetResult result;
    REQUIRE(comes_true([&] {
      result = broker().service()->ask(
          stream::ListOffset{{"t", 0}, time, stream::Isolation::read_committed});
      return result.status.ok();
    }));
    return result.offset;
  }
  std::int64_t end() { return offset(stream::ListOffset::latest); }

  stream::FetchedPartition fetch(std::int64_t from) {
    const stream::FetchRequest request{{{{"t", 0}, from}}, stream::Isolation::read_committed, 60s};
    for (;;) {
      auto all = stream::wait_for<stream::FetchResult>(
          [&](const auto& done) { broker().service()->fetch(request, done); });
      if (!all.at(0).status.ok() || !all[0].batches.empty()) return std::move(all[0]);
    }
  }

  // The committed values from that offset to the end.
  Strings read(std::int64_t from = 0) {
    Strings all;
    for (const std::int64_t last = end(); from < last;) {
      stream::FetchedPartition fetched = fetch(from);
      fetched.status.result().value();
      for (const std::string& value : stream::values_in(std::move(fetched), from))
        all.push_back(value.substr(0, value.find(' ')));
    }
    return all;
  }

  void delete_records(std::int64_t below) {
    broker().service()->ask(stream::DeleteRecords{{"t", 0}, below}).status.result().value();
  }

  // The partition's folder on that node; empty if it has none.
  std::filesystem::path folder(std::int32_t id) {
    for (const auto& entry : std::filesystem::directory_iterator(nodes.node(id).directory)) {
      const std::string name = entry.path().filename().string();
      if (name.starts_with("t-0.") && std::ranges::count(name, '.') == 1) return entry.path();
    }
    return {};
  }
  // The values in a replica's folder; none if it cannot be opened.
  static Strings values_of(const std::filesystem::path& path) {
    Options options{.access = Access::read_only};
    options.codecs = {stream::batch_codec()};
    const auto log = Log::open(path, options);
    if (!log) return {};
    Strings values = read_values(*log, log->start_offset());
    for (std::string& value : values) value.resize(value.find(' '));
    return values;
  }
  // A write is acknowledged before every replica has it.
  void await_end(std::int32_t id, std::uint64_t end) {
    REQUIRE(comes_true([&] {
      const auto log = Log::open(folder(id), {.access = Access::read_only});
      return log && log->high_watermark() == Offset{end};
    }));
  }
  std::filesystem::path await_kept_copy(std::int32_t id) {
    Strings copies;
    REQUIRE(comes_true([&] {
      if (const auto all = nodes.admin().describe())
        copies = all->nodes.at(static_cast<std::size_t>(id - 1)).kept_copies;
      return !copies.empty();
    }));
    return nodes.node(id).directory / copies[0];
  }
  // A replica that the node has set aside and not collected yet; empty if there is none.
  std::filesystem::path retired_copy(std::int32_t id) {
    for (const auto& entry : std::filesystem::directory_iterator(nodes.node(id).directory))
      if (entry.path().filename().string().starts_with("_retired.")) return entry.path();
    return {};
  }
  void await_collection(std::int32_t id) {
    REQUIRE(comes_true([&] { return retired_copy(id).empty(); }));
  }
  // The first offset in that node's segment files.
  std::int64_t local_start(std::int32_t id) {
    std::int64_t first = INT64_MAX;
    for (const auto& entry : std::filesystem::directory_iterator(folder(id))) {
      const std::string name = entry.path().filename().string();
      if (name.starts_with("0") && name.ends_with(".log"))
        first = std::min<std::int64_t>(first, std::stoll(name));
    }
    return first;
  }
  // The offset below which that node lets its retention delete records.
  std::int64_t released(std::int32_t id) {
    const auto log = Log::open(folder(id), {.access = Access::read_only});
    return log ? archive_pin(*log) : -1;
  }
  // Waits until the running replicas have released all but their last two segments.
  void await_archived() { await_replicas(&Site::released_or_deleted); }
  void await_archived_on(std::int32_t id) { await_replica(id, &Site::released_or_deleted); }
  // Waits until they have deleted them too. In a cluster that takes up to a checkpoint of 10 s.
  void await_trimmed() { await_replicas(&Site::local_start); }

  // The newest history of the partition's archive. That node must have a replica.
  tier::Archive archive(std::int32_t id = 1) {
    const std::string prefix = stream::archive_prefix(folder(id).filename().string());
    return tier::Archive::open(store, {.prefix = prefix}).value();
  }
  // The keys of the archived segments.
  Strings segments() const {
    Strings keys;
    const auto objects = store->list("partitions/", {}).value();
    for (const tier::ObjectInfo& object : objects)
      if (object.key.ends_with(".segment")) keys.push_back(object.key);
    return keys;
  }
  bool has_all(const Strings& keys) const { return std::ranges::includes(segments(), keys); }

  int events(const std::string& name) {
    int sum = 0;
    for (const std::int32_t id : ids()) sum += nodes.node(id).events->count(name);
    return sum;
  }
  stream::Findings findings(std::int32_t id, std::string_view check) {
    stream::Findings all = nodes[id].service()->direct().own_findings();
    std::erase_if(all, [&](const stream::Finding& one) { return one.check != check; });
    return all;
  }
  // The bytes that holds of that kind keep on that node.
  std::int64_t held(std::int32_t id, stream::HoldKind kind) {
    const auto report = stream::wait_for<stream::DiskReport>(
        [&](const auto& done) { nodes[id].service()->direct().describe_disk(done); });
    std::int64_t sum = 0;
    for (const stream::Hold& one : report.holds) sum += one.kind == kind ? one.bytes : 0;
    return sum;
  }
  std::uint64_t metric(std::uint64_t stream::TierMetrics::*which) {
    std::uint64_t sum = 0;
    for (const std::int32_t id : ids())
      if (nodes.node(id).broker) sum += nodes[id].tier_metrics().*which;
    return sum;
  }

  const std::shared_ptr<HookedStore> store = std::make_shared<HookedStore>();
  cluster::TestCluster nodes;

 private:
  static std::int64_t archive_pin(const Log& log) {
    const auto pin = log.find_pin(tier::default_pin_name).value_or(std::nullopt);
    return pin ? static_cast<std::int64_t>(pin->offset.value) : -1;
  }
  // A follower's pin stays behind if the records expire before it has compared their objects.
  std::int64_t released_or_deleted(std::int32_t id) {
    const auto log = Log::open(folder(id), {.access = Access::read_only});
    if (!log) return -1;
    return std::max(archive_pin(*log), static_cast<std::int64_t>(log->start_offset().value));
  }
  void await_replicas(std::int64_t (Site::*progress)(std::int32_t)) {
    for (const std::int32_t id : is_single() ? ids() : nodes.replicas("t"))
      if (nodes.node(id).broker) await_replica(id, progress);
  }
  void await_replica(std::int32_t id, std::int64_t (Site::*progress)(std::int32_t)) {
    const std::int64_t wanted = end() - 24;
    std::int64_t reached = 0;
    const bool arrived = comes_true([&] { return (reached = (this->*progress)(id)) >= wanted; });
    CAPTURE(id, reached, wanted);
    REQUIRE(arrived);
  }

  const std::int32_t size_;
  TempDir backups_;
};

// A single broker and a cluster.
inline Site each_kind_of_site() {
  const int size = GENERATE(1, 3);
  UNSCOPED_INFO("the site has " << size << " nodes");
  return Site(size);
}

}  // namespace varve::test
