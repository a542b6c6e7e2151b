// Explorer: lives of a log, crashed at every operation. At each it looks at some of the states that
// a loss of power may leave: each has to be recovered, to agree with what was acknowledged, to be
// appended to, and to survive losing the power again, also while it is being recovered. All of it
// follows from the seed.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "checkpoint_journal.hpp"
#include "pin_journal.hpp"
#include "small_journal.hpp"
#include "support/journal.hpp"
#include "support/run_codec.hpp"
#include "support/small_log.hpp"
#include "support/storage_files.hpp"
#include "support/sweep.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {

class Explorer {
 public:
  explicit Explorer(std::uint64_t seed)
      : random_(seed),
        choices_(split_mix(seed)),
        journal_(seed,
                 {.usual_bytes_max = 2000,
                  .large_bytes_max = 9000,
                  .large_one_in = 12,
                  .plain_one_in = 2},
                 compacts(seed) ? 5 : 0),
        compacts_(compacts(seed)),
        stores_checkpoints_(seed % 3 == 0),
        grows_(seed % 20 == 10 || seed % 10 == 7) {
    if (seed % 5 == 0) shared_storage_ = std::make_shared<FaultyStorage>(make_memory_storage());
  }

  // Lives one life. Returns what was wrong; empty if nothing was.
  std::string run() {
    for (FaultyStorage* disk : disks())
      disk->on_call([this](StorageOp op, std::string_view name) { at_call(op, name); });
    // Every third life meets a fault besides.
    if (random_.one_in(3)) inject_fault();
    for (std::uint64_t opening = random_.between(2, 4); opening > 0 && wrong_.empty(); --opening)
      live();
    for (FaultyStorage* disk : disks()) disk->on_call({});
    return wrong_;
  }

  // Crashed states that were recovered.
  std::uint64_t states() const noexcept { return states_; }
  // A number that differs if anything went another way.
  std::uint64_t trace() const noexcept { return trace_; }

 private:
  // What the log has acknowledged.
  struct Expected {
    Journal records;
    PinJournal pins;
    CheckpointJournal checkpoints;

    std::string check(const Log& log, Survived survived) {
      std::string what = records.check(log, survived);
      if (what.empty()) what = checkpoints.check(log);
      return what.empty() ? pins.check(log) : what;
    }
  };

  // The storage of a log, and that of its varve::Journal or null.
  struct Machine {
    std::shared_ptr<FaultyStorage> log;
    std::shared_ptr<FaultyStorage> shared;
  };

  std::vector<FaultyStorage*> disks() const {
    if (!shared_storage_) return {storage_.get()};
    return {storage_.get(), shared_storage_.get()};
  }

  // Every second log is compacted.
  static bool compacts(std::uint64_t seed) noexcept { return split_mix(seed) % 2 == 0; }

  Options options_of(std::uint64_t seed, std::shared_ptr<varve::Journal> shared = {}) {
    Options options = small_log();
    options.journal = std::move(shared);
    if (grows_) {
      options.segment_bytes = 4 * small_segment;
      options.reserve_bytes = small_segment;
      // As a partition with write caching.
      if (!shared_storage_) options.sync.every_bytes = small_segment;
    }
    options.retention.bytes = retention_bytes_;
    if (compacts_) {
      Compaction& compaction = options.compaction.emplace();
      compaction.delete_retention = std::chrono::milliseconds(0);
      compaction.key_map_bytes = 1;
    }
    options.environment = std::make_shared<SettableEnvironment>(seed);
    options.codecs = {runs_.codec};
    return options;
  }

