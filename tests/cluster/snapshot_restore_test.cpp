// Directories that go back in time: all of them to different moments, or only one.
#include <thread>

#include "cluster/golden_samples.hpp"
#include "cluster/protocol/messages.hpp"
#include "cluster/restore/restore_plan.hpp"
#include "cluster/test_cluster.hpp"
#include "stream/coordinator/commit_marks.hpp"
#include "stream/transactional_client.hpp"
#include "varve/log.hpp"

namespace varve::cluster {
namespace {

class SnapshotSite final : public stream::ServiceCalls {
 public:
  // Partition N of the topic "t" is on the nodes `places[N]`.
  SnapshotSite(std::int32_t size, const std::vector<Ids>& places) : nodes(size) {
    for (std::int32_t id = 1; id <= size; ++id) nodes.node(id).options.snapshot_spread = 10min;
    nodes.start();
    nodes.settle();
    nodes[1].create_topic("t", {.partitions = static_cast<std::uint32_t>(places.size())}).value();
    nodes.settle();
    for (std::int32_t i = 0; const Ids& place : places)
      nodes.admin().reassign("t", i++, place).value();
    settle();
  }

  stream::Service& service() override { return nodes.service(nodes.any()); }

  void settle() {
    std::this_thread::sleep_for(1s);  // until all nodes have heard of the last change
    nodes.settle();
  }
  void snapshot(const Ids& ids) {
    settle();
    nodes.stop_all();
    for (const std::int32_t id : ids) copy(id, "", ".snapshot");
    nodes.start();
    settle();
  }
  // Keeps the leader epochs. The copy is repeated until no file has changed during it.
  void snapshot_running(std::int32_t id) {
    settle();
    REQUIRE(comes_true([&] {
      try {
        const auto before = change_times(id);
        copy(id, "", ".snapshot");
        return change_times(id) == before;
      } catch (const std::filesystem::filesystem_error&) {
        return false;
      }
    }));
  }
  // The stamp does not show a snapshot of a disk.
  void revert(std::int32_t id, bool shows_copy = false) {
    copy(id, ".snapshot", "");
    if (!shows_copy) std::filesystem::remove_all(nodes.node(id).directory / "_stamp");
  }
  void revert_all(const std::string& name = "drill") {
    nodes.stop_all();
    for (std::int32_t id = 1; id <= nodes.size(); ++id) {
      revert(id);
      nodes.node(id).broker_options.restore_name = name;
    }
  }
  void start() {
    nodes.start();
    settle();
  }

  void append(const std::string& value, std::int32_t partition = 0) {
    REQUIRE(produce(stream::batch_of({value}), {"t", partition}).status.ok());
  }
  Strings values(std::int32_t partition = 0) {
    return read(stream::Isolation::read_committed, {"t", partition});
  }
  int events(const std::string& name) {
    int sum = 0;
    for (std::int32_t id = 1; id <= nodes.size(); ++id) sum += nodes.node(id).events->count(name);
    return sum;
  }

  TestCluster nodes;

