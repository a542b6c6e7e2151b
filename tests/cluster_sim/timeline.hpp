// What a run reports: its timeline, its counters, and the rule that it broke.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "simos/scheduler.hpp"

namespace varve::cluster_sim {

using namespace std::chrono_literals;
using simos::scheduler;
using simos::Time;
using test::Random;

enum class Detail : std::uint8_t {
  none,
  steps,   // with the brokers' warnings and errors
  events,  // all events, store requests and errors of clients
  stacks,  // and the stacks of all threads after a failure
};

struct Outcome {
  std::string rule{};  // empty: it passed
  std::string evidence{};
  std::uint64_t trace = 0;
  std::int64_t seconds = 0;
  std::map<std::string, std::uint64_t> counters{};

  std::string encode() const;
  static Outcome decode(const std::string& text);
};

// A run has a process of its own, which writes its Outcome to `result_fd`.
void begin_timeline(Detail detail, int result_fd);
bool shows(Detail detail);
void note(Detail detail, std::string_view line);
void count(std::string_view counter);
void on_each_count(std::function<void(std::string_view counter)> listener);

// These end the process.
[[noreturn]] void pass();
[[noreturn]] void violate(std::string_view rule, std::string_view evidence);

// Returns whether `is_done` became true in time.
bool await(Time limit, const std::function<bool()>& is_done);

}  // namespace varve::cluster_sim