  void note(std::uint64_t what) noexcept { trace_ = split_mix(trace_ ^ (what + split_mix_step)); }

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
    (shared_storage_ && random_.one_in(3) ? shared_storage_ : storage_)->inject(std::move(fault));
    faults_ = true;
  }

  // From opening to closing, or to a loss of power in between.
  void live() {
    const std::uint64_t seed = random_.bits();
    const auto shared = open_small_journal(shared_storage_, seed);
    // It must keep the records of a log that is not open yet.
    if (shared.value_or(nullptr) && random_.one_in(2)) write_back(**shared);
    auto log = shared.has_value() ? Log::open(storage_, options_of(seed, *shared)) : shared.error();
    if (!log) {
      note(1);
      if (!faults_) wrong_ = "opening failed: " + log.error().message();
      return;
    }
    // Of the faults that come later, reading is spared.
    for (FaultyStorage* disk : disks()) disk->clear_faults();
    // A failed sync may have lost what was only acknowledged as `os`.
    const Survived survived = faults_ ? Survived::power_loss : Survived::process_death;
    if (std::string what = journal_.check(*log, survived); !what.empty()) {
      wrong_ = "after opening again: " + what;
      return;
    }
    if (wrong_ = pins_.check(*log); !wrong_.empty()) return;
    if (wrong_ = checkpoints_.check(*log); !wrong_.empty()) return;
    if (faults_) inject_fault();
    for (std::uint64_t left = random_.between(6, 38); left > 0 && wrong_.empty(); --left) {
      if (*shared) step_shared(*log, **shared);
      if (wrong_.empty()) step(*log);
      at_rest();
    }
    if (random_.one_in(3)) {
      power_cut_ = true;
      for (FaultyStorage* disk : disks()) {
        if (auto cut = disk->cut_power({random_.bits(), random_.fraction()}); !cut)
          wrong_ = "cutting the power failed: " + cut.error().message();
      }
      journal_.lost_power();
      power_cut_ = false;
      return;
    }
    if (const Offset end = log->end_offset(); log->close()) journal_.durable_below(end);
  }

  // Most steps sync the log's own files, so these keep records in the journal.
  void step_shared(Log& log, varve::Journal& shared) {
    if (random_.one_in(10)) return write_back(shared);
    const bool by_flush = random_.one_in(4);
    // A compressed batch is a frame of its own, which may be written without the mapping.
    const bool packs = grows_ && random_.one_in(2);
    const Ack ack = by_flush ? Ack::os : Ack::disk;
    note(journal_.append(log, packs ? 6 : 1, ack, packs ? &runs_ : nullptr) ? 5 : 6);
    if (by_flush) shared.flush();
    journal_.durable_below(log.durable_offset());
    at_rest();
    if (wrong_.empty() && !faults_ && choices_.one_in(3)) explore_damage();
  }

  void write_back(varve::Journal& shared) { expect_success(shared.write_back(), "write_back"); }

  // With a damaged or missing journal, the log is either complete or refused. The journal keeps its
  // unsynced pages, because they hold the only proof that its last sync was not torn.
  void explore_damage() {
    ++states_;
    const auto damaged = damaged_copy(*medium_after(*shared_storage_, {.keep = 1.0}), choices_);
    const auto shared = open_small_journal(damaged, choices_.bits()).value_or(nullptr);
    const auto medium = medium_after(*storage_, next_cut());
    const auto log = Log::open(medium, options_of(choices_.bits(), shared));
    if (!log && log.error() == Errc::corrupt) return;
    Expected expected{journal_, pins_, checkpoints_};
    const std::string what =
        log ? expected.check(*log, Survived::power_loss) : log.error().message();
    if (!what.empty()) wrong_ = "with a damaged journal: " + what;
  }

  void step(Log& log) {
    if (compacts_ && random_.one_in(10)) return compact(log);
    if (stores_checkpoints_ && random_.one_in(6)) return change_checkpoint(log);
    switch (random_.below(14)) {
      case 0:
        compacted_below_ = compacts_ ? log.end_offset() : Offset{};
        static_cast<void>(journal_.tick(log, retention_bytes_, retained_from()));
        return;
      case 4:
      case 5:
        change_pin(log);
        return;
      case 6:
        random_.one_in(3) ? roll(log) : truncate_suffix(log);
        return;
      case 1:
        if (const Offset end = log.end_offset(); log.sync()) journal_.durable_below(end);
        return;
      case 2:
        take_snapshot(log);
        return;
      case 3: {
        const std::uint64_t held = log.end_offset() - log.start_offset();
        const Offset start = log.start_offset() + random_.below(held / 3 + 1);
        static_cast<void>(
            journal_.truncate_prefix(log, std::min(start, checkpoints_.offset().value_or(start))));
        return;
      }
      default: {
        const std::uint64_t size = random_.one_in(3) ? random_.between(2, 5) : 1;
        const Ack ack = random_.one_in(3) ? Ack::disk : Ack::os;
        const Compression* const how = random_.one_in(3) ? &runs_ : nullptr;
        const auto offsets = journal_.append(log, size, ack, how);
        note(offsets ? offsets->end.value : ~std::uint64_t{0});
      }
    }
  }

  template <class T>
  void expect_success(const Result<T>& result, const char* what) {
    note(result ? 3 : 4);
    if (!result && !faults_) wrong_ = what + (" failed: " + result.error().message());
  }

  void change_pin(Log& log) {
    const std::string name = "pin" + std::to_string(random_.below(3));
    if (random_.one_in(3)) return expect_success(pins_.unpin(log, name), "unpin");
    const Offset offset = std::max(log.start_offset(), log.end_offset() - random_.below(12));
    const auto pinned = pins_.pin(log, name, offset);
    if (pinned) journal_.durable_below(offset);
    expect_success(pinned, "pin");
  }

  std::optional<std::uint64_t> retained_from() const {
    const auto checkpoint = checkpoints_.offset();
    if (!checkpoint) return pins_.lowest();
    return std::min(checkpoint->value, pins_.lowest().value_or(checkpoint->value));
  }

  // Some checkpoints are beyond the end, and some keep records that they include.
  void change_checkpoint(Log& log) {
    const Offset end = log.end_offset();
    if (random_.one_in(8)) return expect_success(checkpoints_.remove(log), "remove_checkpoint");
    const Offset lowest = std::min(end, std::max(log.start_offset(), compacted_below_));
    const Offset offset =
        random_.one_in(5) ? end + random_.between(1, 50) : lowest + random_.below(end - lowest + 1);
    if (offset > end && !checkpoints_.offset() && random_.one_in(2)) return skip_to(log, offset);
    const Offset trim{offset.value - (offset <= end ? random_.below(offset.value + 1) / 8 : 0)};
    const Offset pinned{pins_.lowest().value_or(trim.value)};
    const Offset start = offset > end ? offset : std::min(trim, pinned);
    const std::string state = random_.text(random_.below(random_.one_in(8) ? 140'000 : 2000));
    journal_.allow_start(trim);
    const auto stored = checkpoints_.store(log, {offset, state, start}, trim);
    if (stored) {
      journal_.durable_below(offset);
      journal_.require_start(start);
    }
    expect_success(stored, "checkpoint");
  }

  void skip_to(Log& log, Offset offset) {
    journal_.allow_start(offset);
    const auto skipped = log.skip_to(offset);
    if (skipped) journal_.require_start(offset);
    expect_success(skipped, "skip_to");
  }

  void roll(Log& log) {
    const auto sealed = log.roll();
    if (sealed) journal_.durable_below(*sealed);
    expect_success(sealed, "roll");
  }

  // Stays above the records that may have superseded others.
  void truncate_suffix(Log& log) {
    const Offset end = log.end_offset() - random_.between(1, random_.one_in(3) ? 40 : 6);
    const Offset new_end = std::max(
        {end, log.start_offset(), compacted_below_, checkpoints_.offset().value_or(Offset{})});
    if (new_end >= log.end_offset()) return;
    expect_success(pins_.lower_to(new_end, [&] { return journal_.truncate_suffix(log, new_end); }),
                   "truncate_suffix");
  }

  void compact(Log& log) {
    compacted_below_ = log.end_offset();
    const auto report = log.compact();
    note(report ? report->bytes_after : 2);
    if (!report && !faults_) wrong_ = "compacting failed: " + report.error().message();
  }

  void take_snapshot(Log& log) {
    const Offset end = log.end_offset();
    const auto to = make_memory_storage();
    if (const auto taken = log.snapshot(*to); !taken) {
      if (!faults_) wrong_ = "a snapshot failed: " + taken.error().message();
      return;
    }
    journal_.durable_below(end);
    Expected journal{journal_, pins_, checkpoints_};
    const auto copy = Log::open(to, options_of(choices_.bits()));
    std::string what = copy ? journal.check(*copy, Survived::process_death)
                            : "opening failed: " + copy.error().message();
    if (!what.empty()) wrong_ = "of a snapshot: " + what;
  }

  // ---- crashing ----------------------------------------------------------------------------------

  void at_call(StorageOp op, std::string_view name) {
    if (power_cut_ || !wrong_.empty()) return;
    ++call_;
    note(static_cast<std::uint64_t>(op));
    if (changes_nothing(op)) return;
    explore(std::string("before call ") + std::to_string(call_) + " (" + std::string(name) + ")");
  }

  // Between operations stores into the mapped file have gone on.
  void at_rest() {
    if (wrong_.empty()) explore("after call " + std::to_string(call_));
  }

  static bool changes_nothing(StorageOp op) noexcept {
    return op == StorageOp::read || op == StorageOp::list || op == StorageOp::lock;
  }

  // Nothing unsynced survives, all of it does, or a part.
  PowerCut next_cut() {
    const std::uint64_t kind = choices_.below(6);
    const double keep = kind == 0 ? 0.0 : kind == 1 ? 1.0 : choices_.fraction();
    return {.seed = choices_.bits(), .keep = keep};
  }

  std::shared_ptr<StorageBackend> medium_after(const FaultyStorage& storage, PowerCut cut) {
    auto medium = make_memory_storage();
    if (auto copied = storage.copy_medium(cut, *medium); !copied)
      wrong_ = "copying the medium failed: " + copied.error().message();
    return medium;
  }

  // What the death of the process leaves: the medium as it is, and what was not synced is still to
  // be seen.
  std::shared_ptr<FaultyStorage> after_death(const FaultyStorage& of) {
    const std::uint64_t seed = choices_.bits();
    auto medium = medium_after(of, {.seed = seed, .keep = 0.0});
    const Files durable = copy_files(*medium);
    const Files seen = copy_files(*medium_after(of, {.seed = seed, .keep = 1.0}));
    auto storage = std::make_shared<FaultyStorage>(std::move(medium));
    for (const auto& [name, content] : seen) {
      const auto old = durable.find(name);
      if (old != durable.end() && old->second == content) continue;
      // These are overwritten in place, so they do not keep their first bytes.
      const bool in_place =
          name == detail::pins_name || name == detail::ring_proof_name || name.ends_with(".ring");
      if (old == durable.end() || (!in_place && !same_file(old->second, content))) {
        std::string from = name_before(content, durable, seen);
        if (from.empty()) {  // the log syncs a file's begin before it gives it a name that counts
          from = first_name_of(name);
          const auto file = storage->open(from, OpenMode::create).value();
          file->write_at({0}, Bytes(content).first(std::min(content.size(), begin_bytes))).value();
          file->sync().value();
        }
        if (from != name) storage->rename(from, name).value();
      }
      const auto file = storage->open(name, OpenMode::write).value();
      file->resize(content.size()).value();
      file->write_at({0}, content).value();
    }
    for (const auto& [name, content] : durable)
      if (!seen.contains(name) && storage->stat(name)) storage->remove(name).value();
    return storage;
  }

  // Under which name the log makes what is to have that one.
  static std::string first_name_of(const std::string& name) {
    if (name == detail::manifest_name) return std::string(detail::manifest_new_name);
    if (name == detail::pins_name) return std::string(detail::pins_new_name);
    if (detail::parse_segment_name(name)) return std::string(detail::spare_name);
    return name;
  }

  // Every file begins with what no other does.
  static bool same_file(Bytes a, Bytes b) noexcept {
    constexpr std::size_t enough = 128;
    return !a.empty() && std::ranges::equal(a.first(std::min(a.size(), enough)),
                                            b.first(std::min(b.size(), enough)));
  }

  // The durable name of a file that was renamed since; empty if it is a new one.
  static std::string name_before(Bytes content, const Files& durable, const Files& seen) {
    for (const auto& [name, old] : durable)
      if (!seen.contains(name) && same_file(old, content)) return name;
    return {};
  }

  void explore(const std::string& where) {
    if (crash_points_++ % sweep_step() != 0) return;
    const bool death = choices_.one_in(4);
    const PowerCut cut = death ? PowerCut{.seed = 0, .keep = 1.0} : next_cut();
    const auto crashed = [&](const FaultyStorage& disk, PowerCut how) {
      return death ? after_death(disk) : std::make_shared<FaultyStorage>(medium_after(disk, how));
    };
    const Machine machine{crashed(*storage_, cut),
                          shared_storage_ ? crashed(*shared_storage_, next_cut()) : nullptr};
    // Where all of it survives that is what the death of the process leaves, unless a sync has
    // failed.
    const Survived survived =
        cut.keep == 1.0 && !faults_ ? Survived::process_death : Survived::power_loss;
    if (std::string what = check(machine, survived); !what.empty())
      wrong_ =
          where +
          (death ? ", process killed"
                 : ", cut {" + std::to_string(cut.seed) + ", " + std::to_string(cut.keep) + "}") +
          ": " + what;
  }

  using Media = std::pair<std::shared_ptr<StorageBackend>, std::shared_ptr<StorageBackend>>;

  Media media_after_cut(const Machine& machine) {
    return {medium_after(*machine.log, next_cut()),
            machine.shared ? medium_after(*machine.shared, next_cut()) : nullptr};
  }

  // Recovers a state, holds it to the journal, appends, and loses the power again.
  std::string check(const Machine& machine, Survived survived) {
    Expected journal{journal_, pins_, checkpoints_};
    // While the first recovery is at work, one of the states that it leaves.
    Media interrupted;
    std::optional<Expected> before;
    std::uint64_t until = choices_.below(machine.shared ? 64 : 24);
    const auto interrupt = [&](StorageOp op, std::string_view) {
      if (changes_nothing(op) || until-- != 0) return;
      interrupted = media_after_cut(machine);
      before = journal;
    };
    machine.log->on_call(interrupt);
    if (machine.shared) machine.shared->on_call(interrupt);
    std::string what = recover({machine.log, machine.shared}, journal, survived, true);
    machine.log->on_call({});
    if (machine.shared) machine.shared->on_call({});
    if (!what.empty()) return what;

    what = recover(media_after_cut(machine), journal, Survived::power_loss, false);
    if (!what.empty()) return "after the power went again: " + what;
    if (!before) return {};
    what = recover(interrupted, *before, Survived::power_loss, false);
    return what.empty() ? what : "after the power went while recovering: " + what;
  }

  std::string recover(const Media& media, Expected& journal, Survived survived, bool append) {
    ++states_;
    const std::uint64_t seed = choices_.bits();
    const auto shared = open_small_journal(media.second, seed);
    auto log =
        shared.has_value() ? Log::open(media.first, options_of(seed, *shared)) : shared.error();
    if (!log) return "opening failed: " + log.error().message();
    note(log->end_offset().value);
    if (!log->recovery().lost.empty()) return "records are reported as lost";
    if (std::string what = journal.check(*log, survived); !what.empty()) return what;
    if (log->durable_offset() != log->end_offset()) return "what was recovered is not durable";
    if (!append) return {};
    if (auto appended = journal.records.append(*log, 1, Ack::disk); !appended)
      return "appending failed: " + appended.error().message();
    return {};
  }

  static constexpr std::size_t begin_bytes = 4096;

  Compression runs_{run_codec()};  // of some appends
  Random random_;                  // what the log lives through
  Random choices_;                 // which of the crashed states are looked at
  Journal journal_;
  PinJournal pins_;
  CheckpointJournal checkpoints_;
  Offset compacted_below_{};
  const bool compacts_;
  const bool stores_checkpoints_;
  const bool grows_;  // its segments start small, so appends prepare their own pages
  const std::uint64_t retention_bytes_ = random_.one_in(2) ? 3 * small_segment : 0;
  std::shared_ptr<FaultyStorage> storage_ = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<FaultyStorage> shared_storage_;  // of the varve::Journal; null: there is none
  bool faults_ = false;
  bool power_cut_ = false;  // there is nothing to look at
  std::uint64_t call_ = 0;
  std::uint64_t states_ = 0;
  std::uint64_t crash_points_ = 0;
  std::uint64_t trace_ = 0;
  std::string wrong_;
};

}  // namespace varve::test
