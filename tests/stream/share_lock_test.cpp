// Locks that outlast the coordinator: their format, and a model of workers through restarts.
#include <array>
#include <fstream>

#include "stream/share/share_partition.hpp"
#include "stream/share_suite.hpp"
#include "support/paths.hpp"
#include "varve/log.hpp"

namespace varve::stream::suite {
namespace {

// It restarts the broker.
std::size_t count_stored_locks(Rig& rig) {
  rig.broker.reset();
  std::map<std::string, bool> keys;
  {
    const Log table = Log::open(rig.volume->folder("_metadata")).value();
    for (const RecordView& record : table.reader(table.start_offset()))
      keys[std::string(text(record.key.value()))] = record.value.has_value();
  }
  rig.restart();
  std::erase_if(keys,
                [](const auto& one) { return !one.second || !ShareLockKey::decode(one.first); });
  return keys.size();
}

TEST_CASE("golden: a share lock has version 1") {
  const std::string key = ShareLockKey{{"g", ShareId{{1, 2}, 3}}, 4}.encode();
  const std::string value = StoredLock{"m", 30s, 5, {{6, 7, 1}, {8, 10, 2}}}.encode();
  std::string lines;
  for (const std::string& one : {key, value}) {
    for (const char byte : one) lines += fmt::format("{:02x}", static_cast<unsigned char>(byte));
    lines += "\n";
  }
  std::ifstream file(test::tests_dir / "stream/golden/share_locks_v1.txt");
  CHECK(lines == std::string(std::istreambuf_iterator<char>(file), {}));
  CHECK(ShareLockKey::decode(key).value().encode() == key);
  CHECK(StoredLock::decode(value).value().encode() == value);
  CHECK_FALSE(StoredLock::decode("\2" + value.substr(1)));
  for (std::size_t size = 0; size < value.size(); ++size)
    CHECK_FALSE(StoredLock::decode(value.substr(0, size)));
}

// Release 0.4 delivers records again, and leaves their stored locks as they are.
TEST_CASE("share locks: one from an earlier delivery is ignored") {
  Counters counters;
  SharePartition partition(counters, 0, 1);
  const Clock::time_point now(1h);
  partition.load(
      {.head = {.end = 9, .runs = {{0, 2, 1}, {2, 3, 2}, {4, 5, 1, SharePhase::rejected}}},
       .locks = {{7, {"a", 30s, 5, {{1, 20, 1}}}}}},
      {.now = now});
  CHECK(partition.progress().jobs == ShareJobs{2, 1, 0, 1});
  CHECK(partition.next_expiry() == now + 30s);
  CHECK(partition.acknowledge("a", {{}, {{2, 3}}}, {}) == Errc::invalid_record_state);
  CHECK(partition.acknowledge("a", {{}, {{1, 2}}}, {}) == Errc::none);
}

TEST_CASE("share locks: one that is not renewed ends after a restart") {
  Rig rig;
  enqueue_records(rig, "t", 1);
  REQUIRE(configure_group(rig, "t", {{"share.record.lock.duration.ms", "300"}}) == Errc::none);
  REQUIRE(ShareWorker(rig, "t", "a", true).take() == "0-1x1");
  rig.restart();
  CHECK(comes_true([&] {
    return rig.ask(DescribeShareGroup{"t"}).progress.at(0).jobs == ShareJobs{1, 0, 0, 0};
  }));
}

TEST_CASE("share locks: none stays in the table after its records") {
  Rig rig;
  enqueue_records(rig, "t", 2);
  REQUIRE(ShareWorker(rig, "t", "a", true).take(1) == "0-1x1");
  REQUIRE(ShareWorker(rig, "t", "in-process").take(1) == "1-2x1");
  REQUIRE(count_stored_locks(rig) == 1);
  SECTION("accepted") {
    CHECK(ShareWorker(rig, "t").say(ShareVerdict::accept, 0, 1) == Errc::none);
  }
  SECTION("reset") { CHECK(rig.ask(AlterShareOffsets{"t", {{{"t", 0}, 0}}}).error == Errc::none); }
  SECTION("topic") { CHECK(rig.call<Status>(&Catalog::delete_topic, "t").ok()); }
  SECTION("group") { CHECK(rig.ask(DeleteGroup{"t"}) == Errc::none); }
  CHECK(comes_true([&] { return count_stored_locks(rig) == 0; }));
}

// Workers in other processes, each with any number of jobs.
class LockRun {
 public:
  explicit LockRun(std::uint64_t seed) : random_(seed) {
    rig_.create("t");
    for (int i = 0; i < 4; ++i) enqueue_records(rig_, "t", 100);
    REQUIRE(configure_group(rig_, "t", {{"share.delivery.count.limit", "1000"}}) == Errc::none);
    join();
  }

  void step() {
    const std::size_t who = random_() % workers_.size();
    const std::uint64_t draw = random_() % 8;
    if (draw == 0)
      restart();
    else if (draw < 4)
      take(who);
    else
      judge(who);
    const auto ready =
        std::ranges::count(open_, nobody, [](const auto& one) { return one.second.holder; });
    REQUIRE(workers_[0]->progress().jobs == ShareJobs{ready, std::ssize(open_) - ready, 0, 0});
  }

 private:
  static constexpr std::size_t nobody = 99;
  struct Job {
    std::size_t holder = nobody;
    int deliveries = 0;
  };

  void join() {
    for (std::size_t i = 0; i < workers_.size(); ++i)
      workers_[i].emplace(rig_, "t", std::to_string(i), true);
  }

  void restart() {
    for (auto& worker : workers_) worker.reset();
    random_() % 2 == 0 ? rig_.restart() : rig_.cut_power({random_(), 0.5});
    join();
  }

  void take(std::size_t who) {
    auto next = std::ranges::find(open_, nobody, [](const auto& one) { return one.second.holder; });
    if (next == open_.end()) next = open_.emplace(end_++, Job()).first;
    next->second = {who, next->second.deliveries + 1};
    REQUIRE(workers_[who]->take(1) ==
            fmt::format("{}-{}x{}", next->first, next->first + 1, next->second.deliveries));
  }

  void judge(std::size_t who) {
    if (open_.empty()) return;
    const auto chosen =
        std::next(open_.begin(), static_cast<std::ptrdiff_t>(random_() % open_.size()));
    auto& [offset, job] = *chosen;
    if (job.holder != nobody && random_() % 4 != 0) who = job.holder;
    constexpr std::array verdicts{ShareVerdict::accept, ShareVerdict::release, ShareVerdict::renew,
                                  ShareVerdict::undo};
    const ShareVerdict verdict = verdicts.at(random_() % verdicts.size());
    REQUIRE(workers_[who]->say(verdict, offset, offset + 1) ==
            (who == job.holder ? Errc::none : Errc::invalid_record_state));
    if (who != job.holder || verdict == ShareVerdict::renew) return;
    job = {nobody, job.deliveries - (verdict == ShareVerdict::undo ? 1 : 0)};
    if (verdict == ShareVerdict::accept) open_.erase(chosen);
  }

  std::mt19937_64 random_;
  Rig rig_;
  std::array<std::optional<ShareWorker>, 3> workers_;
  std::map<std::int64_t, Job> open_;
  std::int64_t end_ = 0;
};

TEST_CASE("share locks: running jobs follow a model through restarts and power cuts") {
  const std::uint64_t seed = GENERATE(1u, 2u, 3u);
  CAPTURE(seed);
  LockRun run(seed);
  for (int step = 0; step < 300; ++step) run.step();
}

}  // namespace
}  // namespace varve::stream::suite