 private:
  std::map<std::string, std::filesystem::file_time_type> change_times(std::int32_t id) {
    std::map<std::string, std::filesystem::file_time_type> times;
    for (const auto& file : std::filesystem::recursive_directory_iterator(nodes.node(id).directory))
      times[file.path()] = file.last_write_time();
    return times;
  }
  void copy(std::int32_t id, const std::string& from, const std::string& to) {
    const std::string directory = nodes.node(id).directory;
    std::filesystem::remove_all(directory + to);
    std::filesystem::copy(directory + from, directory + to,
                          std::filesystem::copy_options::recursive);
  }
};

void snapshot_one_by_one(SnapshotSite& site) {
  for (const std::int32_t id : {1, 2, 3}) {
    site.append(std::to_string(id));
    site.snapshot({id});
  }
  site.append("undone");
}

}  // namespace

TEST_CASE("snapshots: a declared restore waits for the most complete copy", "[cluster][history]") {
  SnapshotSite site(3, {{1, 2, 3}});
  snapshot_one_by_one(site);
  site.revert_all();
  site.nodes.open(1);
  site.nodes.open(2);
  CHECK(fails_with(wait_until_ready(site.nodes[1], 3s), "restoring: waiting for"));
  site.nodes.stop(1);
  site.start();
  site.append("new");
  CHECK(site.values() == Strings{"1", "2", "3", "new"});
  CHECK(site.events("replica_kept") + site.events("restore_incomplete") == 0);

  // The name stays, and the restore's leader returns to its snapshot once more.
  site.nodes.stop_all();
  site.revert(3);
  site.nodes.open(3);
  site.nodes.start({1, 2});
  site.start();
  CHECK(site.values() == Strings{"1", "2", "3", "new"});
  CHECK(site.events("restore_planned") == 1);
}

TEST_CASE("snapshots: a node without a snapshot starts empty", "[cluster][history]") {
  SnapshotSite site(3, {{1, 2, 3}});
  snapshot_one_by_one(site);
  site.revert_all();
  site.nodes.wipe(3);
  site.start();
  CHECK(site.values() == Strings{"1", "2"});
}

TEST_CASE("snapshots: a node may crash while it replaces its metadata", "[cluster][history]") {
  SnapshotSite site(3, {{1}});
  snapshot_one_by_one(site);
  site.revert_all();
  std::filesystem::remove_all(site.nodes.node(1).directory / "_cluster");
  std::filesystem::create_directory(site.nodes.node(1).directory / "_cluster");
  site.start();
  CHECK(site.values() == Strings{"1"});
}

TEST_CASE("snapshots: a new name does nothing to a running cluster", "[cluster][history]") {
  SnapshotSite site(3, {{1, 2, 3}});
  for (const std::int32_t id : {1, 2, 3}) {
    site.nodes.stop(id);
    site.nodes.node(id).broker_options.restore_name = "late";
    site.start();
  }
  site.nodes.stop_all();
  site.nodes.start({1, 2});
  CHECK(site.events("restore_planned") == 0);
  CHECK(site.nodes.node(1).events->count("restore_ignored") == 1);
}

TEST_CASE("snapshots: a transaction is in all its logs or in none", "[cluster][history]") {
  const int written_before = GENERATE(0, 1, 2);  // of its two records on the early node
  SnapshotSite site(3, {{1}, {3}});
  stream::TransactionalClient client(site, "id");
  const auto transact = [&](const std::string& value, std::int64_t offset, int snapshot_after) {
    client.write(value, 1);
    for (int i = 0; i <= 2; ++i) {
      if (i == snapshot_after) site.snapshot_running(1);
      if (i < 2) client.write(value, 0);
    }
    client.commit_offset(offset);
    REQUIRE(client.end(true) == stream::Errc::none);
  };
  transact("a", 1, -1);
  transact("b", 2, written_before);
  transact("c", 3, -1);
  site.snapshot({2, 3});
  site.revert_all();
  site.start();

  CHECK(client.add(0) == stream::Errc::producer_fenced);
  const bool is_whole = written_before == 2;
  for (const std::int32_t partition : {0, 1}) {
    site.append("z", partition);
    REQUIRE(comes_true([&] { return site.values(partition).back() == "z"; }));
  }
  CHECK(site.values(0) == (is_whole ? Strings{"a", "a", "b", "b", "z"} : Strings{"a", "a", "z"}));
  CHECK(site.values(1) == (is_whole ? Strings{"a", "b", "z"} : Strings{"a", "z"}));
  CHECK(site.committed("g").offset == (is_whole ? 2 : 1));
  CHECK(site.events("restore_incomplete") == 0);
}

TEST_CASE("snapshots: a commit that the coordinator's copy lacks is undone", "[cluster][history]") {
  SnapshotSite site(4, {{1}});
  const Ids early = site.nodes.replicas(coordinator_topic);
  std::int32_t late = 1;
  while (contains(early, late)) ++late;
  site.nodes.admin().reassign("t", 0, {late}).value();
  site.settle();
  site.append("a");
  site.snapshot(early);
  stream::TransactionalClient client(site, "id");
  client.write("b");
  client.commit_offset(1);
  REQUIRE(client.end(true) == stream::Errc::none);
  site.snapshot({late});
  site.revert_all();
  site.start();
  site.append("z");
  REQUIRE(comes_true([&] { return site.values().back() == "z"; }));
  CHECK(site.values() == Strings{"a", "z"});
  CHECK(site.committed("g").offset == -1);
}

TEST_CASE("snapshots: topics and offsets may change between them", "[cluster][history]") {
  SnapshotSite site(3, {{1}});
  TestCluster& nodes = site.nodes;
  nodes[1].create_topic("deleted", {}).value();
  site.append("a");
  site.snapshot({1, 2});
  nodes[1].remove_topic("deleted").value();
  nodes[1].create_topic("created", {.partitions = 3, .replicas = 1}).value();
  site.append("undone");
  REQUIRE(site.commit({"g"}, 2) == stream::Errc::none);
  nodes.admin().reassign("t", 0, {2}).value();
  site.snapshot({3});
  site.revert_all();
  site.start();

  site.append("z");
  CHECK(site.values() == Strings{"a", "z"});
  CHECK(site.committed("g").offset == 1);
  CHECK(nodes.replicas("t") == Ids{2});
  append_values(nodes[1], "created", numbered(0, 10));
  CHECK(all_values(nodes[1], "created") == numbered(0, 10));
  CHECK(comes_true([&] { return nodes.folders(1, "deleted") == 0; }));
}

TEST_CASE("snapshots: a partition may move to a node with an earlier one", "[cluster][history]") {
  SnapshotSite site(3, {{3}});
  site.append("a");
  site.snapshot({1});
  site.nodes.admin().reassign("t", 0, {1}).value();
  site.snapshot({2, 3});
  site.revert_all();
  site.start();
  site.append("z");
  CHECK(site.values() == Strings{"a", "z"});
  CHECK(site.nodes.replicas("t") == Ids{1});

  // The copy that is still kept is used again.
  site.nodes.admin().reassign("t", 0, {3}).value();
  site.settle();
  CHECK(site.values() == Strings{"a", "z"});
  CHECK(site.events("replica_kept") + site.events("restore_incomplete") == 0);
}

TEST_CASE("snapshots: the deleted input of an undone transaction returns", "[cluster][history]") {
  SnapshotSite site(3, {{3}, {1}});
  site.append("deleted");
  site.append("input");
  REQUIRE(site.ask(stream::DeleteRecords{{"t", 0}, 1}).status.ok());
  site.snapshot({1});
  stream::TransactionalClient client(site, "id");
  client.write("output", 1);
  client.commit_offset(2);
  REQUIRE(client.end(true) == stream::Errc::none);
  REQUIRE(site.ask(stream::DeleteRecords{{"t", 0}, 2}).status.ok());
  site.snapshot({2, 3});
  site.revert_all();
  site.start();
  CHECK(site.committed("g").offset == -1);
  CHECK(site.values(0) == Strings{"input"});
  CHECK(site.values(1).empty());
}

TEST_CASE("snapshots: a commit waits for a partition without a leader", "[cluster][history]") {
  SnapshotSite site(3, {{1}, {3}});
  site.snapshot({1});
  stream::TransactionalClient client(site, "id");
  client.write("a", 0);
  client.write("a", 1);
  site.nodes.stop(1);
  const auto reply = site.send(stream::EndTransaction{client.ref, true});
  std::this_thread::sleep_for(4s);  // longer than a request for a mark takes to fail
  site.nodes.stop_all();
  site.revert(1);
  for (const std::int32_t id : {1, 2, 3}) site.nodes.node(id).broker_options.restore_name = "drill";
  site.start();
  for (const std::int32_t partition : {0, 1}) {
    site.append("z", partition);
    REQUIRE(comes_true([&] { return !site.values(partition).empty(); }));
    CHECK(site.values(partition) == Strings{"z"});
  }
}

TEST_CASE("snapshots: retired copies cost no records", "[cluster][history][disk]") {
  constexpr std::size_t batches = 18;  // their segment of 8 MiB fits once, but not twice
  SnapshotSite site(3, {{1, 2, 3}});
  site.nodes.stop_all();
  for (const std::int32_t id : {1, 2, 3})
    site.nodes.node(id).broker_options.disk = {42u << 20, stream::WhenFull::delete_oldest,
                                               21u << 20};
  site.start();
  for (std::size_t i = 0; i < batches; ++i) site.append(std::string(320'000, 'x'));
  site.snapshot({1, 2, 3});
  site.revert_all();
  site.start();
  CHECK(site.events("disk_records_deleted") == 0);
  CHECK(site.values().size() == batches);
}

TEST_CASE("snapshots: a node whose partitions are all offline names the remedy",
          "[cluster][history]") {
  SnapshotSite site(3, {{1}});
  site.snapshot({1});
  site.nodes.stop(1);
  site.revert(1);
  site.nodes.start();
  const auto condition = [&] { return site.nodes.service(2).catalog().cluster()->own_condition(); };
  REQUIRE(comes_true([&] { return condition().reason.ends_with("broker.restore_name"); }));
  CHECK_FALSE(condition().passes_probes());
}

TEST_CASE("snapshots: one old copy and one stopped node destroy no record", "[cluster][history]") {
  const bool shows_copy = GENERATE(true, false);
  SnapshotSite site(3, {{1, 2, 3}});
  TestCluster& nodes = site.nodes;
  site.append("a");
  nodes.stop_all();
  const std::string first = nodes.node(1).directory;
  std::filesystem::copy(first, first + ".snapshot", std::filesystem::copy_options::recursive);
  nodes.start({1, 2});
  nodes.leader("t");
  site.append("b");
  std::this_thread::sleep_for(2s);  // until node 2 knows of the commit
  nodes.stop_all();
  site.revert(1, shows_copy);
  nodes.open(1);
  nodes.open(3);
  if (shows_copy) {
    CHECK(fails_with(wait_until_ready(nodes[1], 6s), "may lack records"));
    site.start();
    CHECK(site.values() == Strings{"a", "b"});
  } else {
    nodes.start({1, 3});
    nodes.leader("t");
    site.append("c");
    nodes.open(2);
    CHECK(comes_true([&] { return site.events("replica_kept") > 0; }));
  }
}

TEST_CASE("snapshots: records that a leader overwrites are saved until their topic is deleted",
          "[cluster][history]") {
  SnapshotSite site(3, {{1, 2, 3}});
  TestCluster& nodes = site.nodes;
  nodes.stop_all();
  for (const std::int32_t id : {1, 2, 3}) nodes.node(id).options.handover_timeout = 0s;
  nodes.node(1).options.election = 3s;  // it leads on for that long without the others
  site.start();
  REQUIRE(comes_true([&] { return nodes.leader("t") == 1; }));
  site.append("a");
  nodes.stop(2);
  nodes.stop(3);
  nodes.service(1).direct().produce(
      stream::make_produce_request({"t", 0}, stream::batch_of({"b"}), Ack::disk),
      [](const auto&) {});
  std::this_thread::sleep_for(1s);
  nodes.stop(1);
  nodes.start({2, 3});
  nodes.leader("t");
  site.append("c");
  nodes.start({1});
  REQUIRE(comes_true([&] { return site.events("records_overwritten") == 1; }));
  const auto saved = [&] {
    const Log log =
        Log::open(nodes.node(1).directory / "_overwritten", {.access = Access::read_only}).value();
    Strings found;
    for (const RecordView& record : log.reader(log.start_offset()))
      found.emplace_back(text(*record.value));
    return found;
  };
  CHECK(saved() == Strings{"b"});
  nodes[2].remove_topic("t").value();
  REQUIRE(comes_true([&] { return nodes.node(1).events->count("replica_deleted") == 1; }));
  CHECK(saved().empty());
}

TEST_CASE("snapshots: their records and messages keep their encoding", "[formats]") {
  const ReplicaCopy copy{coordinator_group, 1, 2, 3, 4};
  const LogCuts cuts{{5, copy, 6, 7, {{8, 9, true}}, "p"}};
  const StartState state{true, false,   true,   false, true,  "n",
                         copy, {"a:1"}, {copy}, true,  false, {{coordinator_group, 5}}};
  const KeyValue assignment =
      put(coordinator_group, Assignment{.replicas = {1}, .restored_end = 7});
  const std::string marks = stream::encode_marks({{{1}, 2, 3, 4, 5}});
  check_golden({{"ask", std::string(text(encode_request({{}, message::AskStart{}})))},
                {"find", std::string(text(encode_request({{}, message::FindCuts{cuts}})))},
                {"state", std::string(text(encode_response<StartState>({{}, state})))},
                {"assignment", *assignment.value},
                {"marks", marks},
                {"restored", *plan_restore({}, {}, {}, 3).back().value}},
               "restore_level3.txt");
  Metadata metadata;
  REQUIRE(metadata.apply({assignment}, 1));
  CHECK(metadata.assignment(coordinator_group)->restored_end == 7);
  CHECK(stream::decode_marks(marks).value().at(0).offset == 5);
  CHECK_FALSE(stream::decode_marks(marks.substr(0, marks.size() - 1)));
}

}  // namespace varve::cluster
