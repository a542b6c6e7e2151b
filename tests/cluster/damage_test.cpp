// Replicas that lose files are rebuilt, and never make the others lose records.
#include <fstream>
#include <thread>

#include "cluster/test_cluster.hpp"
#include "raft/node/recover.hpp"
#include "stream/transactional_client.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/replay/stored_journal.hpp"
#include "varve/file_storage.hpp"
#include "varve/journal.hpp"
#include "varve/log.hpp"
#include "varve/stream/backup.hpp"

namespace varve::cluster {
namespace {

namespace fs = std::filesystem;

fs::path folder_on(TestCluster& nodes, std::int32_t id, const std::string& prefix) {
  for (const auto& entry : fs::directory_iterator(nodes.node(id).directory)) {
    const fs::path& folder = entry.path();
    if (folder.filename().string().starts_with(prefix) && fs::exists(folder / "MANIFEST"))
      return folder;
  }
  FAIL("there is no folder " << prefix);
  return {};
}

std::string content_of(const fs::path& file) {
  std::ifstream in(file, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}

void flip_bit(const fs::path& file, std::size_t position) {
  const char changed = static_cast<char>(content_of(file).at(position) ^ 4);
  std::fstream(file, std::ios::in | std::ios::out | std::ios::binary)
      .seekp(static_cast<std::streamoff>(position))
      .put(changed);
}

void damage_manifest(const fs::path& folder) {
  for (const char* name : {"MANIFEST", "MANIFEST.2"}) flip_bit(folder / name, 70);
}

void copy_over(const fs::path& from, const fs::path& to) {
  fs::remove_all(to);
  fs::copy(from, to, fs::copy_options::recursive);
}

void append_each(stream::Broker& broker, const Strings& values) {
  for (const std::string& value : values) append_values(broker, "t", {value});
}

void start_with_topic(TestCluster& nodes, std::uint32_t replicas = 3) {
  nodes.start();
  nodes.settle();
  nodes[1].create_topic("t", {.partitions = 1, .replicas = replicas}).value();
  append_values(nodes[1], "t", numbered(0, 1));
  nodes.settle();
}

// Nodes 1 and 3 get several election timeouts to elect a leader.
void check_no_leader_without_node_2(TestCluster& nodes) {
  nodes.start({1, 3});
  std::this_thread::sleep_for(6 * nodes.node(1).options.election);
  CHECK(nodes.admin().partitions("t").value().at(0).leader == -1);
  nodes.start({2});
  nodes.settle();
}

// As an operator does it. The run that recovers the partition must also report it.
void recover_one(TestCluster& nodes, std::int32_t survivor) {
  for (const bool dry_run : {true, false}) {
    REQUIRE(comes_true([&] {
      const auto found = nodes.admin().recover_partitions(dry_run);
      return found && found->size() == 1 && found->front().survivor == survivor;
    }));
  }
  nodes.settle();
}

Strings kept_on(TestCluster& nodes, std::int32_t id, std::int32_t asked) {
  Strings kept;
  // A node is not ready while it replaces its metadata.
  REQUIRE(comes_true([&] {
    const auto described = Admin(nodes[asked]).describe();
    if (described) kept = described->nodes.at(std::size_t(id - 1)).kept_copies;
    return described.has_value();
  }));
  return kept;
}

void await_in_sync(TestCluster& nodes, std::size_t replica) {
  REQUIRE(comes_true([&] {
    const auto listed = Admin(nodes[1]).partitions("t");
    return listed && listed->at(0).replicas.at(replica).in_sync;
  }));
}

// Moves a partition from node 1 to all nodes, or unless that `completes`, as far as node 2. Then
// appends, stops the nodes, and gives node 1 its replica from before the move.
void restore_only_voter(TestCluster& nodes, bool completes) {
  start_with_topic(nodes, 1);
  nodes.admin().reassign("t", 0, {1}).value();
  nodes.settle();
  nodes.stop(1);
  const fs::path folder = folder_on(nodes, 1, "t-");
  const fs::path old = nodes.node(1).directory.string() + ".old";
  copy_over(folder, old);
  nodes.start({1});
  if (!completes) nodes.stop(3);
  nodes.admin().reassign("t", 0, {1, 2, 3}).value();
  await_in_sync(nodes, 1);
  if (completes) nodes.settle();
  append_values(nodes[1], "t", numbered(1, 10));
  std::this_thread::sleep_for(2s);  // until node 2 has heard what node 1 holds
  nodes.node(1).options.handover_timeout = 0s;
  nodes.stop_all();
  copy_over(old, folder);
}

}  // namespace

TEST_CASE("cluster: a replica with a truncated segment does not vote", "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes);
  nodes.stop(3);
  append_each(nodes[1], numbered(1, 10));
  nodes.stop_all();
  const fs::path segment = folder_on(nodes, 1, "t-") / "00000000000000000000.log";
  fs::resize_file(segment, content_of(segment).find("v05"));

  check_no_leader_without_node_2(nodes);
  CHECK(nodes.node(1).events->count("replica_damaged") == 1);
  nodes.stop(2);
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
}

TEST_CASE("cluster: an initial member that lost its folder does not create the group again",
          "[cluster][damage]") {
  TestCluster nodes;
  nodes.start();
  nodes.settle();
  nodes.stop(1);
  const fs::path old = nodes.node(1).directory.string() + ".old";
  copy_over(nodes.node(1).directory, old);
  nodes.start({1});
  nodes.stop(3);
  nodes[1].create_topic("t", {.partitions = 1, .replicas = 3}).value();
  append_values(nodes[1], "t", numbered(0, 10));
  std::this_thread::sleep_for(4 * nodes.node(1).options.election);
  nodes.stop_all();
  fs::remove_all(folder_on(nodes, 1, "t-"));
  if (GENERATE(false, true)) copy_over(old / "_node", nodes.node(1).directory / "_node");

  check_no_leader_without_node_2(nodes);
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
}

TEST_CASE("cluster: a replica is reported as missing only if it is wanted", "[cluster][damage]") {
  const bool is_wanted = GENERATE(false, true);
  TestCluster nodes;
  start_with_topic(nodes);
  nodes.stop(1);
  if (!is_wanted) REQUIRE(comes_true([&] { return nodes[2].remove_topic("t").has_value(); }));
  // As after a crash between the deletion of the folder and that of the node's record of it.
  fs::remove_all(folder_on(nodes, 1, "t-"));

  nodes.start({1});
  nodes.settle();
  if (!is_wanted)
    REQUIRE(comes_true([&] { return nodes.node(1).events->count("replica_deleted") == 1; }));
  CHECK(nodes.node(1).events->count("replica_missing") == (is_wanted ? 1 : 0));
}

TEST_CASE("cluster: a replica that moves back during its deletion is not reported as missing",
          "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes);
  // The deletion fails at the producer snapshot, after the folder is gone.
  const fs::path folder = folder_on(nodes, 1, "t-");
  const fs::path obstacle = nodes.node(1).directory / "_producers" / folder.filename();
  fs::remove(obstacle);
  fs::create_directories(obstacle / "inner");
  nodes.admin().reassign("t", 0, {2, 3}).value();
  REQUIRE(comes_true([&] { return !fs::exists(folder); }));
  nodes.stop(1);
  REQUIRE(nodes.node(1).events->count("replica_deleted") == 0);
  fs::remove_all(obstacle);

  REQUIRE(comes_true([&] { return nodes.admin().reassign("t", 0, {1, 2, 3}).has_value(); }));
  nodes.start({1});
  nodes.settle();
  CHECK(nodes.node(1).events->count("replica_missing") == 0);
}

TEST_CASE("cluster: an old copy of a replica does not vote", "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes);
  nodes.stop(1);
  const fs::path folder = folder_on(nodes, 1, "t-");
  const fs::path old = nodes.node(1).directory.string() + ".old";
  copy_over(folder, old);
  append_values(nodes[2], "t", numbered(1, 2));
  nodes.start({1});
  nodes.settle();
  std::this_thread::sleep_for(2s);  // until node 3 has heard what node 1 holds
  nodes.stop(3);
  append_values(nodes[1], "t", numbered(2, 10));
  nodes.stop_all();
  copy_over(old, folder);

  check_no_leader_without_node_2(nodes);
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
}

TEST_CASE("cluster: an old copy of a node does not vote for a partition that was idle",
          "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes);
  nodes[1].create_topic("single", {.partitions = 1, .replicas = 1}).value();
  nodes.admin().reassign("single", 0, {1}).value();
  nodes.settle();
  append_values(nodes[1], "single", {"kept"});
  const fs::path directory = nodes.node(1).directory;
  const fs::path old = directory.string() + ".old";
  const auto election = nodes.node(1).options.election;
  nodes.admin().reassign("single", 0, {1}).value();  // so that no write is due during the copy
  std::this_thread::sleep_for(2 * election);
  copy_over(directory, old);  // a snapshot of the running node, after which nothing changes
  std::this_thread::sleep_for(12 * election + 2s);
  nodes.stop(3);
  append_values(nodes[1], "t", numbered(1, 10));
  nodes.stop_all();
  copy_over(old, directory);

  nodes.start();
  REQUIRE(comes_true([&] { return nodes.node(1).events->count("replica_damaged") == 4; }));
  recover_one(nodes, 1);
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
  CHECK(all_values(nodes[1], "single") == Strings{"kept"});
  CHECK(kept_on(nodes, 2, 2).empty());
}

TEST_CASE("cluster: an old copy of an only voter does not replace the later members",
          "[cluster][damage]") {
  const bool completes = GENERATE(true, false);
  CAPTURE(completes);
  TestCluster nodes;
  restore_only_voter(nodes, completes);
  completes ? nodes.start() : nodes.start({1, 2});  // the next test has node 3 first
  REQUIRE(comes_true([&] { return nodes.node(1).events->count("replica_damaged") > 0; }));
  nodes.start();
  if (!completes) recover_one(nodes, 2);  // it was one of only two voters
  nodes.settle();
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
  CHECK(nodes.node(2).events->count("replica_diverged") == 0);
  CHECK(comes_true([&] { return kept_on(nodes, 1, 1).size() == 1; }));
}

TEST_CASE("cluster: an old only voter does not lead in the absence of a later member",
          "[cluster][damage]") {
  TestCluster nodes;
  restore_only_voter(nodes, false);
  nodes.start({1, 3});
  REQUIRE(comes_true([&] { return nodes.node(1).events->count("replica_waiting") > 0; }));
  CHECK(Admin(nodes[1]).partitions("t").value().at(0).leader == -1);
  nodes.start();
  recover_one(nodes, 2);
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
}

TEST_CASE("cluster: an only voter that restarts during a move leads again", "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes, 1);
  nodes.admin().reassign("t", 0, {1}).value();
  nodes.settle();
  nodes.stop(3);
  nodes.admin().reassign("t", 0, {1, 3}).value();
  append_values(nodes[1], "t", numbered(1, 10));
  nodes.stop(1);
  nodes.start({1});
  REQUIRE(comes_true([&] { return nodes.node(1).events->count("replica_waiting") > 0; }));
  SECTION("once the other node answers") { nodes.start({3}); }
  SECTION("once the other node is removed") {
    REQUIRE(comes_true([&] { return nodes.admin().remove_node(3, true).has_value(); }));
  }
  await_in_sync(nodes, 0);
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
  CHECK(nodes.node(1).events->count("replica_damaged") == 0);
}

TEST_CASE("cluster: a recovered partition with one voter restarts without a standby",
          "[cluster][damage]") {
  TestCluster nodes;
  nodes.start();
  nodes.settle();
  nodes[1].create_topic("t", {.partitions = 1, .replicas = 3, .write_quorum = 1}).value();
  append_values(nodes[1], "t", numbered(0, 1));
  nodes.settle();
  const Ids ids = nodes.replicas("t");
  nodes.stop_all();
  for (const std::int32_t id : ids) fs::remove_all(folder_on(nodes, id, "t-"));
  nodes.start();
  recover_one(nodes, -1);
  append_values(nodes[1], "t", numbered(1, 10));
  nodes.stop_all();
  nodes.start({ids.at(0), ids.at(1)});
  CHECK(all_values(nodes[ids.at(0)], "t") == numbered(1, 10));
}

TEST_CASE("cluster: checking an only voter after a crash releases its journal lease",
          "[cluster][damage]") {
  TestCluster nodes(1);
  start_with_topic(nodes, 1);
  const fs::path folder = folder_on(nodes, 1, "t-");
  const auto storage = open_file_storage(folder, false).value();
  std::uint64_t lease = 0;
  REQUIRE(comes_true([&] {
    append_values(nodes[1], "t", {"v"});
    const auto manifest = varve::detail::load_manifest(*storage).value_or(std::nullopt);
    lease = manifest ? manifest->journal.lease : 0;
    return lease != 0;
  }));
  const test::TempDir crashed;
  for (const fs::path& from : {folder, folder.parent_path() / "_journal"}) {
    REQUIRE(comes_true([&] {
      std::error_code error;  // the running node may rename a file
      fs::remove_all(crashed.path() / from.filename());
      fs::copy(from, crashed.path() / from.filename(), fs::copy_options::recursive, error);
      return !error;
    }));
  }
  const auto files = open_file_storage(crashed.path() / "_journal", false).value();
  const auto journal = varve::Journal::open(files).value();
  const fs::path replica = crashed.path() / folder.filename();
  SECTION("the check") {
    CHECK(raft::last_entry_of_only_voter(replica, journal).value().has_value());
  }
  SECTION("the choice of a survivor") {
    CHECK(raft::last_entry(replica, journal).value().index > 0);
  }
  SECTION("a forced recovery") { CHECK(raft::recover_alone(replica, {}, journal).has_value()); }
  journal->close().value();
  const auto stored = varve::detail::StoredJournal::open(files).value();
  stored.intact().value();
  CHECK_FALSE(stored.leases().contains(lease));
}

TEST_CASE("cluster: a forced recovery keeps the intact replica that it does not choose",
          "[cluster][damage]") {
  TestCluster nodes(5);
  start_with_topic(nodes, 5);
  nodes.stop(2);
  append_values(nodes[1], "t", numbered(1, 10));
  std::this_thread::sleep_for(nodes.node(1).options.election);
  nodes.stop_all();
  for (const std::int32_t id : {3, 4, 5}) fs::remove_all(folder_on(nodes, id, "t-"));
  nodes.start();
  recover_one(nodes, 1);
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
  CHECK(comes_true([&] { return kept_on(nodes, 2, 1).size() == 1; }));
}

TEST_CASE("cluster: an old copy of a survivor does not repeat its recovery", "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes);
  nodes.stop_all();
  const fs::path directory = nodes.node(1).directory;
  const fs::path old = directory.string() + ".old";
  copy_over(directory, old);
  for (const std::int32_t id : {2, 3}) fs::remove_all(folder_on(nodes, id, "t-"));
  nodes.start();
  recover_one(nodes, 1);
  append_values(nodes[1], "t", numbered(1, 10));
  std::this_thread::sleep_for(2s);  // until the controller has heard that the group is whole
  nodes.stop_all();
  copy_over(old, directory);

  nodes.start();
  nodes.settle();
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
  CHECK(nodes.node(2).events->count("replica_diverged") == 0);
}

TEST_CASE("cluster: records that a new leader lacks are kept and reported", "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes);
  nodes.stop(3);
  nodes.stop(1);  // so node 3 cannot know of anything after the copy
  const fs::path folder = folder_on(nodes, 1, "t-");
  const fs::path old = nodes.node(1).directory.string() + ".old";
  copy_over(folder, old);
  nodes.start({1});
  append_values(nodes[2], "t", {"lost"});
  std::this_thread::sleep_for(nodes.node(1).options.election);
  nodes.stop_all();
  copy_over(old, folder);
  std::this_thread::sleep_for(2s);  // for a later epoch
  nodes.start({1, 3});
  append_values(nodes[1], "t", {"new"});

  nodes.start({2});
  REQUIRE(comes_true([&] { return kept_on(nodes, 2, 3).size() == 1; }));
  nodes.settle();
  CHECK(nodes.node(2).events->count("replica_diverged") == 1);
  nodes.stop(2);
  nodes.start({2});
  REQUIRE(comes_true([&] { return kept_on(nodes, 2, 2).size() == 1; }));
  const fs::path kept = nodes.node(2).directory / kept_on(nodes, 2, 2).front();
  CHECK(content_of(kept / "00000000000000000000.log").find("lost") != std::string::npos);
  CHECK(Log::open(kept, {.access = Access::read_only}).value().high_watermark() == Offset{2});

  fs::remove_all(kept);
  CHECK(comes_true([&] { return kept_on(nodes, 2, 1).empty(); }));
}

TEST_CASE("cluster: a topic that the others have lost is kept", "[cluster][damage]") {
  TestCluster nodes;
  nodes.start();
  nodes.settle();
  nodes.stop(3);
  nodes.stop(1);
  const fs::path directory = nodes.node(1).directory;
  const fs::path old = directory.string() + ".old";
  copy_over(directory, old);
  nodes.start({1});
  nodes[2].create_topic("t", {.partitions = 1, .replicas = 2}).value();
  append_values(nodes[2], "t", {"only here"});
  const std::string folder = folder_on(nodes, 2, "t-").filename();
  nodes.stop_all();
  copy_over(old, directory);
  fs::remove_all(directory / "_stamp");  // a node that knows it is a copy would wait for node 2
  std::this_thread::sleep_for(2s);       // for a later epoch
  nodes.start({1, 3});

  nodes.start({2});
  std::string kept;
  REQUIRE(comes_true([&] {
    for (const std::string& copy : kept_on(nodes, 2, 2))
      if (copy.ends_with(folder)) kept = copy;
    return !kept.empty();
  }));
  CHECK(content_of(nodes.node(2).directory / kept / "00000000000000000000.log").find("only here") !=
        std::string::npos);
}

TEST_CASE("cluster: a replica of another history is kept, even if it is shorter",
          "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes);
  append_values(nodes[1], "t", numbered(1, 10));
  nodes[1].create_topic("u", {.partitions = 1, .replicas = 3}).value();
  append_values(nodes[1], "u", {"foreign"});
  nodes.settle();
  REQUIRE(comes_true([&] {
    const auto log = Log::open(folder_on(nodes, 1, "u-"), {.access = Access::read_only});
    return log && log->high_watermark() == Offset{1};
  }));
  nodes.stop(1);
  copy_over(folder_on(nodes, 1, "u-"), folder_on(nodes, 1, "t-"));
  nodes.start({1});

  REQUIRE(comes_true([&] { return kept_on(nodes, 1, 1).size() == 1; }));
  nodes.settle();
  CHECK(all_values(nodes[1], "t") == numbered(0, 10));
}

TEST_CASE("cluster: a replica that cannot open is rebuilt", "[cluster][damage]") {
  const std::string prefix = GENERATE("t-", "_coordinator", "_cluster");
  CAPTURE(prefix);
  TestCluster nodes;
  start_with_topic(nodes);
  nodes.stop(1);
  damage_manifest(folder_on(nodes, 1, prefix));

  nodes.start({1});
  REQUIRE(comes_true([&] { return nodes.node(1).events->count("replica_damaged") > 0; }));
  nodes.settle();
  nodes.stop(2);
  append_values(nodes[1], "t", numbered(1, 2));
  CHECK(all_values(nodes[1], "t") == numbered(0, 2));
  CHECK(kept_on(nodes, 1, 1).empty());
}

TEST_CASE("cluster: a damaged commit marker is repaired, also after a salvage",
          "[cluster][damage]") {
  struct Site final : stream::ServiceCalls {
    TestCluster nodes;
    stream::Service& service() override { return nodes.service(1); }
  } site;
  TestCluster& nodes = site.nodes;
  start_with_topic(nodes);
  stream::TransactionalClient client(site, "id");
  client.write("committed");
  REQUIRE(client.end(true) == stream::Errc::none);
  append_each(nodes[1], {"later"});
  nodes.settle();
  nodes.stop(1);
  const fs::path segment = folder_on(nodes, 1, "t-") / "00000000000000000000.log";
  const std::string_view commit_key("\x08\0\0\0\x01\x0c", 6);  // between the two lengths
  flip_bit(segment, content_of(segment).find(commit_key) + 4);
  fs::remove_all(nodes.node(1).directory / "_producers");  // so that it has to replay the marker
  if (GENERATE(false, true)) CHECK(stream::salvage_broker(nodes.node(1).directory)->size() == 1);

  nodes.start({1});
  REQUIRE(comes_true([&] { return content_of(segment).find(commit_key) != std::string::npos; }));
  nodes.admin().reassign("t", 0, {1}).value();
  nodes.settle();
  CHECK(site.read() == Strings{"v00", "committed", "later"});
  CHECK(nodes.node(1).events->count("orphan_transaction_aborted") == 0);
  CHECK(std::ranges::count(site.service().direct().own_findings(), "damaged",
                           &stream::Finding::check) == 0);
}

TEST_CASE("cluster: the only replica is not deleted, and a recovery saves its intact records",
          "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes, 1);
  append_each(nodes[1], numbered(1, 10));
  const std::int32_t owner = nodes.leader("t");
  const int variant = GENERATE(0, 1, 2);
  const bool truncates = variant > 0;
  const bool below_checkpoint = variant == 2;
  if (below_checkpoint) std::this_thread::sleep_for(11s);
  nodes.stop(owner);
  const fs::path folder = folder_on(nodes, owner, "t-");
  const fs::path segment = folder / "00000000000000000000.log";
  truncates ? fs::resize_file(segment, content_of(segment).find("v05")) : damage_manifest(folder);

  nodes.start({owner});
  REQUIRE(comes_true([&] { return nodes.node(owner).events->count("replica_damaged") > 0; }));
  recover_one(nodes, owner);
  append_values(nodes[1], "t", {"w"});
  stream::Consumer consumer = nodes[1].consumer({"t"}).value();
  Strings expected = numbered(0, truncates ? 5 : 10);
  expected.emplace_back("w");
  CHECK(next_values(consumer, expected.size()) == expected);
  if (below_checkpoint || !truncates)
    CHECK(comes_true([&] { return kept_on(nodes, owner, 1).size() == 1; }));
}

TEST_CASE("cluster: a lone node recovers its damaged metadata", "[cluster][damage]") {
  TestCluster nodes(1);
  start_with_topic(nodes, 1);
  nodes.stop(1);
  damage_manifest(nodes.node(1).directory / "_cluster");
  nodes.open(1);
  CHECK(comes_true([&] {
    return status(nodes[1]).waiting_for.find("own metadata is damaged") != std::string::npos;
  }));
  nodes.stop(1);

  recover(nodes.node(1).directory).value();
  nodes.start();
  CHECK(all_values(nodes[1], "t") == numbered(0, 1));
}

TEST_CASE("cluster: the advice for a node's damaged state keeps its replicas",
          "[cluster][damage]") {
  TestCluster nodes;
  start_with_topic(nodes, 1);
  const std::int32_t owner = nodes.leader("t");
  const fs::path directory = nodes.node(owner).directory;
  nodes.stop(owner);
  flip_bit(directory / "_node/00000000000000000000.log", 4250);
  const auto refused = nodes.try_open(owner);
  CHECK(fails_with(refused, "delete the folders _node and _cluster"));
  CHECK_FALSE(fails_with(refused, "backup"));
  CHECK_FALSE(fails_with(refused, "salvage"));

  for (const char* folder : {"_node", "_cluster"}) fs::remove_all(directory / folder);
  nodes.start({owner});
  nodes.settle();
  CHECK(all_values(nodes[1], "t") == numbered(0, 1));
}

TEST_CASE("cluster: a node that was just wiped is not listed as in sync", "[cluster][damage]") {
  TestCluster nodes;
  for (std::int32_t id = 1; id <= 3; ++id) nodes.node(id).options.election = 2s;
  start_with_topic(nodes);
  const std::int32_t follower = nodes.leader("t") % 3 + 1;
  nodes.node(follower).options.handover_timeout = 0s;
  nodes.stop(follower);
  nodes.start({follower});
  nodes.settle();
  nodes.wipe(follower);
  nodes.start({follower});

  const auto listed = Admin(nodes[follower % 3 + 1]).partitions("t").value().at(0);
  const auto replica = std::ranges::find(listed.replicas, follower, &ReplicaDescription::node);
  if (replica->in_sync)
    CHECK(content_of(folder_on(nodes, follower, "t-") / "00000000000000000000.log").find("v00") !=
          std::string::npos);
  nodes.settle();
}

TEST_CASE("cluster: a rebalance gives up replicas on a node that is down first",
          "[cluster][moves]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 4}).value();
  nodes.settle();
  nodes.stop(3);
  REQUIRE(comes_true([&] { return !nodes.admin().describe().value().nodes[2].alive; }));
  nodes.join();

  REQUIRE(comes_true([&] {
    REQUIRE(nodes.admin().rebalance());
    const auto all = nodes.admin().partitions("t").value();
    return std::ranges::all_of(all, [](const PartitionDescription& one) {
      return !one.moving && std::ranges::count(one.replicas, 3, &ReplicaDescription::node) == 0;
    });
  }));
}

}  // namespace varve::cluster
