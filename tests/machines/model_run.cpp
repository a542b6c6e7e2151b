#include "machines/model_run.hpp"

#include <atomic>
#include <cstdlib>
#include <ctime>

#include "support/catch.hpp"
#include "support/sweep.hpp"

namespace varve::test::machines {
namespace {

std::atomic<std::int64_t> model_clock_ms{0};

std::int64_t real_seconds() {
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec;
}

}  // namespace

ModelRun::ModelRun(std::uint64_t seed, PathCounts& reached) : Random(seed), reached_(reached) {
  model_clock_ms = now_ms_;
}

void ModelRun::pass(std::chrono::milliseconds time) { model_clock_ms = now_ms_ += time.count(); }

void ModelRun::reach(std::string_view path, bool is_reached) {
  if (is_reached) ++reached_[std::string(path)];
}

bool ModelRun::expect(bool holds, std::string_view rule) {
  if (!holds && ok()) failure_ = fmt::format("violated: {}", rule);
  return holds;
}

bool ModelRun::expect_same(std::string_view actual, std::string_view expected,
                           std::string_view what) {
  if (actual != expected && ok())
    failure_ = fmt::format("wrong {}\nactual:   {}\nexpected: {}", what, actual, expected);
  return actual == expected;
}

std::string ModelRun::report() const {
  constexpr std::size_t lines_max = 80;
  std::string text;
  for (std::size_t i = trace_.size() - std::min(trace_.size(), lines_max); i < trace_.size(); ++i)
    text += trace_[i] + '\n';
  return text + failure_;
}

void check_model(std::uint64_t seeds, const std::vector<std::string_view>& rare_paths,
                 const std::function<void(ModelRun&)>& model) {
  PathCounts reached;
  const auto run_seed = [&](std::uint64_t seed) {
    ModelRun run(seed, reached);
    model(run);
    INFO("VARVE_TEST_SEED=" << seed << '\n' << (run.ok() ? std::string() : run.report()));
    REQUIRE(run.ok());
    run.reach("seeds");
  };
  if (::secure_getenv("VARVE_TEST_SEED") != nullptr) return run_seed(fresh_seed());
  const char* const seconds = ::secure_getenv("VARVE_TEST_SECONDS");
  const std::int64_t until = seconds != nullptr ? real_seconds() + std::stoi(seconds) : 0;
  const std::uint64_t first = seconds != nullptr ? fresh_seed() : 1;
  for (std::uint64_t i = 0; i < swept(seeds) || real_seconds() < until; ++i) run_seed(first + i);

  for (const std::string_view path : rare_paths) {
    INFO("the rare path: " << path << "; seeds: " << reached["seeds"]);
    CHECK(reached[std::string(path)] > 0);
  }
}

}  // namespace varve::test::machines

// Replaces the standard library's. It is a century ahead of the kernel's clock, so a thread that
// waits for a time sleeps until it is notified.
std::chrono::steady_clock::time_point std::chrono::steady_clock::now() noexcept {
  return time_point(hours(100 * 366 * 24) + milliseconds(varve::test::machines::model_clock_ms));
}
