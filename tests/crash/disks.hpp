// Disks: the simulated storage of a machine's logs and journal, and what a crash leaves of it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "support/workload.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {

using Disk = std::shared_ptr<FaultyStorage>;

// A journal tells its logs apart by these names, among other things.
class NamedMemory final : public ForwardingStorage {
 public:
  explicit NamedMemory(std::string name)
      : ForwardingStorage(make_memory_storage()), name_(std::move(name)) {}
  std::string describe() const override { return name_; }

 private:
  const std::string name_;
};

inline Disk make_disk(std::string name) {
  return std::make_shared<FaultyStorage>(std::make_shared<NamedMemory>(std::move(name)));
}

// Nothing unsynced survives, all of it does, or a part.
inline PowerCut draw_cut(Random& random) {
  const std::uint64_t kind = random.below(8);
  const double keep = kind < 2 ? 0.0 : kind == 2 ? 1.0 : random.fraction();
  return {.seed = random.bits(), .keep = keep};
}

inline Disk after_power_loss(const FaultyStorage& disk, PowerCut cut) {
  auto medium = std::make_shared<NamedMemory>(disk.describe());
  disk.copy_medium(cut, *medium).value();
  return std::make_shared<FaultyStorage>(std::move(medium));
}

inline Disk after_kill(const FaultyStorage& disk) {
  return disk.copy_after_kill(std::make_shared<NamedMemory>(disk.describe())).value();
}

// The write-back of every segment and ring had failed.
inline Disk after_failed_writes(const FaultyStorage& disk) {
  Disk left = after_kill(disk);
  const auto entries = left->list().value();
  for (const FileEntry& entry : entries) {
    if (!entry.name.ends_with(".log") && !entry.name.ends_with(".ring")) continue;
    left->inject({.ops = {StorageOp::sync}});
    (void)left->open(entry.name, OpenMode::read).value()->sync();
  }
  return left;
}

enum class Crash : std::uint8_t { kill, kill_after_failed_writes, power_loss };

struct Disks {
  std::vector<Disk> logs{};
  Disk journal{};  // null: there is none

  // Calls `hook` with the file's name before each call that may change a disk. Empty: no hook.
  void before_changes(const std::function<void(const std::string&)>& hook) const {
    const auto watch = [&](FaultyStorage& disk) {
      if (!hook) return disk.on_call({});
      disk.on_call([hook, folder = disk.describe() + "/"](StorageOp op, std::string_view name) {
        if (op != StorageOp::read && op != StorageOp::list && op != StorageOp::lock)
          hook(folder + std::string(name));
      });
    };
    for (const Disk& disk : logs) watch(*disk);
    if (journal) watch(*journal);
  }

  // Returns copies. Each disk loses its own share of the unsynced changes.
  Disks after(Crash crash, Random& random) const {
    const auto copy = [&](const FaultyStorage& disk) {
      if (crash == Crash::kill_after_failed_writes) return after_failed_writes(disk);
      return crash == Crash::kill ? after_kill(disk) : after_power_loss(disk, draw_cut(random));
    };
    Disks left;
    for (const Disk& disk : logs) left.logs.push_back(copy(*disk));
    if (journal) left.journal = copy(*journal);
    return left;
  }
};

}  // namespace varve::test
