// Replicated logs over real connections.
#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "support/child.hpp"
#include "support/threads.hpp"
#include "trio.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {
namespace {

using std::chrono::milliseconds;

TEST_CASE("raft: what a leader acknowledges is there on all", "[raft][node]") {
  Trio trio;
  std::vector<std::string> expected;
  Offset last;
  for (int i = 0; i < 100; ++i) {
    expected.push_back("record " + std::to_string(i));
    last = trio.append(expected.back());
  }
  CHECK(last == Offset{99});
  for (Machine& member : trio.members) {
    REQUIRE(comes_true([&] { return has(member, last); }));
    CHECK(read_values(*member.log, {0}) == expected);
  }
}

TEST_CASE("raft: followers name the leader and append nothing", "[raft][node]") {
  Trio trio;
  trio.append("first");
  Machine& leader = trio.leader();
  for (Machine& member : trio.members) {
    if (&member == &leader) continue;
    REQUIRE(comes_true([&] { return member.log->replication().leader == leader.address; }));
    const auto refused = append_text(*member.log, "no", {});
    REQUIRE(fails_with(refused, Errc::not_leader, {leader.address}));
    CHECK(refused.error().leader() == leader.address);
    CHECK(fails_with(member.log->read_barrier(milliseconds(1000)), Errc::not_leader));
  }
}

TEST_CASE("raft: a log of one replica works alone, and by itself", "[raft][node]") {
  Machine member;
  member.start();
  member.open({});
  REQUIRE(comes_true([&] { return append_text(*member.log, "alone", {}).has_value(); }));
  CHECK(member.log->read_barrier(milliseconds(5000)).value() == Offset{1});
  member.stop();
  member.start();
  member.open({});
  REQUIRE(comes_true([&] { return append_text(*member.log, "again", {}).has_value(); }));
  CHECK(read_values(*member.log, {0}) == std::vector<std::string>{"alone", "again"});
}

// Remembers who lost whom.
class Losses final : public Logger {
 public:
  void log(const LogEvent& event) override {
    if (event.name != "replication_peer_lost") return;
    const std::lock_guard lock(mutex_);
    lost_.emplace(std::get<std::string_view>(event.fields[0].value),
                  std::get<std::string_view>(event.fields[1].value));
  }
  // And forgets it.
  bool take(const std::string& node, const std::string& peer) {
    const std::lock_guard lock(mutex_);
    return lost_.erase({node, peer}) > 0;
  }

