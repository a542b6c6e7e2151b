// SpaceCheck: what a crash leaves on the disk must be found again, also on a disk that is full.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "restart_check.hpp"
#include "support/disk_audit.hpp"
#include "support/small_disk.hpp"

namespace varve::test {

class SpaceCheck {
 public:
  SpaceCheck(std::uint64_t seed, Findings& findings) : random_(seed), findings_(findings) {}

  // Between two calls of the workload. It looks at a copy, so that it meets no injected fault.
  void audit(const Machine& machine, const std::string& where) {
    for (std::size_t index = 0; index < machine.logs.size(); ++index) {
      const Disk disk = after_kill(*machine.disks.logs[index]);
      const LogModel& model = machine.logs[index];
      findings_.report(where, audit_files(*disk));
      // A replica's reset leaves its files to the background, which closing does not wait for.
      if (!model.is_closed || model.kind.is_replica) continue;
      // An index is renamed without a sync. rest() shows that the next opening deletes such a file.
      for (const auto& [name, size] : file_sizes(*disk))
        if (model.has_lost_power && name.ends_with(".idx.new")) disk->remove(name).value();
      const auto closed = model.open(disk, random_.bits(), nullptr, Access::read_only);
      findings_.report(where + ", closed", closed ? audit_at_rest(*disk, closed->log, model)
                                                  : closed.error().message());
    }
  }

  // Crashes a copy of the machine at some of the points, and examines one of its logs.
  void run(const Machine& machine, const std::string& where) {
    if (!random_.one_in(2)) return;
    ++findings_.states;
    const Crash how = random_.one_in(2) ? Crash::kill : Crash::power_loss;
    const std::string story = where + (how == Crash::kill ? ", killed" : ", power lost");
    Machine left = machine.after(how, random_);
    const std::size_t index = random_.below(left.logs.size());
    const Disk& disk = left.disks.logs[index];
    LogModel& model = left.logs[index];
    const std::uint64_t way = left.disks.journal ? 0 : random_.below(3);
    if (way == 1) {
      findings_.report(story + ", on a full disk", leave_full_disk(disk, model));
    } else if (way == 2) {
      findings_.report(story, removed(model, {}).audit_salvage(disk, {.codecs = {run_codec()}}));
    } else if (const auto journal = open_small_journal(left.disks.journal, random_.bits());
               journal.has_value()) {  // RestartCheck reports the error
      findings_.report(story + ", " + disk->describe() + " opened", rest(disk, model, *journal));
    }
  }

 private:
  // The truncated records, and those below an offset.
  static RemovedRecords removed(const LogModel& model, Offset below) {
    RemovedRecords records;
    for (const std::uint64_t number : model.records.removed_numbers(below))
      records.add(model.records.numbered(number), "the removed record " + std::to_string(number));
    return records;
  }

  static std::string audit_at_rest(StorageBackend& disk, const Log& log, const LogModel& model) {
    const std::string what = audit_files_at_rest(disk, log.segments());
    return what.empty() ? removed(model, first_stored(log)).audit_erased(disk) : what;
  }

  std::string rest(const Disk& disk, LogModel& model, const SharedJournal& journal) {
    auto opened = model.open(disk, random_.bits(), journal);
    if (!opened) return opened.error().message();
    if (std::string what = model.check(*opened); !what.empty()) return what;
    Log& log = opened->log;
    if (random_.one_in(2)) {
      const auto backup = make_memory_storage();
      const auto taken =
          log.snapshot(*backup, {.share = random_.one_in(2), .time_percent = 100, .verify = false});
      if (!taken) return taken.error().message();
      if (const std::string what = removed(model, log.start_offset()).audit_erased(*backup);
          !what.empty())
        return "in a backup, " + what;
    }
    if (const auto passed = pass_a_minute(log, *opened->clock); !passed)
      return passed.error().message();
    const std::string what = audit_at_rest(*disk, log, model);
    return what.empty() ? what : "after a minute, " + what;
  }

  // Another program takes whatever the log frees.
  std::string leave_full_disk(const Disk& disk, LogModel& model) {
    if (model.records.acknowledged_count() == 0) return {};  // creating a log needs space
    const auto full = std::make_shared<SmallDisk>(disk, 0);
    for (int opening = 0; opening < 2; ++opening) {
      full->overdraw(~std::uint64_t{0});
      auto opened = model.open(full, random_.bits(), nullptr);
      if (!opened) return "opening: " + opened.error().message();
      if (std::string what = model.check(*opened); !what.empty()) return what;
      Log& log = opened->log;
      for (int trim = 0; trim < 2 && !model.kind.is_replica; ++trim) {
        const Offset end = model.checkpoints.offset().value_or(log.end_offset());
        const Offset start = log.start_offset() + random_.below(end - log.start_offset() + 1);
        model.reader.allow_start(start);
        const auto trimmed = model.records.truncate_prefix(log, start);
        // Without reuse the call also erases the records from their segment, which takes a copy.
        if (!trimmed && (model.kind.reuses || log.start_offset() < start))
          return "truncate_prefix: " + trimmed.error().message();
      }
      if (const auto closed = log.close(); !closed) return "close: " + closed.error().message();
    }
    return {};
  }

  Random random_;
  Findings& findings_;
};

}  // namespace varve::test
