// What the model tests of state machines share: seeds, a clock, a trace and counts of rare paths.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "support/workload.hpp"

namespace varve::test::machines {

using PathCounts = std::map<std::string, std::uint64_t, std::less<>>;

// One seed of a model. It keeps the first failure instead of throwing, because the broker swallows
// the exceptions of callbacks.
class ModelRun : public Random {
 public:
  ModelRun(std::uint64_t seed, PathCounts& reached);

  // A random number below `end`, in its type.
  template <class T>
  T pick(T end) {
    return static_cast<T>(below(static_cast<std::uint64_t>(end)));
  }
  auto& one_of(auto& items) { return items[pick(std::size(items))]; }

  // Moves std::chrono::steady_clock, which otherwise stands still in this program.
  void pass(std::chrono::milliseconds time);
  std::int64_t now_ms() const { return now_ms_; }

  // Adds a line to the trace, whose end is shown after a failure.
  template <class... Values>
  void note(const char* format, const Values&... values) {
    if (ok()) trace_.push_back(fmt::vformat(format, fmt::make_format_args(values...)));
  }
  void reach(std::string_view path, bool is_reached = true);
  bool expect(bool holds, std::string_view rule);
  bool expect_same(std::string_view actual, std::string_view expected, std::string_view what);

  bool ok() const { return failure_.empty(); }
  std::string report() const;

 private:
  PathCounts& reached_;
  std::int64_t now_ms_ = 1'000'000;
  std::vector<std::string> trace_;
  std::string failure_;
};

// Runs a sweep over the first `seeds` seeds, which must reach each of the `rare_paths`.
// VARVE_TEST_SECONDS runs fresh seeds for that long instead, and VARVE_TEST_SEED a single one.
void check_model(std::uint64_t seeds, const std::vector<std::string_view>& rare_paths,
                 const std::function<void(ModelRun&)>& model);

}  // namespace varve::test::machines
