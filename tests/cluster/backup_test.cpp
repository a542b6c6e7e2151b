// Backups of a running broker. The channel lets a test act between any two steps.
#include "varve/stream/backup.hpp"

#include <bit>

#include "cluster/golden_samples.hpp"
#include "cluster/metadata/backup_metadata.hpp"
#include "cluster/routing/calls.hpp"
#include "cluster/test_cluster.hpp"
#include "stream/backup/backup_contents.hpp"
#include "stream/backup/backup_messages.hpp"
#include "stream/backup/file_outline.hpp"
#include "stream/backup/partition_copy.hpp"
#include "stream/base/executor.hpp"
#include "stream/client/checked_fetch.hpp"
#include "stream/node/node_service.hpp"
#include "varve/cluster/restore.hpp"
#include "varve/memory_storage.hpp"

namespace varve::cluster {
namespace {

using stream::BackupAction;
using stream::BackupStep;

stream::Broker open_restored(const std::filesystem::path& backup, const std::filesystem::path& to) {
  CHECK(fails_with(stream::Broker::open(backup), "varve restore"));
  stream::restore_broker(backup, to).value();
  return stream::Broker::open(to).value();
}

struct BackupCopy final : stream::ServiceCalls {
  explicit BackupCopy(const std::filesystem::path& path)
      : broker(open_restored(path, restored.path())) {}
  stream::Service& service() override { return *broker.service(); }

  test::TempDir restored;
  stream::Broker broker;
};

// One node is a single broker.
struct BackupSource final : stream::ServiceCalls {
  explicit BackupSource(std::int32_t size, std::optional<stream::Millis> spread = {})
      : nodes(size) {
    for (std::int32_t id = 1; spread && id <= size; ++id)
      nodes.node(id).options.snapshot_spread = *spread;
    TestCluster::Node& first = nodes.node(1);
    if (size == 1) {
      first.broker.emplace(stream::Broker::open(first.directory, first.broker_options).value());
      return;
    }
    nodes.start();
    REQUIRE(comes_true([&] { return stream::answer_backup(broker(), no_steps).has_value(); }));
  }
  stream::Broker& broker() { return nodes[nodes.any()]; }
  stream::Service& service() override { return *broker().service(); }

  // Calls `before` once, ahead of the first step with that action and topic. Each request arrives
  // twice.
  Result<stream::BackupReport> back_up(BackupAction action = {}, const std::string& topic = {},
                                       std::function<void()> before = {}) {
    const auto channel = [&](const std::string& request) {
      const auto steps = stream::decode_backup<stream::BackupRequest>(request).value().steps;
      for (const BackupStep& step : steps) {
        attempts = step.attempt;
        if (before && step.action == action && step.partition.id.topic == topic)
          std::exchange(before, nullptr)();
      }
      (void)stream::answer_backup(broker(), request);
      auto response = stream::answer_backup(broker(), request);
      if (response) received += response->size();
      return response;
    };
    received = 0;
    auto report = stream::backup_through(channel, to, options);
    REQUIRE_FALSE(before);
    return report;
  }

