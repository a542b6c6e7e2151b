// Explorer: one life of a machine with one log, or with several on one journal. It runs a workload,
// and hands the machine to RestartCheck and SpaceCheck before each storage call and after each step. All of it
// follows from the seed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "log_workload.hpp"
#include "restart_check.hpp"
#include "space_check.hpp"
#include "support/sweep.hpp"

namespace varve::test {

class Explorer {
 public:
  explicit Explorer(std::uint64_t seed)
      : random_(seed), restarts_(split_mix(seed), findings_), space_(~seed, findings_) {
    const bool has_several = seed % 5 == 1;
    if (has_several || seed % 5 == 0) machine_.disks.journal = make_disk("journal");
    if (!has_several) {
      add_log("log", {.is_replica = seed % 10 == 3,
                      .compacts = split_mix(seed) % 2 == 0,
                      .stores_checkpoints = seed % 3 == 0,
                      .grows = seed % 20 == 10 || seed % 10 == 7,
                      .earns_zeros = seed % 20 == 9 || seed % 40 == 13});
      return;
    }
    // A StorageBackend need not describe itself uniquely.
    const bool have_one_name = random_.one_in(6);
    for (std::uint64_t i = 0, count = random_.between(2, 4); i < count; ++i)
      add_log("log" + std::to_string(have_one_name ? 0 : i),
              {.is_replica = i == 1 || random_.one_in(4),
               .compacts = random_.one_in(3),
               .stores_checkpoints = random_.one_in(3),
               .grows = random_.one_in(3)});
  }

  // Lives one life.
  const Findings& run() {
    has_faults_ = random_.one_in(3);
    for (std::uint64_t left = random_.between(2, 4); left > 0 && findings_.ok(); --left) live();
    return findings_;
  }

 private:
  // What a log does from one start of the process to its end. All but the busy and the unopened ones
  // first leave records in the journal.
  enum class Role : std::uint8_t { busy, idle, closed, failed, truncated, late, unopened };
  static constexpr std::uint64_t roles = 7;

  struct Member {
    Role role = Role::busy;
    std::optional<LogWorkload> workload{};  // while it is open
  };

  void add_log(std::string name, LogKind kind) {
    if (kind.is_replica)
      kind.compacts = false;
    else if (random_.one_in(2))
      kind.retention_bytes = 3 * small_segment;
    kind.reuses = !random_.one_in(3);
    kind.has_reader = !kind.is_replica && random_.one_in(3);
    machine_.disks.logs.push_back(make_disk(std::move(name)));
    machine_.logs.emplace_back(random_.bits(), kind);
  }

  // ---- one process ----

  void live() {
    machine_.disks.before_changes([this](const std::string& file) {
      ++call_;
      explore("before call " + std::to_string(call_) + " (" + file + ")");
    });
    if (has_faults_ && (call_ == 0 || random_.one_in(3))) inject_fault();
    auto journal = open_small_journal(machine_.disks.journal, random_.bits());
    expect_of_journal(journal, "opening the journal");
    if (journal.has_value()) {
      journal_ = *std::move(journal);
      if (journal_ && random_.one_in(2)) write_back();
      work();
    }
    random_.one_in(machine_.logs.size() == 1 ? 2 : 4) ? shut_down() : crash();
  }

  void work() {
    const std::size_t count = machine_.logs.size();
    members_ = std::vector<Member>(count);
    const std::size_t busy = random_.below(count);
    for (const std::size_t index : shuffled_indexes(count, random_)) {
      Role& role = members_[index].role;
      if (index != busy) role = static_cast<Role>(random_.below(roles));
      if (role != Role::late && role != Role::unopened) open(index);
    }
    if (machine_.logs[busy].kind.earns_zeros && members_[busy].workload)
      go_to_zeros(busy);
    else if (has_faults_)
      inject_fault();
    const std::uint64_t steps = random_.one_in(8) ? 0 : random_.between(6, count == 1 ? 38 : 16);
    for (std::uint64_t i = 0; i < steps && findings_.ok(); ++i) {
      step(busy);
      if (const std::size_t other = random_.below(count); other != busy) step(other);
    }
  }

