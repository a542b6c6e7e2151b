// A queue on three nodes: named readers through the public API.
#include <array>
#include <future>
#include <string>

#include "support/log_files.hpp"
#include "support/temp_dir.hpp"
#include "trio.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/file_storage.hpp"
#include "varve/shared_reader.hpp"
#include "varve/snapshot.hpp"

namespace varve::test::replicated_queue {
namespace {

using namespace std::chrono_literals;
using raft::Cluster;
using raft::recover_alone;

const std::string job(3000, 'x');

struct Queue {
  // Without a folder the logs are in memory.
  explicit Queue(bool forwarding, std::uint64_t bytes_max = 0, const TempDir* folder = nullptr)
      : forwards(forwarding) {
    options.segment_bytes = 16u << 10;
    options.log_bytes_max = bytes_max;
    options.delete_consumed = true;
    for (Machine& member : members) {
      member.start({.election = 200ms, .heartbeat = 10ms});
      founders.push_back(member.address);
    }
    for (std::size_t i = 0; i < members.size(); ++i) {
      disks[i] = std::make_shared<FaultyStorage>(
          folder != nullptr ? open_file_storage(folder->path() / std::to_string(i), true).value()
                            : make_memory_storage());
      // Deleting a segment is what frees space.
      disks[i]->on_call([disk = disks[i].get()](StorageOp op, std::string_view name) {
        if (op == StorageOp::remove && name.ends_with(".log")) disk->clear_faults();
      });
      open(i);
    }
  }
  void open(std::size_t i) {
    Options own = options;
    own.replicator = members[i].node->replicator("q", {.founders = founders, .forwards = forwards});
    members[i].log = open_log(disks[i], own);
  }
  Log& log(std::size_t i) { return *members[i % members.size()].log; }
  std::size_t leader() {
    std::size_t found = 0;
    REQUIRE(comes_true([&] {
      found = (found + 1) % members.size();
      return std::ranges::all_of(members,
                                 [&](const Machine& one) {
                                   return !one.log ||
                                          one.log->replication().leader == founders[found];
                                 }) &&
             members[found].log;
    }));
    return found;
  }
  void add(int jobs) {
    while (jobs-- > 0)
      REQUIRE(comes_true([&] { return append_text(log(leader()), job, {}).has_value(); }));
  }
  void fill_disk(std::size_t i) const {
    disks[i % disks.size()]->inject({.ops = {StorageOp::allocate},
                                     .times = 1'000'000,
                                     .error = std::make_error_code(std::errc::no_space_on_device)});
  }
  bool everywhere(const std::function<bool(Log&)>& holds) {
    return comes_true([&] {
      return std::ranges::all_of(members, [&](Machine& one) { return holds(*one.log); });
    });
  }