 private:
  std::mutex mutex_;
  std::set<std::pair<std::string, std::string>> lost_;
};

// So that they elect another leader at once when theirs is gone.
TEST_CASE("raft: followers are connected to each other", "[raft][node]") {
  const auto losses = std::make_shared<Losses>();
  raft::NodeOptions options = patient();
  options.logger = losses;
  Trio trio(options);
  std::vector<Machine*> followers;
  for (Machine& member : trio.members)
    if (&member != &trio.leader()) followers.push_back(&member);
  for (int i = 0; i < 2;
       ++i) {  // founders have met, but who comes back has nothing to say to a follower
    followers[0]->stop();
    CHECK(comes_true([&] { return losses->take(followers[1]->address, followers[0]->address); }));
    followers[0]->start();
    followers[0]->open({});
    const Offset offset = trio.append("more");
    REQUIRE(comes_true([&] { return has(*followers[0], offset); }));
    std::this_thread::sleep_for(milliseconds(300));
    (void)losses->take(followers[1]->address, followers[0]->address);
  }
}

TEST_CASE("raft: a batch of several megabytes is replicated with default options", "[raft][node]") {
  std::vector<Machine> members(3);
  std::vector<std::string> founders;
  for (Machine& member : members) {
    member.start();
    founders.push_back(member.address);
  }
  for (Machine& member : members)
    member.log = open_log(member.directory.path(),
                          Options{.replicator = member.node->replicator(
                                      "large", {.founders = founders, .forwards = true})});
  const std::string entry(240u << 10, 'e');
  const std::vector<Record> records(64, Record{.value = bytes(entry)});
  // Two of these are forwarded.
  for (Machine& member : members) {
    OffsetRange offsets;
    REQUIRE(comes_true([&] {
      offsets = member.log->append(records).value_or(OffsetRange());
      return offsets.size() == records.size();
    }));
    for (const Machine& other : members) {
      REQUIRE(other.log->wait(offsets.end - 1, std::chrono::minutes(1)));
      Reader newest = other.log->reader(offsets.end, {.newest_first = true});
      CHECK((newest.advance() && text(*newest.record().value) == entry));
    }
  }
}

TEST_CASE("raft: what is too large to be sent is refused", "[raft][node]") {
  Machine member;
  member.start();
  Options options;
  options.segment_bytes = 256u << 20;
  options.batch_bytes_max = 100u << 20;
  options.replicator = member.node->replicator("large", {.founders = {member.address}});
  Log log = open_log(member.directory.path(), options);
  CHECK(fails_with(append_text(log, std::string(65u << 20, 'x'), {}), Errc::batch_too_large,
                   {"replication message limit"}));
  REQUIRE(comes_true([&] { return append_text(log, "small", {}).has_value(); }));
}

TEST_CASE("raft: a second log with the same replicator is refused, and the first goes on",
          "[raft][node]") {
  Machine member;
  member.start();
  Options options;
  options.replicator = member.node->replicator("test", {.founders = {member.address}});
  Log log = open_log(member.directory.path(), options);
  REQUIRE(comes_true([&] { return append_text(log, "first", {}).has_value(); }));
  const TempDir other;
  CHECK(fails_with(Log::open(other.path(), options), Errc::invalid_argument, {"replicator"}));
  CHECK(append_text(log, "second", {}));
}

// While it lives no thread can be started: their stacks are larger than all memory.
class NoThreads {
 public:
  NoThreads() {
    pthread_getattr_default_np(&usual_);
    pthread_attr_t attributes = usual_;
    pthread_attr_setstacksize(&attributes, std::size_t{1} << 47);
    REQUIRE(pthread_setattr_default_np(&attributes) == 0);
  }
  NoThreads(const NoThreads&) = delete;
  NoThreads& operator=(const NoThreads&) = delete;
  ~NoThreads() { pthread_setattr_default_np(&usual_); }

 private:
  pthread_attr_t usual_{};
};

TEST_CASE("raft: where no thread can be started, that is the answer", "[raft][node]") {
  Machine member;
  member.start();
  Options options;
  options.background = Background::manual;
  options.replicator = member.node->replicator("test", {.founders = {member.address}});
  constexpr auto none = std::errc::resource_unavailable_try_again;
  {
    const NoThreads none_left;
    CHECK(fails_with(raft::Node::start(), none));
    // These need none.
    CHECK(Log::open(member.directory.path(), options));
    CHECK(fails_with(raft::Cluster("localhost:1").status("test"), std::errc::connection_refused));
  }
  Log log = open_log(member.directory.path(), options);
  CHECK(comes_true([&] { return append_text(log, "x", {}).has_value(); }));
}

TEST_CASE("raft: many threads append, each record once", "[raft][node]") {
  Trio trio;
  trio.append("first");
  Log& log = *trio.leader().log;
  std::atomic<int> acknowledged{0};
  std::vector<std::thread> threads;
  for (int t = 0; t < 8; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0; i < 100; ++i)
        if (append_text(log, std::to_string(t) + "." + std::to_string(i),
                        {i % 3 == 0 ? Ack::os : Ack::quorum}))
          ++acknowledged;
    });
  }
  for (std::thread& thread : threads) thread.join();
  CHECK(acknowledged == 800);
  REQUIRE(log.wait({800}, Ack::quorum, milliseconds(20000)));
  const auto values = read_values(log, {0});
  CHECK(values.size() == 801);
  CHECK(std::set<std::string>(values.begin(), values.end()).size() == 801);
}