  void open(std::size_t index) {
    LogModel& model = machine_.logs[index];
    const Disk& disk = machine_.disks.logs[index];
    model.is_closed = false;
    auto opened = model.open(disk, random_.bits(), journal_);
    if (!opened) {
      if (!model.may_fail) findings_.report("opening", opened.error().message());
      return;
    }
    disk->clear_faults();      // the check must be able to read
    LogModel checked = model;  // reading may call the hook, which must see the model unchanged
    if (!findings_.report("after opening " + disk->describe(), checked.check(*opened))) return;
    model = std::move(checked);
    Member& member = members_[index];
    member.workload.emplace(*std::move(opened), model, random_, findings_);
    at_rest();
    if (member.role == Role::busy) return;
    for (int i = 0; i < appends_for_lease; ++i) member.workload->append(Ack::disk);
  }

  // The logs are destroyed afterwards, on disks that are no longer the machine's.
  void crash() {
    const Disks old = machine_.disks;
    old.before_changes({});
    const Crash how = random_.one_in(2) ? Crash::kill : Crash::power_loss;
    machine_.disks = old.after(how, random_);
    members_.clear();
    journal_.reset();
    for (LogModel& model : machine_.logs) model.note(how);
  }

  void shut_down() {
    if (journal_ && random_.one_in(4)) expect_of_journal(journal_->close(), "closing the journal");
    for (Member& member : members_) {
      if (member.workload) member.workload->close();
      member.workload.reset();
    }
    journal_.reset();
    at_rest();
    crash();
  }

  // ---- steps ----

  // The log earns zeros, writes them and rolls into them, while a tailer has its files mapped. It
  // takes many appends to earn them, and those have neither crashes nor faults.
  void go_to_zeros(std::size_t index) {
    LogWorkload& workload = *members_[index].workload;
    LogModel& model = machine_.logs[index];
    const Disk& disk = machine_.disks.logs[index];
    is_exploring_ = false;
    for (int syncs = 0, left = 400; syncs < 64 && left > 0; --left) {
      const std::uint64_t before = workload.log().metrics().bytes_appended;
      workload.append(Ack::disk);
      if (workload.log().metrics().bytes_appended >= before + 1024) ++syncs;
    }
    const auto tailer = model.open(disk, random_.bits(), nullptr, Access::read_only);
    if (!tailer && !model.may_fail) findings_.report("opening a tailer", tailer.error().message());
    if (has_faults_ && random_.one_in(2)) {
      model.may_fail = true;
      disk->inject({.ops = {StorageOp::write},
                    .name = "spare.log",
                    .after = random_.below(8),
                    .half_done = true});
    } else if (has_faults_) {
      inject_fault();
    }
    is_exploring_ = true;
    for (int left = 8; left > 0 && findings_.ok(); --left) {
      workload.tick();
      const std::vector<SegmentInfo> before = workload.log().segments();
      workload.append(random_.one_in(2) ? Ack::os : Ack::disk);
      const bool was_early = !before.empty() && before.back().bytes < zeroed_segment_bytes / 8 * 7;
      if (was_early && workload.log().segments().size() > before.size())
        ++findings_.rolls_into_zeros;
      at_rest();
      if (tailer && !model.may_fail) follow(tailer->log, workload.log());
    }
  }

  void follow(const Log& tailer, const Log& writer) {
    is_exploring_ = false;
    const Offset last = writer.end_offset() - 1;
    Reader seen = tailer.reader(last, {.visible = Visible::appended});
    Reader stored = writer.reader(last, {.visible = Visible::appended});
    if (!stored.advance() || !seen.advance() ||
        text(seen.record().key.value()) != text(stored.record().key.value()))
      findings_.report("a tailer", "it misses the last record");
    is_exploring_ = true;
  }

  void step(std::size_t index) {
    Member& member = members_[index];
    if (member.role == Role::late) {
      member.role = Role::idle;
      return open(index);
    }
    if (!member.workload || member.role == Role::idle) return;
    if (member.role == Role::busy) {
      if (journal_) step_journal(index);
      member.workload->step();
    } else {
      change_state(index, std::exchange(member.role, Role::idle));
    }
    at_rest();
  }