  bool forwards;
  Options options;
  std::vector<std::string> founders;
  std::array<std::shared_ptr<FaultyStorage>, 3> disks;
  std::array<Machine, 3> members;
};

void read_all(Reader& reader) {
  for (const RecordView& record : reader) CHECK(record.value->size() == job.size());
  REQUIRE(reader.status());
}

TEST_CASE("queue: a snapshot of a replica resumes at its positions", "[raft][readers]") {
  Queue queue(false);
  queue.add(5);
  const std::size_t first = queue.leader();
  Reader worker = queue.log(first).open_reader("w").value();
  read_all(worker);
  REQUIRE(worker.commit(Offset{3}));
  REQUIRE(queue.everywhere([](Log& log) {
    return log.readers().value() == std::vector<NamedPin>{{"w", Offset{3}}} &&
           log.high_watermark() >= Offset{5};
  }));
  for (const std::size_t i : {first, first + 1}) {
    const auto copy = make_memory_storage();
    queue.log(i).snapshot(*copy, {.time_percent = 100}).value();
    CHECK(Log::open(copy).value().open_reader("w").value().next_offset() == Offset{3});
  }
}

TEST_CASE("queue: a backup from a replica's files resumes at its positions", "[raft][readers]") {
  const TempDir folder;
  Queue queue(false, 0, &folder);
  queue.add(5);
  const std::size_t first = queue.leader();
  const std::size_t other = (first + 1) % queue.members.size();
  const auto backed_up = [&](std::size_t i) {
    const auto copy = make_memory_storage();
    const auto files = open_file_storage(folder.path() / std::to_string(i), false).value();
    snapshot(*files, *copy, {.time_percent = 100}).value();
    return Log::open(copy).value().open_reader("w").value().next_offset();
  };
  Reader worker = queue.log(first).open_reader("w").value();
  read_all(worker);
  const auto commit = [&](Offset offset) {
    REQUIRE(worker.commit(offset));
    REQUIRE(queue.everywhere([&](Log& log) {
      const auto readers = log.readers().value();
      return !readers.empty() && readers.back().offset == offset &&
             log.high_watermark() >= Offset{5};
    }));
  };
  commit(Offset{2});
  // A new name makes each replica save its state, as it otherwise does every 10 s.
  REQUIRE(queue.log(first).open_reader("a"));
  CHECK(comes_true([&] { return backed_up(first) == Offset{2} && backed_up(other) == Offset{2}; }));

  commit(Offset{3});
  queue.members[other].log.reset();
  CHECK(backed_up(other) == Offset{3});
  queue.open(other);
  CHECK(backed_up(other) == Offset{3});
  CHECK(queue.log(other).pins().value().empty());
}

TEST_CASE("queue: a position holds every replica's records, and fails over", "[raft][readers]") {
  Queue queue(false, 128u << 10);
  const std::size_t first = queue.leader();
  CHECK(fails_with(queue.log(first + 1).open_reader("w"), Errc::not_leader));
  CHECK(
      fails_with(queue.log(first).open_reader("w", {.expire_after = 1s}), Errc::invalid_argument));
  CHECK(fails_with(queue.log(first).open_reader("w", {.start = Offset{1}}),
                   Errc::offset_out_of_range));
  Reader worker = queue.log(first).open_reader("w").value();
  Result<Offset> appended = Offset{0};
  while (appended) appended = append_text(queue.log(first), job, {});
  REQUIRE(fails_with(appended, Errc::full));
  read_all(worker);
  REQUIRE(worker.commit(Offset{13}));
  CHECK(queue.everywhere([](Log& log) {
    return log.readers().value() == std::vector<NamedPin>{{"w", Offset{13}}} &&
           log.start_offset() > Offset{8};
  }));
  CHECK(queue.everywhere(
      [](Log& log) { return log.start_offset() <= Offset{13} && log.pins().value().empty(); }));

  REQUIRE(Cluster(queue.founders[first]).transfer("q", {}));
  const std::size_t second = queue.leader();
  CHECK(fails_with(worker.commit(), Errc::not_leader));
  Reader next = queue.log(second).open_reader("w").value();
  CHECK(next.next_offset() == Offset{13});
  CHECK(comes_true([&] { return worker.commit().error() == Errc::locked; }));
  CHECK(append_text(queue.log(second), job, {.room_timeout = 30s}));

  for (Machine& member : queue.members) member.log.reset();
  CHECK(fails_with(next.commit(), Errc::closed));
  { const Reader closed = std::move(next), stale = std::move(worker); }
  CHECK(fails_with(open_log(queue.disks[0], read_only()).open_reader("w"), Errc::read_only));
  for (std::size_t i = 0; i < 3; ++i) queue.open(i);
  CHECK(queue.log(queue.leader()).open_reader("w").value().next_offset() == Offset{13});
}

TEST_CASE("queue: a pool's position is its first unfinished job", "[raft][readers]") {
  Queue queue(true);
  const auto is_at = [&](std::uint64_t offset) {
    return queue.everywhere([&](Log& log) {
      return log.readers().value() == std::vector<NamedPin>{{"w", {offset}}};
    });
  };
  {
    SharedReader jobs(queue.log(queue.leader() + 1).open_reader("w").value());
    queue.add(30);
    const Offset slow = jobs.take(30s).value().value().offset;
    const auto work = [&] {
      for (int i = 0; i < 5; ++i) jobs.done(jobs.take(30s).value().value().offset).value();
    };
    std::array<std::future<void>, 4> workers;
    for (auto& worker : workers) worker = std::async(std::launch::async, work);
    for (auto& worker : workers) worker.get();
    CHECK(is_at(0));
    CHECK(jobs.take(30s).value().value().offset == Offset{21});
    REQUIRE(jobs.done(slow));
    CHECK(is_at(21));
  }
  CHECK(comes_true([&] {
    const auto next = queue.log(queue.leader()).open_reader("w");
    return next && next->next_offset() == Offset{21};
  }));
}

TEST_CASE("queue: a pool waits for the repair of damaged jobs", "[raft][readers]") {
  // The repair overwrites what a worker is verifying, so the two must not share its memory.
  const TempDir folder;
  Queue queue(true, 0, &folder);
  const std::size_t follower = (queue.leader() + 1) % 3;
  Log& log = queue.log(follower);
  SharedReader jobs(log.open_reader("w").value());
  queue.add(30);
  REQUIRE(comes_true([&] { return log.high_watermark() == Offset{30}; }));
  const std::string name = log.segments().front().file;
  StorageBackend& disk = *queue.disks.at(follower);
  const Position body = record_frames_of(copy_of_file(disk, name)).at(0).position + 60;
  REQUIRE(disk.open(name, OpenMode::write).value()->write_at(body, bytes("damage")));

  for (Offset next{}; next < Offset{30};) {
    const auto taken = jobs.take(30s);
    if (!taken.has_value() && taken.error() == Errc::corrupt) continue;
    REQUIRE(taken.value().value().offset == next);
    next = next + 1;
  }
}

TEST_CASE("queue: a forwarding follower has the name to itself", "[raft][readers]") {
  Queue queue(true);
  Log& follower = queue.log(queue.leader() + 1);
  Log& other = queue.log(queue.leader() + 2);
  {
    Reader worker = follower.open_reader("w").value();
    queue.add(2);
    REQUIRE(follower.wait(Offset{1}, 30s));
    read_all(worker);
    REQUIRE(worker.commit());
    CHECK(follower.readers().value().at(0).offset == worker.next_offset());
    CHECK(fails_with(follower.open_reader("w"), Errc::locked));
    CHECK(fails_with(other.open_reader("w"), Errc::locked, {"in use"}));
    CHECK(fails_with(other.remove_reader("w"), Errc::locked));
  }
  (void)follower.replication();  // the node has noticed the close
  CHECK(other.open_reader("w").value().next_offset() >= Offset{2});
  REQUIRE(other.remove_reader("w"));
  CHECK(other.remove_reader("w"));
  CHECK(queue.everywhere([](Log& log) { return log.readers().value().empty(); }));
}

TEST_CASE("queue: a new name at a restarted replica starts where the leader does",
          "[raft][readers]") {
  Queue queue(true);
  const std::size_t late = (queue.leader() + 1) % 3;
  Log& log = queue.log(late + 2);
  Reader worker = log.open_reader("w").value();
  queue.members[late].log.reset();
  queue.add(20);
  REQUIRE(log.wait(Offset{19}, 30s));
  read_all(worker);
  REQUIRE(worker.commit());
  REQUIRE(comes_true([&] { return queue.log(queue.leader()).start_offset() > Offset{10}; }));
  queue.open(late);
  Reader audit = queue.log(late).open_reader("audit").value();
  CHECK(audit.next_offset() > Offset{10});
  CHECK(queue.log(late).readers().value().at(0).offset == audit.next_offset());
  REQUIRE(queue.log(late).wait(Offset{19}, 30s));
  read_all(audit);
  CHECK(audit.commit());
}

TEST_CASE("queue: Cluster lists the readers, and removes those that are not in use",
          "[raft][readers]") {
  Queue queue(GENERATE(false, true));
  const std::size_t leader = queue.leader();
  const Cluster cluster(queue.founders[(leader + GENERATE(0u, 1u)) % 3]);
  CHECK(cluster.readers("q").value().empty());
  CHECK(fails_with(cluster.readers("none"), Errc::invalid_argument, {"no log"}));
  queue.add(2);
  {
    const Reader worker = queue.log(leader).open_reader("w", {.start = Offset{1}}).value();
    REQUIRE(comes_true([&] { return cluster.readers("q").value().size() == 1; }));
    CHECK(cluster.readers("q").value().at(0).name == "w");
    CHECK(cluster.readers("q").value().at(0).offset == Offset{1});
    CHECK(fails_with(cluster.remove_reader("q", "w"), Errc::locked, {"in use"}));
  }
  REQUIRE(cluster.remove_reader("q", "w"));
  CHECK(cluster.remove_reader("q", "w"));
  CHECK(queue.everywhere([](Log& log) { return log.readers().value().empty(); }));
}

TEST_CASE("queue: finishing jobs frees full disks", "[raft][readers]") {
  Queue queue(true);
  const std::size_t leader = queue.leader();
  Log& log = queue.log(leader);
  std::optional<Reader> worker = log.open_reader("w").value();
  queue.add(20);
  REQUIRE(queue.everywhere([](Log& one) { return one.high_watermark() >= Offset{20}; }));
  const std::size_t full = GENERATE(1u, 3u);
  for (std::size_t i = 1; i <= full; ++i) queue.fill_disk(leader + i);
  // More than the space that the replicas have allocated ahead.
  for (int i = 0; i < 15; ++i)
    log.append_async({.value = bytes(job)}, {}, [](const Result<OffsetRange>&) {}).value();
  const std::uint64_t allocations = queue.disks[(leader + 1) % 3]->calls(StorageOp::allocate);
  REQUIRE(comes_true(
      [&] { return queue.disks[(leader + 1) % 3]->calls(StorageOp::allocate) > allocations + 1; }));
  worker.reset();
  worker = log.open_reader("w").value();
  worker->seek(Offset{20});
  CHECK(comes_true([&] { return worker->commit().has_value(); }));
  CHECK(queue.everywhere([](Log& one) { return one.start_offset() > Offset{0}; }));
  queue.add(1);
  const Offset end = log.read_barrier(30s).value();
  CHECK(queue.everywhere([&](Log& one) { return one.high_watermark() >= end; }));
}

TEST_CASE("queue: a forced recovery keeps the positions for new members", "[raft][readers]") {
  Machine alone, joiner;
  alone.start();
  alone.open({});
  {
    Reader worker = alone.log->open_reader("w").value();
    REQUIRE(append_text(*alone.log, job, {}));
    read_all(worker);
    REQUIRE(worker.commit());
  }
  alone.log.reset();
  REQUIRE(recover_alone(alone.directory.path()));
  alone.open({});
  joiner.start();
  joiner.open({.seeds = {alone.address}, .votes = false, .forwards = true});
  CHECK(comes_true([&] {
    return joiner.log->readers().value() == std::vector<NamedPin>{{"w", Offset{1}}};
  }));
}

}  // namespace
}  // namespace varve::test::replicated_queue