TEST_CASE("raft: a log is closed beside appends, and gone at once", "[raft][node]") {
  Machine member;
  member.start();
  for (int i = 0; i < 30; ++i) {
    member.open({});
    std::vector<std::thread> threads;
    for (int t = 0; t < 4; ++t)
      threads.emplace_back([&] {
        for (Result<Offset> last = Errc::not_leader; last || last.error() == Errc::not_leader;)
          last = append_text(*member.log, "x", {});
      });
    REQUIRE(comes_true([&] { return member.log->high_watermark() > Offset{0}; }));
    REQUIRE(member.log->close());
    for (std::thread& thread : threads) thread.join();
    member.log.reset();
  }
}

TEST_CASE("raft: another takes over when the leader is gone, and it comes back as a follower",
          "[raft][node]") {
  Trio trio;
  for (int i = 0; i < 20; ++i) trio.append("before " + std::to_string(i));
  Machine& old = trio.leader();
  old.stop();
  const Offset after = trio.append("after");
  CHECK(after == Offset{20});
  old.start();
  old.open({.founders = trio.founders});
  REQUIRE(comes_true([&] { return has(old, after); }));
  CHECK(read_values(*old.log, {0}).back() == "after");
}

TEST_CASE("raft: without a majority nothing is acknowledged, and the leader gives up",
          "[raft][node]") {
  Trio trio;
  const Offset last = trio.append("agreed");
  Machine& leader = trio.leader();
  for (Machine& member : trio.members)
    if (&member != &leader) member.stop();
  CHECK(fails_with(append_text(*leader.log, "open", {}), Errc::indeterminate));
  CHECK(leader.log->high_watermark() == last + 1);
  CHECK(leader.log->replication().role != Replication::Role::leader);
}

TEST_CASE("raft: a read barrier covers what was acknowledged", "[raft][node]") {
  Trio trio;
  for (int i = 0; i < 20; ++i) {
    const Offset offset = trio.append("x");
    Result<Offset> barrier = Errc::not_leader;
    REQUIRE(comes_true([&] {
      barrier = trio.leader().log->read_barrier(milliseconds(5000));
      return barrier.has_value();
    }));
    CHECK(*barrier > offset);
  }
  const auto for_ever = trio.leader().log->read_barrier(milliseconds::max());
  CHECK_FALSE(fails_with(for_ever, Errc::timed_out));
}

TEST_CASE("raft: a node that lost its disk, and one more, join by themselves", "[raft][node]") {
  Trio trio;
  for (int i = 0; i < 50; ++i) trio.append(std::string(30000, 'x'));
  Machine& leader = trio.leader();
  Machine& lost = trio.members[&leader == &trio.members[0] ? 1 : 0];
  lost.stop();
  std::filesystem::remove_all(lost.directory.path());
  std::filesystem::create_directory(lost.directory.path());
  lost.start();
  lost.open({.founders = trio.founders});
  Machine more;
  more.start();
  const std::string port = leader.address.substr(leader.address.rfind(':'));
  more.open({.seeds = {"localhost" + port}, .votes = false});  // a name that is looked up
  const Offset last = trio.append("last");
  for (const Machine* member : {&lost, &more}) {
    REQUIRE(comes_true([&] { return has(*member, last); }));
    CHECK(read_values(*member->log, {0}).size() == last.value + 1);
  }
  REQUIRE(comes_true([&] {
    const Replication now = trio.leader().log->replication();
    return now.members.size() == 4 && std::count_if(now.members.begin(), now.members.end(),
                                                    [](const auto& one) { return one.votes; }) == 3;
  }));
}

TEST_CASE("raft: who began a log alone does not begin another when its disk is lost",
          "[raft][node]") {
  std::vector<Machine> members(3);
  for (Machine& member : members) member.start();
  const std::string first = members[0].address;
  members[0].open({.founders = {first}});
  REQUIRE(comes_true([&] { return append_text(*members[0].log, "x", {}).has_value(); }));
  for (std::size_t i : {1u, 2u}) members[i].open({.seeds = {first}});
  REQUIRE(comes_true([&] {
    const auto now = members[0].log->replication().members;
    return std::count_if(now.begin(), now.end(), [](const auto& one) { return one.votes; }) == 3;
  }));
  REQUIRE(comes_true([&] { return has(members[1], {0}) && has(members[2], {0}); }));
  members[0].stop();
  std::filesystem::remove_all(members[0].directory.path());
  std::filesystem::create_directory(members[0].directory.path());
  members[0].start();
  members[0].open({.founders = {first}});
  REQUIRE(comes_true([&] { return has(members[0], {0}); }));
  CHECK(members[0].log->replication().members.size() >= 3);
  CHECK(read_values(*members[0].log, {0}).front() == "x");
}

