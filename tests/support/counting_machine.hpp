// CountingMachine: a state machine on Log::replay whose state is the number of applied records.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "support/comes_true.hpp"
#include "varve/log.hpp"

namespace varve::test {

struct CountingMachine {
  explicit CountingMachine(const Log& log, Offset from = {})
      : count(from.value),
        replay(log.replay(
                      from, [this](CheckpointReader& state) { return restore(state); },
                      [this](const RecordView&) { return ++count > 0; })
                   .value()) {}

  Result<void> restore(CheckpointReader& checkpoint) {
    const auto state = checkpoint.read_all();
    if (!state) return state.error();
    ++restores;
    count = std::stoull(*state);
    return {};
  }

  bool reaches(std::uint64_t expected) const {
    return comes_true([&] { return count == expected || !replay.active(); }) && count == expected;
  }

  std::atomic<std::uint64_t> count;
  std::atomic<int> restores{0};
  Subscription replay;
};

}  // namespace varve::test