  // Appends 50 records of 20 kB, and returns them.
  Strings fill(const std::string& topic, char letter = 'a') {
    Strings values;
    for (int i = 0; i < 50; ++i) {
      values.push_back(static_cast<char>('0' + i) + std::string(20'000, letter));
      produce(stream::batch_of({values.back()}), {topic, 0}).status.result().value();
    }
    return values;
  }
  void restart() {
    nodes.stop_all();
    if (nodes.size() > 1) return nodes.start();
    TestCluster::Node& only = nodes.node(1);
    only.broker.emplace(stream::Broker::open(only.directory, only.broker_options).value());
  }
  void take_previous() {
    back_up().value();
    options.previous = root.path() / "previous";
    std::filesystem::rename(to, options.previous);
  }
  std::filesystem::path first_segment(const std::filesystem::path& directory) {
    return directory /
           stream::Partition::folder_name({"t", 0}, service().catalog().topic("t")->id) /
           "00000000000000000000.log";
  }

  std::filesystem::path own_first_segment() {
    return first_segment(nodes.node(nodes.size() == 1 ? 1 : nodes.leader("t")).directory);
  }
  bool is_held(const stream::TopicPartition& id) {
    auto& node = dynamic_cast<stream::NodeService&>(service().direct()).node();
    return std::ranges::count(node.find_partition(id)->holds(), detail::HoldKind::backup,
                              &detail::Hold::kind) > 0;
  }

  // Writes `id` to both partitions of "t", and the offset 1 for the group `id`.
  stream::TransactionRef begin(const std::string& id) {
    stream::TransactionRef open{id, init(id)};
    REQUIRE(ask(stream::AddPartitionsToTransaction{open, {{"t", 0}, {"t", 1}}}).error == ok);
    const auto batch = stream::batch_of(
        {id}, {.producer = open.producer, .base_sequence = 0, .transactional = true});
    for (const std::int32_t i : {0, 1}) produce(batch, {"t", i}).status.result().value();
    REQUIRE(ask(stream::AddOffsetsToTransaction{open, id}) == ok);
    REQUIRE(ask(stream::CommitOffsets{{id}, {{{"t", 0}, 1, 7}}, id, open.producer}).items.at(0) ==
            ok);
    return open;
  }

  static constexpr stream::Errc ok = stream::Errc::none;
  const std::string no_steps = stream::encode_backup(stream::BackupRequest());
  TestCluster nodes;
  test::TempDir root;
  const std::filesystem::path to = root.path() / "backup";
  stream::BackupOptions options{.time_percent = 100, .pause_max = patience};
  std::uint32_t attempts = 0;
  std::size_t received = 0;
};

}  // namespace

TEST_CASE("backup: a commit waits for the cut, and is left out whole") {
  BackupSource source(GENERATE(1, 3));
  source.create("t", 2);
  REQUIRE(source.ask(stream::EndTransaction{source.begin("early"), true}) == BackupSource::ok);
  const stream::EndTransaction late{source.begin("late"), true};
  std::future<stream::Errc> committed;
  const auto commit = [&] {
    committed = source.send(late);
    CHECK(committed.wait_for(200ms) == std::future_status::timeout);
  };
  source.back_up(BackupAction::resume, "", commit).value();
  CHECK(committed.get() == BackupSource::ok);

  BackupCopy copy(source.to);
  CHECK(copy.service().catalog().cluster_id() == source.service().catalog().cluster_id());
  CHECK(copy.ask(late) == stream::Errc::producer_fenced);
  CHECK(copy.init("late").id > late.transaction.producer.id);
  for (const std::int32_t i : {0, 1}) {
    copy.produce(stream::batch_of({"new"}), {"t", i}).status.result().value();
    CHECK(copy.read(stream::Isolation::read_committed, {"t", i}) == Strings{"early", "new"});
  }
  CHECK(copy.committed("early").offset == 1);
  CHECK(copy.committed("early").leader_epoch == -1);
  CHECK(copy.committed("late").offset == -1);
}

TEST_CASE("backup: a pause ends by itself, and the backup starts over") {
  BackupSource source(1);
  source.create("t", 2);
  const stream::EndTransaction late{source.begin("late"), true};
  source.options.pause_max = 300ms;
  const auto commit = [&] {
    REQUIRE(source.ask(late) == BackupSource::ok);
    source.options.pause_max = patience;
  };
  source.back_up(BackupAction::resume, "", commit).value();
  CHECK(source.attempts > 1);
  CHECK(BackupCopy(source.to).read() == Strings{"late"});
}

TEST_CASE("backup: records stay until they are copied") {
  BackupSource source(1);
  const auto cleanup = GENERATE(
      stream::TopicConfig{{"segment.bytes", "16384"}, {"retention.bytes", "16384"}},
      stream::TopicConfig{{"segment.bytes", "16384"}, {"cleanup.policy", "compact,delete"}});
  source.create("t", 1, cleanup);
  const auto is_cleaned = [&](const char* topic) {
    const Strings left = source.read(stream::Isolation::read_committed, {topic, 0});
    return left.empty() || left.front() != "k1";
  };
  source.produce(stream::batch_of({"k1"}));
  const auto overwrite = [&] {
    source.create("control", 1, cleanup);
    source.produce(stream::batch_of({"k1"}), {"control", 0});
    for (const char* topic : {"t", "control"})
      for (int i = 0; i < 20; ++i)
        source.produce(stream::batch_of({std::string(4000, 'k')}), {topic, 0});
    REQUIRE(comes_true([&] { return is_cleaned("control"); }));
  };
  source.back_up(BackupAction::prepare, "t", overwrite).value();
  CHECK(source.attempts == 1);
  CHECK(BackupCopy(source.to).read() == Strings{"k1"});
  CHECK(comes_true([&] { return is_cleaned("t"); }));
}

TEST_CASE("backup: DeleteRecords succeeds meanwhile, and the backup keeps its cut") {
  BackupSource source(GENERATE(1, 3), 0ms);
  source.create("t", 1, {{"segment.bytes", "200000"}});
  const Strings values = source.fill("t");
  const auto remove = [&] {
    CHECK(source.ask(stream::DeleteRecords{{"t", 0}, 40}).offset == 40);
    CHECK(source.offset(stream::ListOffset::earliest).offset == 40);
    std::this_thread::sleep_for(300ms);  // time for a wrong deletion
    CHECK(std::filesystem::exists(source.own_first_segment()));
  };
  source.back_up(GENERATE(BackupAction::pause, BackupAction::resume), "", remove).value();
  CHECK(source.attempts == 1);
  CHECK((BackupCopy(source.to).read() == values));
  CHECK(comes_true([&] { return !std::filesystem::exists(source.own_first_segment()); }));
}

TEST_CASE("backup: a copy may lack only records that were evicted before its hold") {
  BackupSource source(1);
  source.create();
  for (const char* value : {"a", "b", "c"}) source.produce(stream::batch_of({value}));
  source.ask(stream::DeleteRecords{{"t", 0}, 2}).status.result().value();
  stream::BrokerNode& node = dynamic_cast<stream::NodeService&>(source.service().direct()).node();
  const stream::PartitionView view = node.find_partition({"t", 0})->view();
  const auto write = [&](std::int64_t end, std::int64_t evicted_below) {
    const stream::BackupPartition wanted{.end = end, .leader_epoch = view.leader_epoch};
    return stream::write_partition(node.context(), view, wanted, evicted_below,
                                   make_memory_storage());
  };
  CHECK(write(3, 2).has_value());
  CHECK(fails_with(write(3, 1), "were deleted"));
  CHECK(fails_with(write(1, 2), "were deleted"));
}

TEST_CASE("backup: deleted records and topics do not come back") {
  BackupSource source(GENERATE(1, 3));
  source.create("gone", 2);
  source.create("t", 2);
  for (const char* topic : {"gone", "t"})
    for (const std::int32_t i : {0, 1}) source.produce(stream::batch_of({"a", "b"}), {topic, i});
  for (const std::int32_t i : {0, 1})
    source.ask(stream::DeleteRecords{{"t", i}, i + 1}).status.result().value();
  const auto remove = [&] { source.broker().remove_topic("gone").value(); };
  CHECK(source.back_up(BackupAction::release, "gone", remove).value().logs == 5);
  BackupCopy copy(source.to);
  CHECK(copy.broker.topics().value().size() == 1);
  CHECK(copy.read() == Strings{"b"});
  CHECK(copy.offset(stream::ListOffset::earliest, {"t", 1}).offset == 2);
}

TEST_CASE("backup: a cluster loses a leader meanwhile, and is restored at other addresses") {
  BackupSource source(3);
  const std::string policy = GENERATE("delete", "compact");
  source.create("t", 1, {{"cleanup.policy", policy}, {"write.quorum", "2"}});
  source.create("empty", policy == "delete" ? 16 : 1);  // more than one write of an import
  append_values(source.broker(), "t", numbered(0, 10));
  const auto stop = [&] { source.nodes.stop(source.nodes.leader("t")); };
  source.back_up(BackupAction::read, "t", stop).value();
  CHECK(source.attempts == 1);
  const std::int32_t epoch = source.offset(stream::ListOffset::latest).leader_epoch;
  source.nodes.stop_all();

  TestCluster restored(1);
  restore_cluster(source.to, restored.node(1).directory, restored.node(1).options).value();
  restored.start();
  REQUIRE(
      comes_true([&] { return restored.admin().partitions("t").value().at(0).write_quorum == 2; }));
  restored.stop(1);
  restored.start();
  CHECK(all_values(restored[1], "t") == numbered(0, 10));
  restored.join();
  restored.join();
  REQUIRE(comes_true([&] { return restored.replicas("t").size() == 3; }));
  restored.settle();
  restored.stop(1);
  append_values(restored[2], "t", numbered(10, 20));
  append_values(restored[2], "empty", {"first"});
  CHECK(all_values(restored[2], "t") == numbered(0, 20));
  CHECK(restored[2].topics()->back().config.at("write.quorum") == "2");
  CHECK(restored.service(2).ask(stream::ListOffset{{"t", 0}}).leader_epoch > epoch + 100);
}

TEST_CASE("backup: a reader notices replaced records after any number of restores") {
  const bool is_running = GENERATE(true, false);
  const bool has_same_source = GENERATE(true, false);
  CAPTURE(is_running, has_same_source);
  const test::TempDir root;
  const auto clock = std::make_shared<stream::TestClock>();
  clock->advance(std::chrono::years(4));
  struct Single final : stream::ServiceCalls {
    stream::Service& service() override { return *broker.value().service(); }
    std::optional<stream::Broker> broker;
  } at;
  std::string directory;
  const auto open = [&](const std::string& name) {
    clock->advance(1min);
    stream::BrokerOptions options;
    options.environment = clock;
    at.broker.emplace(stream::Broker::open(root.path() / (directory = name), options).value());
  };
  const auto back_up = [&](const std::string& to) {
    if (is_running) stream::backup(*at.broker, root.path() / to, {.time_percent = 100}).value();
    at.broker.reset();
    if (!is_running)
      stream::backup_stopped_broker(root.path() / directory, root.path() / to).value();
  };
  const auto restore = [&](const std::string& from, const std::string& to) {
    at.broker.reset();
    stream::restore_broker(root.path() / from, root.path() / to).value();
    open(to);
    at.produce(stream::batch_of(Strings(3, to))).status.result().value();
  };
  const auto fetch = [&](std::int64_t offset, std::int32_t epoch) {
    return stream::wait_for<std::vector<stream::CheckedFetch>>([&](const auto& done) {
             stream::fetch_checked(at.service(), {{{{"t", 0}, offset}}}, {epoch}, done);
           })
        .front();
  };
  open("original");
  at.create("t", 1);
  at.produce(stream::batch_of({"kept"})).status.result().value();
  back_up("first");
  open("original");
  at.produce(stream::batch_of({"lost"})).status.result().value();
  const std::int32_t original = fetch(2, stream::unknown_epoch).epoch;
  restore("first", "once");
  const std::int32_t once = fetch(3, stream::unknown_epoch).epoch;
  back_up("second");
  restore(has_same_source ? "first" : "second", "twice");

  CHECK(fetch(1, original).fetched.status.ok());
  CHECK(fetch(2, original).lost_from == 1);
  CHECK(fetch(3, once).lost_from.value_or(-1) == (has_same_source ? 1 : -1));
}

TEST_CASE("backup: it keeps what it has copied across restarts and new cuts") {
  BackupSource source(GENERATE(1, 3));
  for (const char* topic : {"first", "t"}) source.create(topic, 1, {{"cleanup.policy", "compact"}});
  const Strings values = source.fill("first");
  Strings later{"0"};
  source.produce(stream::batch_of(later));
  const bool grows = GENERATE(false, true);
  source.options.progress = [&](std::uint64_t done, std::uint64_t) {
    if (done != 1 || later.size() == 5) return;
    source.restart();
    if (!grows) return;
    later.push_back(std::to_string(later.size()));
    source.produce(stream::batch_of({later.back()})).status.result().value();
  };
  source.back_up().value();
  CHECK(source.attempts == (grows ? 5 : 1));
  CHECK(source.received < 1'800'000);
  BackupCopy copy(source.to);
  CHECK((copy.read(stream::Isolation::read_committed, {"first", 0}) == values));
  CHECK(copy.read() == later);
}

TEST_CASE("backup: a renewal restores the hold that a restart has ended") {
  BackupSource source(1);
  source.create();
  source.produce(stream::batch_of({"a"}));
  const auto is_held_after = [&](BackupAction action) {
    const BackupStep step{action, {{"t", 0}}};
    source.ask(stream::PartitionBackup{{"t", 0}, stream::encode_backup(step)});
    return source.is_held({"t", 0});
  };
  CHECK(is_held_after(BackupAction::renew));
  CHECK_FALSE(is_held_after(BackupAction::release));
}

TEST_CASE("backup: steps for other partitions do not prolong a hold") {
  BackupSource source(1);
  source.create("t", 2);
  const auto renew = [&](std::int32_t i) {
    const BackupStep step{BackupAction::renew, {{"t", i}}};
    source.ask(stream::PartitionBackup{{"t", i}, stream::encode_backup(step)});
  };
  const auto is_free = [&] {
    renew(1);
    return !source.is_held({"t", 0});
  };
  renew(0);
  CHECK_FALSE(is_free());
  const auto deadline = stream::Clock::now() + 2 * stream::backup_lease;
  while (!comes_true(is_free)) REQUIRE((stream::Clock::now() < deadline));
}

TEST_CASE("backup: the archive's pins are never raised") {
  Log log = Log::open(make_memory_storage()).value();
  for (int i = 0; i < 3; ++i) log.append({.value = bytes("a")}).value();
  const Offset head{GENERATE(1u, 3u)};
  log.pin("varve.archive", head).value();
  log.pin("varve.archive.history.x", {0}).value();
  log.truncate_prefix({2}).value();
  const auto before = log.pins().value();
  stream::pin_at_start(log, before).value();
  const auto after = log.pins().value();
  REQUIRE(after.size() == (head.value == 1 ? 0 : 2));
  if (after.empty()) return;
  CHECK(after[0].offset == Offset{2});
  CHECK(after[1] == before[1]);
}

TEST_CASE("backup: a stopped one can be continued within a file") {
  BackupSource source(1);
  source.create();
  for (int i = 0; i < 3; ++i) source.fill("t");
  source.options.keep_incomplete = true;
  source.options.is_cancelled = [&] { return source.received > 2'000'000; };
  CHECK(fails_with(source.back_up(), "was stopped"));
  CHECK(stream::directory_kind(source.to) == stream::DirectoryKind::incomplete);
  source.options.is_cancelled = nullptr;
  source.back_up().value();
  CHECK(source.received < 1'200'000);
  CHECK(BackupCopy(source.to).read().size() == 150);
}

TEST_CASE("backup: only what the previous one lacks is transferred, from any replica") {
  BackupSource source(GENERATE(1, 3));
  source.create("t", 1, {{"segment.bytes", "600000"}});
  Strings values = source.fill("t");
  source.take_previous();
  CHECK(source.received > 1'000'000);
  const bool is_single = source.nodes.size() == 1;
  if (!is_single) source.nodes.stop(source.nodes.leader("t"));
  const bool links = !is_single || GENERATE(true, false);
  if (links) source.options.share = true;
  source.produce(stream::batch_of({values.emplace_back("new")})).status.result().value();
  source.back_up(BackupAction::prepare, "t", [&] { source.fill("t", 'b'); }).value();
  CHECK(source.received < 200'000);
  CHECK(std::filesystem::hard_link_count(source.first_segment(source.to)) ==
        (is_single && links ? 2 : 1));
  std::filesystem::remove_all(source.options.previous);
  CHECK((BackupCopy(source.to).read() == values));
}

TEST_CASE("backup: equal names and offsets do not make records equal") {
  BackupSource source(1);
  source.create("t", 1, {{"segment.bytes", "600000"}});
  const auto empty = source.root.path() / "empty";
  stream::backup(source.broker(), empty).value();
  Strings values = source.fill("t");
  source.take_previous();
  const auto segment = source.first_segment(source.options.previous);
  SECTION("another history") {
    source.nodes.stop(1);
    std::filesystem::remove_all(source.nodes.node(1).directory);
    stream::restore_broker(empty, source.nodes.node(1).directory).value();
    source.restart();
    values = source.fill("t", 'b');
  }
  SECTION("a damaged copy") { std::fstream(segment).seekp(50'000).put('!'); }
  SECTION("a short copy") { std::filesystem::resize_file(segment, 50'001); }
  source.back_up().value();
  CHECK((BackupCopy(source.to).read() == values));
}

TEST_CASE("backup: a killed one is continued, without topics that were deleted since") {
  BackupSource source(1);
  for (const char* topic : {"gone", "t"}) source.create(topic);
  source.fill("gone");
  const Strings values = source.fill("t");
  const auto killed = source.root.path() / "killed";
  const auto kill = [&] {
    std::filesystem::copy(source.to, killed, std::filesystem::copy_options::recursive);
  };
  source.options.include_archived = false;  // that pass releases each partition before it is copied
  source.back_up(BackupAction::release, "t", kill).value();
  source.options.include_archived = true;
  std::filesystem::remove_all(source.to);
  std::filesystem::rename(killed, source.to);
  source.broker().remove_topic("gone").value();
  source.back_up().value();
  CHECK(source.received < 200'000);
  CHECK(stream::verify_broker(source.to).value().size() == 4);
  CHECK((BackupCopy(source.to).read() == values));
}

TEST_CASE("backup: a broker that would not show its archives is refused") {
  BackupSource source(1);
  source.create();
  const auto channel = [&](const std::string& request) -> Result<std::string> {
    using stream::decode_backup;
    const std::string encoded = stream::answer_backup(source.broker(), request).value();
    auto response = decode_backup<stream::BackupResponse>(encoded).value();
    const auto steps = decode_backup<stream::BackupRequest>(request).value().steps;
    for (const BackupStep& step : steps) {
      if (step.action != BackupAction::begin) continue;
      auto answer = decode_backup<stream::BackupAnswer>(response.replies[0].answer).value();
      answer.token = 0;
      response.replies[0] = stream::to_reply(answer);
    }
    return stream::encode_backup(response);
  };
  CHECK(code_of(stream::backup_through(channel, source.to)) == stream::Errc::unsupported_version);
  source.options.include_archived = false;
  CHECK(code_of(stream::backup_through(channel, source.to, source.options)) ==
        stream::Errc::unsupported_version);
}

TEST_CASE("backup: an interrupted one is refused, and can be repeated") {
  BackupSource source(1);
  source.create();
  source.produce(stream::batch_of({"a"}));
  const auto killed = source.root.path() / "killed";
  const auto interrupt = [&] {
    CHECK(stream::backup(source.broker(), source.to).error() == varve::Errc::locked);
    std::filesystem::copy(source.to, killed, std::filesystem::copy_options::recursive);
    source.options.is_cancelled = [] { return true; };
  };
  CHECK(fails_with(source.back_up(BackupAction::read, "t", interrupt), "was stopped"));
  CHECK(std::filesystem::is_empty(source.to));
  CHECK(source.service().counters().backups == 0);
  CHECK_FALSE(std::filesystem::exists(source.nodes.node(1).directory / "_backup.0"));

  CHECK(fails_with(stream::Broker::open(killed), "_metadata"));
  CHECK(fails_with(stream::verify_broker(killed), "incomplete"));
  CHECK(fails_with(stream::restore_broker(killed, source.to), "incomplete"));
  stream::backup(source.broker(), killed).value();
  CHECK(stream::backup(source.broker(), killed).error().code() == std::errc::directory_not_empty);
  CHECK(BackupCopy(killed).read() == Strings{"a"});
}

TEST_CASE("backup: bad requests and too many backups are refused") {
  BackupSource source(1);
  const auto code = [&](const BackupStep& step) {
    const auto request = stream::encode_backup(stream::BackupRequest{{step}});
    const std::string response = stream::answer_backup(source.broker(), request).value();
    return stream::decode_backup<stream::BackupResponse>(response)
        .value()
        .replies.at(0)
        .status.code;
  };
  CHECK(code_of(stream::answer_backup(source.broker(), "x")) == stream::Errc::invalid_request);
  CHECK(code({std::bit_cast<BackupAction>(std::uint8_t{99})}) == stream::Errc::invalid_request);
  CHECK(code({BackupAction::pause}) == stream::backup_state_lost);
  for (std::uint64_t id = 0; id < 4; ++id) CHECK(code({.backup = id}) == BackupSource::ok);
  CHECK(code({BackupAction::read, {}, 0, "unlisted"}) == stream::backup_state_lost);
  CHECK(code_of(source.back_up()) == stream::Errc::policy_violation);
  source.options.directory = source.root.path();
  CHECK(fails_with(source.back_up(), "runs in"));
  source.options.previous = source.nodes.node(1).directory;
  CHECK(fails_with(source.back_up(), "is not a backup"));
}

TEST_CASE("backup: the messages keep their encoding") {
  using stream::encode_backup;
  const stream::BackupPartition partition{{"t", 1}, {2}, 3, 4, 5, 6};
  const BackupStep step{BackupAction::read, partition, 7, "name", 8, 9, {Uuid{10}}, 11, 12};
  const stream::BackupReply reply{{stream::Errc::corrupt_message, "why"}, "answer"};
  const auto copy = [](const stream::Buffer& encoded) { return std::string(text(encoded)); };
  check_golden({{"request", encode_backup(stream::BackupRequest{{step}})},
                {"response", encode_backup(stream::BackupResponse{"data", {reply}})},
                {"answer", encode_backup(stream::BackupAnswer{1, {partition}, {"file"}, "chunk"})},
                {"replication", encode_backup(SavedReplication{{3, 5}, "2"})},
                {"to_leader", copy(routing::encode_call(stream::PartitionBackup{{"t", 1}, "s"}))},
                {"to_coordinator", copy(routing::encode_call(stream::CoordinatorBackup{"s"}))},
                {"reply", copy(routing::encode_reply(reply))}},
               "backups_v1.txt");
}

TEST_CASE("backup: digests and outlines keep their encoding") {
  std::string file(8, 'x');
  for (const char flags : {'\4', '\2'}) {  // a control frame, and one with records
    std::string header = std::string("....VF\1") + flags + '\10';
    header.resize(56);
    file += header + "the body";
  }
  const std::vector actions{BackupAction::digest, BackupAction::outline,
                            BackupAction::prepare_archived};
  check_golden({{"actions", stream::encode_backup(actions)},
                {"digest", stream::encode_backup(stream::digest_span(bytes(file), 8))},
                {"outline", stream::make_outline(bytes(file), 8)}},
               "backups_v2.txt");
}

TEST_CASE("backup: its list of archived records keeps its encoding") {
  check_golden({{"action", stream::encode_backup(BackupAction::list_archived)},
                {"contents", stream::encode_contents({{"t-0.id", 1, 2, {{"key", 3, 4}}}})}},
               "backups_v3.txt");
}

}  // namespace varve::cluster