TEST_CASE("raft: a new log must be told where it comes from", "[raft][node]") {
  Machine member;
  member.start();
  Options options;
  options.replicator = member.node->replicator("test");
  CHECK(fails_with(Log::open(member.directory.path(), options), Errc::invalid_argument,
                   {"'test'", "founders"}));
  const TempDir other;
  options.replicator = member.node->replicator("test", {.founders = {"127.0.0.1:1"}});
  Log log = open_log(other.path(), options);
  CHECK(fails_with(append_text(log, "x", {}), Errc::not_leader, {"founders", member.address}));
}

TEST_CASE("raft: two threads may close a log", "[raft][node]") {
  Machine member;
  member.start();
  for (int i = 0; i < 20; ++i) {
    member.open({.founders = {member.address}});
    std::thread other([&] { (void)member.log->close(); });
    (void)member.log->close();
    other.join();
    member.log.reset();
  }
}

TEST_CASE("raft: a group that begins on full disks begins when there is room", "[raft][node]") {
  std::atomic<bool> full{false};
  std::atomic<int> refused{0};
  std::vector<Machine> members(3);
  std::vector<std::string> founders;
  for (Machine& member : members) {
    member.start();
    founders.push_back(member.address);
  }
  std::vector<std::shared_ptr<FaultyStorage>> disks;
  for (Machine& member : members) {
    disks.push_back(std::make_shared<FaultyStorage>(make_memory_storage()));
    disks.back()->on_call([&](StorageOp op, std::string_view) {
      if (full && op == StorageOp::allocate) ++refused;
    });
    Options options = small_log();
    options.replicator = member.node->replicator("test", {.founders = founders});
    member.log = open_log(disks.back(), options);
    disks.back()->inject({.ops = {StorageOp::allocate},
                          .times = ~std::uint64_t{0},
                          .error = make_error_code(Errc::no_space)});
  }
  full = true;
  REQUIRE(comes_true([&] { return refused > 2; }));
  for (const auto& disk : disks) disk->clear_faults();
  CHECK(comes_true([&] {
    return std::any_of(members.begin(), members.end(), [](Machine& member) {
      return append_text(*member.log, "first", {}).has_value();
    });
  }));
  for (const Machine& member : members) CHECK_FALSE(member.log->replication().failure);
}

TEST_CASE("raft: founders vote", "[raft][node]") {
  Machine member;
  member.start();
  Options options = small_log();
  options.replicator =
      member.node->replicator("test", {.founders = {member.address}, .votes = false});
  CHECK(fails_with(Log::open(member.directory.path(), options), Errc::invalid_argument,
                   {"Origin::votes"}));
}

TEST_CASE("raft: a log that does not begin at zero is none for replicas", "[raft][node]") {
  Machine member;
  member.start();
  Options options = small_log();
  options.replicator = member.node->replicator("test", {.founders = {member.address}});
  options.first_offset = {10};
  const TempDir other;
  CHECK(fails_with(Log::open(other.path(), options), Errc::invalid_argument, {"first_offset"}));
  Options alone = small_log();
  alone.first_offset = {10};
  (void)open_log(member.directory.path(), alone);
  options.first_offset = {};
  CHECK(fails_with(Log::open(member.directory.path(), options), Errc::invalid_argument));
  CHECK(Log::open(member.directory.path(), alone));  // as before
}

