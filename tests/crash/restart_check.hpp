// RestartCheck: crashes a copy of a machine, restarts it, and crashes it again during or right after
// its recovery. Logs are reopened in any order, or only after the last crash.
#pragma once

#include <cstddef>
#include <cstdint>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "disks.hpp"
#include "findings.hpp"
#include "log_model.hpp"
#include "small_journal.hpp"

namespace varve::test {

struct Machine {
  Disks disks{};
  std::vector<LogModel> logs{};  // by the index of their disk

  Machine after(Crash crash, Random& random) const {
    Machine left{disks.after(crash, random), logs};
    for (LogModel& log : left.logs) log.note(crash);
    return left;
  }
};

// The same on every standard library, unlike std::shuffle.
inline std::vector<std::size_t> shuffled_indexes(std::size_t count, Random& random) {
  std::vector<std::size_t> order(count);
  std::iota(order.begin(), order.end(), std::size_t{0});
  for (; count > 1; --count) std::swap(order[count - 1], order[random.below(count)]);
  return order;
}

class RestartCheck {
 public:
  RestartCheck(std::uint64_t seed, Findings& findings) : random_(seed), findings_(findings) {}

  void run(const Machine& machine, const std::string& where) {
    std::vector<Crashed> pending;
    pending.push_back(crash(machine, where, 0));
    while (!pending.empty() && findings_.ok()) {
      Crashed next = std::move(pending.back());
      pending.pop_back();
      restart(next, pending);
    }
  }

  // With a damaged or missing journal, a log is either complete or refused. The journal keeps its
  // unsynced pages, because they hold the only proof that its last sync was not torn.
  void run_with_damage(const Machine& machine, std::size_t index) {
    ++findings_.states;
    const auto damaged =
        damaged_copy(*after_power_loss(*machine.disks.journal, {.keep = 1.0}), random_);
    const auto journal = open_small_journal(damaged, random_.bits()).value_or(nullptr);
    const Disk disk = after_power_loss(*machine.disks.logs[index], draw_cut(random_));
    LogModel model = machine.logs[index];
    model.note(Crash::power_loss);
    const auto log = model.open(disk, random_.bits(), journal);
    if (!log && log.error() == Errc::corrupt) return;
    findings_.report(disk->describe() + " with a damaged journal",
                     log ? model.check(*log) : log.error().message());
  }

 private:
  static constexpr int crashes_max = 3;

  struct Crashed {
    Machine machine;
    std::string story;
    int crashes;
    bool is_last;
  };

  struct Process {
    SharedJournal journal{};
    std::vector<OpenLog> logs{};
  };

  // Only a power loss shows what the recovery from a kill has left unsynced, so one comes last.
  Crashed crash(const Machine& machine, const std::string& where, int earlier) {
    const int crashes = earlier + 1;
    const bool kills = crashes < crashes_max && random_.one_in(crashes == 1 ? 2 : 5);
    if (kills && random_.one_in(4))
      return {machine.after(Crash::kill_after_failed_writes, random_),
              where + ", killed after failed writes", crashes, false};
    return {machine.after(kills ? Crash::kill : Crash::power_loss, random_),
            where + (kills ? ", killed" : ", power lost"), crashes, crashes > 1 && !kills};
  }

  void restart(Crashed& state, std::vector<Crashed>& later) {
    Machine& machine = state.machine;
    Process process;
    if (state.is_last) return recover(state, process);
    const std::uint64_t calls = 24 * machine.logs.size() + (machine.disks.journal ? 24 : 0);
    std::uint64_t until = random_.below(calls);
    machine.disks.before_changes([&](const std::string& file) {
      if (until-- == 0)
        later.push_back(crash(machine, state.story + "; recovering " + file, state.crashes));
    });
    recover(state, process);
    machine.disks.before_changes({});
    // The logs are still open: closing them would sync what their recovery has not.
    later.push_back(crash(machine, state.story + "; recovered", state.crashes));
  }

  void recover(Crashed& state, Process& process) {
    auto journal = open_small_journal(state.machine.disks.journal, random_.bits());
    if (!journal.has_value()) {
      findings_.report(state.story, "opening the journal failed: " + journal.error().message());
      return;
    }
    process.journal = *std::move(journal);
    const std::size_t count = state.machine.logs.size();
    for (const std::size_t index : shuffled_indexes(count, random_)) {
      maybe_write_back(state, process);
      if (random_.one_in(4)) read(state, index, process.journal);
      const bool stays_closed = !state.is_last && process.journal && random_.one_in(3);
      if (!stays_closed && findings_.ok()) reopen(state, index, process);
    }
    if (!state.is_last) maybe_write_back(state, process);
  }

  // It must keep the records of the logs that are not open.
  void maybe_write_back(Crashed& state, const Process& process) {
    if (!process.journal || !random_.one_in(state.machine.logs.size() + 2)) return;
    state.story += ", written back";
    if (const auto written = process.journal->write_back(); !written)
      findings_.report(state.story, written.error().message());
  }

  // A reader sees every acknowledged record before a writer has recovered the log.
  void read(const Crashed& state, std::size_t index, const SharedJournal& journal) {
    ++findings_.states;
    LogModel model = state.machine.logs[index];
    const Disk& disk = state.machine.disks.logs[index];
    const auto reader = model.open(disk, random_.bits(), journal, Access::read_only);
    if (!reader && reader.error() == Errc::not_a_log && model.records.acknowledged_count() == 0)
      return;
    findings_.report(state.story + "; reading " + disk->describe() + " before its recovery",
                     reader ? model.check_records(reader->log) : reader.error().message());
  }

  void reopen(Crashed& state, std::size_t index, Process& process) {
    ++findings_.states;
    LogModel& model = state.machine.logs[index];
    const Disk& disk = state.machine.disks.logs[index];
    const bool omits_journal = std::exchange(model.is_closed, false) && random_.one_in(2);
    auto opened = model.open(disk, random_.bits(), omits_journal ? nullptr : process.journal);
    state.story += ", " + disk->describe() + " opened";
    if (!findings_.report(state.story, opened ? model.check(*opened) : opened.error().message()))
      return;
    Log& log = process.logs.emplace_back(*std::move(opened)).log;
    findings_.note(log.end_offset().value);
    if (state.is_last || random_.one_in(2)) return;
    state.story += " and appended to";
    const int appends = process.journal && random_.one_in(3) ? appends_for_lease : 1;
    for (int i = 0; i < appends; ++i)
      if (const auto appended = model.records.append(log, 1, Ack::disk); !appended)
        findings_.report(state.story, appended.error().message());
  }

  Random random_;
  Findings& findings_;
};

}  // namespace varve::test
