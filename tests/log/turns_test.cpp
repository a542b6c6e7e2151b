// Writers that wait for the lock with Options::open_timeout.
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <deque>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "support/child.hpp"
#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"
#include "support/workload.hpp"
#include "varve/file_storage.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test::turns {
namespace {

using namespace std::chrono_literals;

const Options patient{.open_timeout = 10min};

// Reports when its writer has a place in the queue.
class Announcing final : public ForwardingStorage {
 public:
  Announcing(const std::filesystem::path& directory, std::function<void()> queued)
      : ForwardingStorage(open_file_storage(directory, false).value()),
        queued_(std::move(queued)) {}

  Result<std::unique_ptr<WriterTurn>> queue_for_lock() override {
    auto turn = ForwardingStorage::queue_for_lock();
    (void)turn.value()->has_come();
    queued_();
    return turn;
  }

 private:
  std::function<void()> queued_;
};

TEST_CASE("turns: a writer waits for the lock, and fails when its time is over", "[log][open]") {
  const TempDir directory;
  const bool in_memory = GENERATE(false, true);
  const auto storage =
      in_memory ? make_memory_storage() : open_file_storage(directory.path(), true).value();
  Log first = open_log(storage, Options{});
  CHECK(fails_with(Log::open(storage), Errc::locked));
  CHECK(fails_with(Log::open(storage, {.open_timeout = 30ms}), Errc::locked));
  auto second = std::async(std::launch::async, [&] { return Log::open(storage, patient); });
  REQUIRE(first.append("first"));
  CHECK(second.wait_for(30ms) == std::future_status::timeout);
  REQUIRE(first.close());
  CHECK(second.get().value().append("second").value() == Offset{1});
}

TEST_CASE("turns: a turn comes when the earlier ones have left the queue", "[log][open]") {
  const TempDir directory;
  const auto storage = open_file_storage(directory.path(), true).value();
  std::deque<std::unique_ptr<WriterTurn>> queue;
  // A turn that this thread leaves alone for a quarter of a second is passed over, so only an order
  // that stays wrong is a failure.
  const auto only_first_has_come = [&] {
    return std::ranges::all_of(queue, [&](const auto& turn) {
      return turn->has_come().value() == (turn == queue.front());
    });
  };
  for (int step = 0; step < 30; ++step) {
    queue.push_back(storage->queue_for_lock().value());
    REQUIRE(comes_true(only_first_has_come));
    if (step % 3 != 0) queue.erase(queue.begin() + (step % 2 == 0 ? 0 : 1));
  }
}

TEST_CASE("turns: a writer that reopens at once does not overtake one that waits", "[log][open]") {
  const TempDir directory;
  const Options greedy = GENERATE(Options{}, patient);
  // A waiter that the machine stalls is passed over, which one of many attempts must be spared.
  REQUIRE(comes_true([&] {
    Log holder = open_log(directory.path(), Options{});
    std::promise<void> queued;
    auto waiter = std::async(std::launch::async, [&] {
      const auto storage =
          std::make_shared<Announcing>(directory.path(), [&] { queued.set_value(); });
      return Log::open(storage, patient).value().append("waiter").value();
    });
    queued.get_future().wait();
    const Offset end = holder.end_offset();
    REQUIRE(holder.close());
    if (auto again = Log::open(directory.path(), greedy)) REQUIRE(again->append("greedy"));
    return waiter.get() == end;
  }));
}

TEST_CASE("turns: a waiter does not follow a log that is moved away", "[log][open]") {
  const TempDir parent;
  const std::filesystem::path directory = parent.path() / "log";
  Log holder = open_log(directory);
  const auto storage = std::make_shared<Announcing>(directory, [&] {
    std::filesystem::rename(directory, parent.path() / "bad");
    REQUIRE(holder.close());
  });
  CHECK(fails_with(Log::open(storage, patient), static_cast<std::errc>(ESTALE),
                   {"moved or replaced"}));
}

TEST_CASE("turns: a paused or killed waiter does not hold up the others", "[log][open]") {
  const TempDir directory;
  Log holder = open_log(directory.path());
  Child waiter([&](const PipeEnd& to_parent, const PipeEnd&) {
    const auto pause = [&] {
      to_parent.send(::getpid());
      ::raise(SIGSTOP);
    };
    const auto storage = std::make_shared<Announcing>(directory.path(), pause);
    return Log::open(storage, patient).value().append("late") ? 0 : 1;
  });
  const pid_t process = waiter.output().receive<pid_t>().value();
  const bool is_killed = GENERATE(false, true);
  if (is_killed) waiter.kill();
  REQUIRE(holder.close());
  CHECK(open_log(directory.path(), patient).append("early").value() == Offset{0});
  if (is_killed) return;
  REQUIRE(comes_true([&] {
    ::kill(process, SIGCONT);
    return open_log(directory.path(), read_only()).end_offset() == Offset{2};
  }));
  CHECK(waiter.wait() == 0);
}

struct Acknowledged {
  std::uint64_t writer = 0;
  std::uint64_t number = 0;
  Offset offset{};

  std::string value() const { return std::to_string(writer) + ":" + std::to_string(number); }
};

int take_turns(const std::filesystem::path& directory, std::uint64_t writer,
               const PipeEnd& parent) {
  for (Acknowledged record{writer};; ++record.number) {
    Log log = Log::open(directory, patient).value();
    record.offset = log.append(record.value()).value();
    if (!parent.send(record)) return 1;
    log.close().value();
  }
}

TEST_CASE("turns: killed writers leave each acknowledged record once", "[log][open][crash]") {
  const TempDir parent;
  const std::filesystem::path directory = parent.path() / "log";  // they also race to create it
  const std::uint64_t seed = fresh_seeds(1).front();
  CAPTURE(seed);
  Random random(seed);
  std::vector<Acknowledged> acknowledged;
  std::vector<std::unique_ptr<Child>> writers(5);
  std::uint64_t started = 0;
  const auto start = [&] {
    return std::make_unique<Child>([&, writer = started++](const PipeEnd& to, const PipeEnd&) {
      return take_turns(directory, writer, to);
    });
  };
  const auto stop = [&](Child& writer) {
    writer.kill();
    while (const auto record = writer.output().receive<Acknowledged>())
      acknowledged.push_back(*record);
  };
  std::ranges::generate(writers, start);
  for (int round = 0; round < 40; ++round) {
    // Each has had a turn, so none has failed or is starved.
    for (const auto& writer : writers)
      acknowledged.push_back(writer->output().receive<Acknowledged>().value());
    for (std::uint64_t kills = random.between(1, 3); kills > 0; --kills) {
      std::this_thread::sleep_for(std::chrono::microseconds(random.below(3000)));
      auto& writer = writers[random.below(writers.size())];
      stop(*writer);
      writer = start();
    }
  }
  for (const auto& writer : writers) stop(*writer);

  const std::vector<std::string> values = read_values(open_log(directory, Options{}), {0});
  CHECK(std::set(values.begin(), values.end()).size() == values.size());
  for (const Acknowledged& record : acknowledged)
    REQUIRE(values.at(record.offset.value) == record.value());
  CHECK(verify(*open_file_storage(directory, false).value()).value().intact());
}

}  // namespace
}  // namespace varve::test::turns