TEST_CASE("raft: what is no address is refused by name", "[raft][node]") {
  for (const std::string address :
       {"", "db7", "db7:", ":7400", "127.0.0.1:99999", "127.0.0.1:74x", "127.0.0.1: 7400"}) {
    CAPTURE(address);
    CHECK(fails_with(raft::Node::start({.listen = address}), Errc::invalid_argument,
                     {"NodeOptions::listen", address}));
    if (!address.empty())
      CHECK(fails_with(raft::Node::start({.address = address}), Errc::invalid_argument,
                       {"NodeOptions::address", address}));
    CHECK(fails_with(raft::Cluster(address).status("test"), Errc::invalid_argument, {address}));
  }
  const TempDir directory;
  auto node = raft::Node::start(patient());
  REQUIRE(node);
  const auto open = [&](raft::Origin origin) {
    Options options;
    options.replicator = node->replicator("test", std::move(origin));
    return Log::open(directory.path(), options);
  };
  CHECK(fails_with(open({.seeds = {"db7"}}), Errc::invalid_argument, {"Origin::seeds", "db7"}));
  CHECK(fails_with(open({.founders = {node->address(), "127.0.0.1:0"}}), Errc::invalid_argument,
                   {"Origin::founders", "127.0.0.1:0"}));
  CHECK(fails_with(open({.founders = {node->address(), node->address()}}), Errc::invalid_argument,
                   {"Origin::founders", "twice"}));
}

TEST_CASE("raft: names that no message could carry are refused", "[raft][node]") {
  const TempDir directory;
  auto node = raft::Node::start(patient());
  REQUIRE(node);
  for (const std::string& name : {std::string(), std::string(256, 'x')}) {
    CHECK(fails_with(raft::Node::start({.cluster = name}), Errc::invalid_argument,
                     {"NodeOptions::cluster", std::to_string(name.size())}));
    Options options;
    options.replicator = node->replicator(name, {.founders = {node->address()}});
    CHECK(fails_with(Log::open(directory.path(), options), Errc::invalid_argument,
                     {"name", std::to_string(name.size())}));
  }
}

TEST_CASE("raft: who was taken in by others stays what they made it", "[raft][cluster]") {
  Machine voter;
  voter.start();
  voter.open({});
  Machine invited;
  invited.start();
  invited.open({.invited = true});
  REQUIRE(comes_true(
      [&] { return raft::Cluster(voter.address).add("test", invited.address).has_value(); }));
  REQUIRE(comes_true([&] { return voter.log->replication().members.size() == 2; }));
  const Offset last = append_text(*voter.log, "x", {}).value();
  REQUIRE(comes_true([&] { return has(invited, last); }));
  std::this_thread::sleep_for(milliseconds(300));
  invited.stop();
  invited.start();
  invited.open({.seeds = {voter.address}, .votes = false});
  const auto both_vote = [&] {
    const auto members = voter.log->replication().members;
    return members.size() == 2 &&
           std::all_of(members.begin(), members.end(), [](const auto& one) { return one.votes; });
  };
  CHECK_FALSE(comes_true([&] { return !both_vote(); }, std::chrono::seconds(2)));
}

TEST_CASE("raft: who was stopped while it joined comes to vote all the same", "[raft][node]") {
  Trio trio;
  const Offset last = trio.append("x");
  Machine more;
  more.start();
  more.open({.invited = true});
  more.stop();
  const TempDir before;
  constexpr auto all = std::filesystem::copy_options::recursive;
  std::filesystem::copy(more.directory.path(), before.path(), all);
  more.start();
  more.open({.invited = true, .votes = false});
  REQUIRE(comes_true(
      [&] { return raft::Cluster(trio.founders.front()).add("test", more.address).has_value(); }));
  more.stop();

  std::filesystem::remove_all(more.directory.path());
  std::filesystem::copy(before.path(), more.directory.path(), all);
  more.start();
  more.open({.founders = trio.founders});
  REQUIRE(comes_true([&] { return has(more, last); }));
  REQUIRE(comes_true([&] {
    const Replication now = trio.leader().log->replication();
    return std::count_if(now.members.begin(), now.members.end(),
                         [](const auto& one) { return one.votes; }) == 4;
  }));
}

