// How often the writers in a queue look for their turn.
#include <chrono>
#include <cstdint>
#include <memory>
#include <vector>

#include "storage/open_wait.hpp"
#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "support/temp_dir.hpp"
#include "varve/file_storage.hpp"

namespace varve::test::queue_pace {
namespace {

using namespace std::chrono_literals;
using Clock = detail::QueuePace::Clock;

TEST_CASE("turns: a waiter far back looks rarely, and is awake for its turn", "[log][open]") {
  const Clock::duration turn = GENERATE(1ms, 5ms, 20ms);
  const std::int64_t waiters = GENERATE(3, 100);
  detail::QueuePace pace;
  Clock::duration waited{};
  int looks = 0;
  for (; waited < waiters * turn; ++looks) {
    const auto ahead = static_cast<std::uint64_t>(waiters - waited / turn);
    const Clock::duration pause = pace.pause_for(ahead, Clock::time_point(waited));
    CHECK(pause <= 150ms);
    waited += pause;
  }
  CHECK(looks <= 25);
  CHECK(waited <= (waiters + 1) * turn);
}

TEST_CASE("turns: a waiter knows how many are ahead of it", "[log][open]") {
  const TempDir directory;
  const auto storage = open_file_storage(directory.path(), true).value();
  // A turn that the machine stalls is passed over, which one of many attempts must be spared.
  CHECK(comes_true([&] {
    std::vector<std::unique_ptr<WriterTurn>> queue;
    for (std::uint64_t ahead = 0; ahead < 100; ++ahead) {
      WriterTurn& turn = *queue.emplace_back(storage->queue_for_lock().value());
      if (turn.has_come().value() != (ahead == 0) || turn.writers_ahead() != ahead) return false;
    }
    queue.erase(queue.begin(), queue.begin() + 90);
    return !queue.back()->has_come().value() && queue.back()->writers_ahead() == 9;
  }));
}

}  // namespace
}  // namespace varve::test::queue_pace
