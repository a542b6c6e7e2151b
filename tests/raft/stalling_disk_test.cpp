// Logs of one node, of which one has a disk that stalls or fails.
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "trio.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {
namespace {

using std::chrono::milliseconds;

// A disk on which calls of one kind wait from stall() until go_on().
class StallingDisk {
 public:
  explicit StallingDisk(StorageOp op) {
    storage->on_call([this, op](StorageOp called, std::string_view) {
      for (; stalls_ && called == op; std::this_thread::sleep_for(milliseconds(1))) met_ = true;
    });
  }
  void stall() { stalls_ = true; }
  void go_on() { stalls_ = false; }
  bool met() const { return met_; }  // by somebody, who waits

  const std::shared_ptr<FaultyStorage> storage =
      std::make_shared<FaultyStorage>(make_memory_storage());

 private:
  std::atomic<bool> stalls_{false};
  std::atomic<bool> met_{false};
};

// Nobody else could lead, so there is no need for patience.
raft::NodeOptions hasty() {
  raft::NodeOptions options;
  options.election = milliseconds(50);
  options.heartbeat = milliseconds(5);
  return options;
}

TEST_CASE("raft: a log is closed while another one's disk stalls", "[raft][node]") {
  Machine member;
  member.start(hasty());
  member.open({});
  StallingDisk disk(StorageOp::map);
  Options options = small_log();
  options.replicator = member.node->replicator("slow", {.founders = {member.address}});
  Log slow = open_log(disk.storage, options);
  REQUIRE(comes_true([&] { return append_text(slow, "x", {}).has_value(); }));
  fill_segments(slow, 12);  // more than stay open
  disk.stall();
  REQUIRE(comes_true([&] { return disk.met(); }));  // by who looks for damage

  std::atomic<bool> closed{false};
  std::thread closes([&] {
    (void)member.log->close();
    closed = true;
  });
  CHECK(comes_true([&] { return closed.load(); }));
  disk.go_on();
  closes.join();
}

TEST_CASE("raft: a log begins on a slow disk, and the node's others go on", "[raft][node]") {
  StallingDisk disk(StorageOp::sync);
  Machine member;
  member.start(hasty());
  member.open({});
  REQUIRE(comes_true([&] { return append_text(*member.log, "x", {}).has_value(); }));
  Machine other;
  other.start(hasty());
  const std::vector<std::string> founders{member.address, other.address};
  Options options = small_log();
  options.replicator = member.node->replicator("slow", {.founders = founders});
  Log slow = open_log(disk.storage, options);
  disk.stall();
  options.replicator = other.node->replicator("slow", {.founders = founders});
  const Log same = open_log(make_memory_storage(), options);
  REQUIRE(comes_true([&] { return disk.met(); }));

  std::atomic<bool> answered{false};
  std::thread asks([&] {
    answered = append_text(*member.log, "more", {}) && !slow.read_barrier(milliseconds(20)) &&
               slow.replication().role == Replication::Role::none;
  });
  CHECK(comes_true([&] { return answered.load(); }));
  disk.go_on();
  asks.join();
  CHECK(comes_true([&] { return !slow.replication().leader.empty(); }));
}

TEST_CASE("raft: a log is joined on a slow disk, and the node's others go on", "[raft][node]") {
  StallingDisk disk(StorageOp::rename);
  Machine member;
  member.start(hasty());
  member.open({});
  REQUIRE(comes_true([&] { return append_text(*member.log, "x", {}).has_value(); }));
  Machine other;
  other.start(hasty());
  Options options = small_log();
  options.replicator = member.node->replicator("slow", {.seeds = {other.address}});
  const Log slow = open_log(disk.storage, options);
  disk.stall();
  options.replicator = other.node->replicator("slow", {.founders = {other.address}});
  const Log same = open_log(make_memory_storage(), options);
  REQUIRE(comes_true([&] { return disk.met(); }));  // by its first entry

  std::atomic<bool> answered{false};
  std::thread asks([&] {  // while messages for the new one keep coming
    const auto until = std::chrono::steady_clock::now() + milliseconds(200);
    while (std::chrono::steady_clock::now() < until) (void)append_text(*member.log, "more", {});
    answered = true;
  });
  CHECK(comes_true([&] { return answered.load(); }));
  disk.go_on();
  asks.join();
}

TEST_CASE("raft: a founder whose disk fails says so", "[raft][node]") {
  Machine member;
  member.start(hasty());
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  Options options = small_log();
  options.replicator = member.node->replicator("test", {.founders = {member.address}});
  Log log = open_log(disk, options);
  disk->inject({.ops = {StorageOp::sync}, .times = 1});
  CHECK(comes_true([&] { return fails_with(append_text(log, "x", {}), Errc::failed); }));
}

}  // namespace
}  // namespace varve::test