TEST_CASE("raft: a member that is opened again votes as before, whatever it is opened with",
          "[raft][node]") {
  Trio trio;
  trio.append("x");
  Machine& member = trio.members[&trio.leader() == &trio.members[0] ? 1 : 0];
  member.stop();
  member.start();
  member.open({.founders = trio.founders, .votes = false});
  const Offset offset = trio.append("more");
  REQUIRE(comes_true([&] { return has(member, offset); }));
  const auto all_vote = [&] {
    const auto members = trio.leader().log->replication().members;
    return std::all_of(members.begin(), members.end(), [](const auto& one) { return one.votes; });
  };
  CHECK_FALSE(comes_true([&] { return !all_vote(); }, std::chrono::seconds(1)));
}

TEST_CASE("raft: a copy comes to vote when it is joined once more", "[raft][cluster]") {
  Machine voter;
  voter.start();
  voter.open({});
  Machine copy;
  copy.start();
  copy.open({.seeds = {voter.address}, .votes = false});
  REQUIRE(comes_true([&] { return append_text(*voter.log, "x", {}).has_value(); }));
  REQUIRE(comes_true([&] { return has(copy, {0}); }));
  std::this_thread::sleep_for(std::chrono::milliseconds(300));  // it writes down what it is
  copy.stop();
  copy.start();
  copy.open({});
  CHECK(fails_with(raft::Cluster(voter.address).transfer("test", copy.address),
                   Errc::invalid_argument, {copy.address, "not a voter"}));
  REQUIRE(comes_true(
      [&] { return raft::Cluster(voter.address).add("test", copy.address).has_value(); }));
  const auto members = voter.log->replication().members;
  CHECK(members.size() == 2);
  CHECK(std::all_of(members.begin(), members.end(), [](const auto& one) { return one.votes; }));
}

TEST_CASE("raft: members are looked after from outside", "[raft][cluster]") {
  Trio trio;
  const Offset last = trio.append("x");
  Machine& leader = trio.leader();
  for (Machine& member : trio.members) REQUIRE(comes_true([&] { return has(member, last); }));
  Machine& other = trio.members[&leader == &trio.members[0] ? 1 : 0];
  const raft::Cluster cluster(other.address);

  const auto status = cluster.status("test");
  REQUIRE(status);
  CHECK(status->role == Replication::Role::leader);
  CHECK(status->members.size() == 3);
  CHECK(fails_with(cluster.status("none"), Errc::invalid_argument, {"no log 'none'"}));
  CHECK(fails_with(raft::Cluster(other.address, {.cluster = "wrong"}).status("test"),
                   std::errc::permission_denied, {"'wrong'"}));

  REQUIRE(comes_true([&] {
    return cluster.transfer("test", other.address).has_value() ||
           other.log->replication().role == Replication::Role::leader;
  }));
  REQUIRE(comes_true([&] { return other.log->replication().role == Replication::Role::leader; }));
  CHECK(cluster.transfer("test", other.address));  // it does already
  // Who leads hands over first.
  REQUIRE(comes_true([&] { return cluster.remove("test", other.address).has_value(); }));
  REQUIRE(comes_true([&] { return trio.leader().address != other.address; }));
  CHECK(raft::Cluster(leader.address).status("test").value().members.size() == 2);
  CHECK(fails_with(cluster.remove("test", other.address), Errc::invalid_argument, {other.address}));
}

TEST_CASE("raft: who is left of a group can be made all of it", "[raft][cluster]") {
  Trio trio;
  for (int i = 0; i < 10; ++i) trio.append(std::to_string(i));
  for (Machine& member : trio.members) REQUIRE(comes_true([&] { return has(member, {9}); }));
  for (Machine& member : trio.members) member.stop();
  Machine& left = trio.members[2];
  REQUIRE(raft::recover_alone(left.directory.path()));
  left.start();
  left.open({.founders = trio.founders});
  REQUIRE(comes_true([&] { return append_text(*left.log, "alone", {}).has_value(); }));
  CHECK(read_values(*left.log, {0}).size() == 11);
  CHECK(left.log->replication().members.size() == 1);
}

}  // namespace
}  // namespace varve::test
