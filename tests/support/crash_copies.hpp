// What crashes at each point of an action would leave of a disk.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "support/workload.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {

using FaultyDisk = std::shared_ptr<FaultyStorage>;

inline FaultyDisk make_faulty_disk() {
  return std::make_shared<FaultyStorage>(make_memory_storage());
}

inline FaultyDisk copy_after_power_loss(const FaultyStorage& disk, PowerCut cut) {
  const auto medium = make_memory_storage();
  disk.copy_medium(cut, *medium).value();
  return std::make_shared<FaultyStorage>(medium);
}

// Runs `action` on a log without threads. Returns the disks after a kill, and after `cuts` power
// losses, before each of its storage calls.
template <class Action>
std::vector<FaultyDisk> crashes_during(FaultyStorage& disk, int cuts, const Action& action) {
  std::vector<FaultyDisk> left;
  Random random(1);
  disk.on_call([&](StorageOp, std::string_view) {
    left.push_back(disk.copy_after_kill(make_memory_storage()).value());
    for (int cut = 0; cut < cuts; ++cut)
      left.push_back(copy_after_power_loss(disk, {random.bits(), random.fraction()}));
  });
  action();
  disk.on_call({});
  return left;
}

}  // namespace varve::test