  void change_state(std::size_t index, Role role) {
    std::optional<LogWorkload>& workload = members_[index].workload;
    const Disk& disk = machine_.disks.logs[index];
    if (role == Role::closed) {
      workload->close();
      workload.reset();
      // As before deleting it. That must not affect the other logs.
      if (machine_.logs[index].is_closed && random_.one_in(2))
        expect_of_journal(journal_->release(*disk), "release");
    } else if (role == Role::failed) {
      workload->append(Ack::disk);
      machine_.logs[index].may_fail = true;
      disk->inject({.ops = {StorageOp::sync}, .times = random_.one_in(2) ? 1 : UINT64_MAX});
      write_back();
    } else {
      workload->truncate_suffix();
      for (std::uint64_t left = random_.below(appends_for_lease + 1); left > 0; --left)
        workload->append(Ack::disk);
    }
  }

  // Most steps sync the log's own files, so these keep records in the journal.
  void step_journal(std::size_t index) {
    if (random_.one_in(members_.size() == 1 ? 10 : 6)) return write_back();
    if (random_.one_in(4)) {
      flush();
    } else {
      members_[index].workload->append(Ack::disk);
      members_[index].workload->note_durable();
    }
    at_rest();
    if (findings_.ok() && !machine_.logs[index].may_fail && random_.one_in(3))
      restarts_.run_with_damage(machine_, index);
  }

  // One round of the journal serves several logs.
  void flush() {
    for (Member& member : members_)
      if (member.workload && (member.role == Role::busy || random_.one_in(3)))
        member.workload->append(Ack::os);
    journal_->flush();
    for (Member& member : members_)
      if (member.workload) member.workload->note_durable();
  }

  void write_back() { expect_of_journal(journal_->write_back(), "write_back"); }

  template <class T>
  void expect_of_journal(const Result<T>& result, const char* call) {
    findings_.note(result.has_value() ? 5 : 6);
    if (!result.has_value() && !journal_may_fail_) findings_.report(call, result.error().message());
  }

  // A fault of one log's disk must not make the others fail.
  void inject_fault() {
    Fault fault{.after = random_.below(300)};
    switch (random_.below(4)) {
      case 0:
        fault.ops = {StorageOp::sync};
        fault.after = random_.below(40);
        break;
      case 1:
        fault.ops = {StorageOp::write, StorageOp::allocate, StorageOp::map};
        fault.after = random_.below(40);
        fault.error = std::make_error_code(std::errc::no_space_on_device);
        fault.times = random_.between(1, 10);
        fault.half_done = random_.one_in(2);
        break;
      case 2:
        fault.error = std::make_error_code(std::errc::too_many_files_open);
        break;
      default:
        break;
    }
    if (machine_.disks.journal && random_.one_in(3)) {
      journal_may_fail_ = true;
      for (LogModel& model : machine_.logs) model.may_fail = true;
      return machine_.disks.journal->inject(std::move(fault));
    }
    const std::size_t index = random_.below(machine_.logs.size());
    machine_.logs[index].may_fail = true;
    machine_.disks.logs[index]->inject(std::move(fault));
  }

  // ---- crash points ----

  // Between storage calls, stores into the mapped file have gone on.
  void at_rest() {
    const std::string where = "after call " + std::to_string(call_);
    space_.audit(machine_, where);
    for (std::size_t index = 0; index < members_.size(); ++index)
      if (const auto& workload = members_[index].workload;
          workload && !machine_.logs[index].may_fail)
        findings_.report(where, audit_account(*machine_.disks.logs[index], workload->log()));
    explore(where);
  }

  // With more logs there are more points, and each costs more, so a life visits fewer of them.
  void explore(const std::string& where) {
    if (!is_exploring_) return;
    const std::uint64_t logs = machine_.logs.size();
    const std::uint64_t point = crash_points_++;
    if (!findings_.ok() || point % sweep_step() != 0) return;
    if (split_mix(point) % (logs * logs) != 0) return;
    restarts_.run(machine_, where);
    if (findings_.ok()) space_.run(machine_, where);
  }

  Findings findings_;
  Random random_;
  RestartCheck restarts_;
  SpaceCheck space_;
  Machine machine_;
  SharedJournal journal_;
  std::vector<Member> members_;  // by the index of their log
  bool is_exploring_ = true;
  bool has_faults_ = false;
  bool journal_may_fail_ = false;
  std::uint64_t call_ = 0;
  std::uint64_t crash_points_ = 0;
};

}  // namespace varve::test
