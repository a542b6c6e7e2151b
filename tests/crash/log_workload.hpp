// LogWorkload: the random calls that the explorer makes on one open log.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "findings.hpp"
#include "log_model.hpp"

namespace varve::test {

class LogWorkload {
 public:
  // The references outlive it.
  LogWorkload(OpenLog opened, LogModel& model, Random& random, Findings& findings)
      : log_(std::move(opened.log)),
        replica_(opened.replica),
        model_(model),
        random_(random),
        findings_(findings) {}

  void step() {
    if (replica_ != nullptr) return step_replica();
    if (model_.kind.compacts && random_.one_in(10)) return compact();
    if (model_.kind.stores_checkpoints && random_.one_in(6)) return change_checkpoint();
    if (model_.kind.has_reader && random_.one_in(3)) return consume();
    switch (random_.below(14)) {
      case 0:
        return tick();
      case 1:
        if (const Offset end = log_.end_offset(); log_.sync()) model_.records.durable_below(end);
        return;
      case 2:
        return take_snapshot();
      case 3:
        return truncate_prefix();
      case 4:
        store_vote();
        [[fallthrough]];
      case 5:
        return change_pin();
      case 6:
        return random_.one_in(3) ? roll() : truncate_suffix();
      default:
        return append_any();
    }
  }

  // A compressed batch is a frame of its own, which may be written without the mapping.
  void append(Ack ack) {
    const bool packs = model_.kind.grows && random_.one_in(2);
    append(packs ? 6 : 1, ack, packs);
  }

  void tick() {
    if (replica_ != nullptr) return expect(log_.tick(), "tick");
    if (model_.kind.compacts) model_.compacted_below = log_.end_offset();
    // ReaderJournal checks that the start stays below the reader.
    if (model_.reader.may_exist()) model_.records.allow_start(start_without_reader());
    expect(model_.records.tick(log_, model_.kind.retention_bytes, retained_from()), "tick");
  }

  const Log& log() const noexcept { return log_; }

  void note_durable() { model_.records.durable_below(log_.durable_offset()); }

  // Stays above the records that are committed, or may have superseded others.
  void truncate_suffix() {
    const Offset end = log_.end_offset();
    const std::uint64_t count = random_.between(1, random_.one_in(3) ? 40 : 6);
    const Offset new_end =
        std::max({end - count, log_.start_offset(), model_.compacted_below,
                  model_.checkpoints.offset().value_or(Offset{}), model_.replica.committed()});
    if (new_end >= end || is_in_doubt_) return;
    const auto truncate = [&] {
      if (replica_ == nullptr) return model_.records.truncate_suffix(log_, new_end);
      return model_.records.truncate_suffix(new_end, [&] { return truncate_replica(new_end); });
    };
    const auto truncated = model_.pins.lower_to(new_end, truncate);
    if (truncated) model_.reader.lower_to(new_end);
    expect(truncated, "truncate_suffix");
    released_ = std::min(released_, new_end.value);
    reader_.reset();
  }

  void close() {
    const Offset end = log_.end_offset();
    const auto closed = log_.close();
    if (closed) model_.records.durable_below(end);
    // On a full disk, a log may close without storing that it did.
    model_.is_closed = closed && !model_.may_fail;
    model_.has_lost_power = false;
    expect(closed, "close");
  }

 private:
  template <class T>
  void expect(const Result<T>& result, const char* call) {
    findings_.note(result ? 3 : 4);
    if (!result && !model_.may_fail) findings_.report(call, result.error().message());
  }

  void append(std::uint64_t size, Ack ack, bool packs) {
    if (is_in_doubt_) return;
    const auto offsets =
        model_.records.append(log_, replica_ != nullptr ? 1 : size, ack, packs ? &runs_ : nullptr);
    findings_.note(offsets ? offsets->end.value : 0);
    if (offsets || offsets.error() != Errc::batch_too_large) expect(offsets, "append");
  }

  void append_any() {
    const std::uint64_t size = random_.one_in(3) ? random_.between(2, 5) : 1;
    const Ack ack = random_.one_in(3) ? Ack::disk : Ack::os;
    append(size, ack, random_.one_in(3));
  }

  void truncate_prefix() {
    const std::uint64_t held = log_.end_offset() - log_.start_offset();
    const Offset start = log_.start_offset() + random_.below(held / 3 + 1);
    model_.reader.allow_start(start);
    static_cast<void>(model_.records.truncate_prefix(
        log_, std::min(start, model_.checkpoints.offset().value_or(start))));
  }

  // Some outgrow the slots of the file.
  void store_vote() {
    const std::uint64_t end = log_.end_offset().value;
    expect(model_.values.store(log_, std::to_string(end) + std::string(end % 5 * 1500, 'v')),
           "store_value");
  }

  void change_pin() {
    const std::string name = "pin" + std::to_string(random_.below(3));
    if (random_.one_in(3)) return expect(model_.pins.unpin(log_, name), "unpin");
    set_pin(name, std::max(log_.start_offset(), log_.end_offset() - random_.below(12)));
  }

  bool set_pin(const std::string& name, Offset offset) {
    const auto pinned = model_.pins.pin(log_, name, offset);
    if (pinned) model_.records.durable_below(offset);
    expect(pinned, "pin");
    return pinned.has_value();
  }

  // Reads a few records and commits them, mostly forwards.
  void consume() {
    if (!reader_ || random_.one_in(8)) {
      reader_.reset();
      reader_ack_ = random_.one_in(2) ? Ack::os : Ack::disk;
      auto opened = model_.reader.open(log_, reader_ack_);
      expect(opened, "open_reader");
      if (!opened) return;
      reader_ = *std::move(opened);
    }
    const Offset start = log_.start_offset();
    for (std::uint64_t left = random_.between(1, 3); left > 0; --left) {
      const Offset step = reader_->next_offset() + random_.below(5);
      reader_->seek(std::clamp(random_.one_in(10) ? step - 6 : step, start, log_.end_offset()));
      const Offset offset = reader_->next_offset();
      released_ = std::min(released_, offset.value);
      const auto committed = model_.reader.commit(*reader_, offset, reader_ack_);
      if (committed && reader_ack_ != Ack::os) released_ = offset.value;
      expect(committed, "commit");
    }
  }

  // Below this, no pin and no reader needs records.
  std::optional<std::uint64_t> pinned_from() const {
    if (!model_.reader.may_exist()) return model_.pins.lowest();
    return std::min(released_, model_.pins.lowest().value_or(released_));
  }

  std::optional<std::uint64_t> retained_from() const {
    const auto checkpoint = model_.checkpoints.offset();
    if (!checkpoint) return pinned_from();
    return std::min(checkpoint->value, pinned_from().value_or(checkpoint->value));
  }

  Offset start_without_reader() const {
    if (model_.kind.retention_bytes == 0) return {};
    return std::min(log_.end_offset(), Offset{model_.pins.lowest().value_or(offset_max.value)});
  }

  // Some checkpoints are beyond the end, and some keep records that they include.
  void change_checkpoint() {
    const Offset end = log_.end_offset();
    if (random_.one_in(8)) return expect(model_.checkpoints.remove(log_), "remove_checkpoint");
    const Offset lowest = std::min(end, std::max(log_.start_offset(), model_.compacted_below));
    const Offset offset =
        random_.one_in(5) ? end + random_.between(1, 50) : lowest + random_.below(end - lowest + 1);
    const bool skips = offset > end && !model_.checkpoints.offset() && random_.one_in(2);
    if (offset > end && !skips && !move_pins_to_end()) return;
    if (offset > end) model_.reader.allow_start(offset);
    if (skips) return skip_to(offset);
    const Offset trim{offset.value - (offset <= end ? random_.below(offset.value + 1) / 8 : 0)};
    const Offset pinned{pinned_from().value_or(trim.value)};
    store_checkpoint(offset, trim, offset > end ? offset : std::min(trim, pinned));
  }

  // Until then, each pin that holds a record must stop a checkpoint beyond the end.
  bool move_pins_to_end() {
    const Offset end = log_.end_offset();
    const auto pins = log_.pins();
    expect(pins, "pins");
    if (!pins) return false;
    for (const NamedPin& pin : *pins) {
      if (std::max(pin.offset, log_.start_offset()) < end && log_.checkpoint(end + 1, bytes("")))
        findings_.report("checkpoint", "it has dropped the records of " + pin.name);
      if (!(pin.name == ReaderJournal::name ? commit_end() : set_pin(pin.name, end))) return false;
    }
    return true;
  }

  bool commit_end() {
    reader_.reset();
    auto reader = model_.reader.open(log_, Ack::disk);
    expect(reader, "open_reader");
    if (!reader) return false;
    reader->seek(log_.end_offset());
    const auto committed = model_.reader.commit(*reader, log_.end_offset(), Ack::disk);
    if (committed) released_ = log_.end_offset().value;
    expect(committed, "commit");
    return committed.has_value();
  }

  // The log must then start at `start` or later.
  void store_checkpoint(Offset offset, Offset trim, Offset start) {
    const std::string state = random_.text(random_.below(random_.one_in(8) ? 140'000 : 2000));
    model_.records.allow_start(trim);
    const auto stored = model_.checkpoints.store(log_, {offset, state, start}, trim);
    if (stored) {
      model_.records.durable_below(offset);
      model_.records.require_start(start);
    }
    expect(stored, "checkpoint");
  }

  void skip_to(Offset offset) {
    model_.records.allow_start(offset);
    if (replica_ != nullptr) model_.replica.allow_commit(offset);
    const auto skipped =
        replica_ != nullptr ? replica_->restart({offset.value, offset}) : log_.skip_to(offset);
    if (skipped) model_.records.require_start(offset);
    expect(skipped, "skip_to");
    is_in_doubt_ = replica_ != nullptr && !skipped;
  }

  void roll() {
    const auto sealed = log_.roll();
    if (sealed) model_.records.durable_below(*sealed);
    expect(sealed, "roll");
  }

  void compact() {
    model_.compacted_below = log_.end_offset();
    const auto report = log_.compact();
    findings_.note(report ? report->bytes_after : 2);
    expect(report, "compact");
  }

  void take_snapshot() {
    const Offset end = log_.end_offset();
    const auto to = make_memory_storage();
    const auto taken = log_.snapshot(*to);
    expect(taken, "snapshot");
    if (!taken) return;
    model_.records.durable_below(end);
    LogModel model = model_;
    const auto copy = model.open(to, random_.bits(), nullptr);
    findings_.report("a snapshot", copy ? model.check(*copy) : copy.error().message());
  }

  // ---- replicas ----

  void step_replica() {
    if (is_in_doubt_) return;
    switch (random_.below(12)) {
      case 0:
      case 1:
        return expect(model_.replica.save(*replica_, random_.text(random_.between(1, 1500))),
                      "save");
      case 2:
      case 3:
        return truncate_suffix();
      case 4:
        return commit_and_trim();
      case 5:
        if (random_.one_in(2) && !model_.checkpoints.offset())
          return skip_to(log_.end_offset() + random_.between(1, 50));
        return tick();
      default:
        return append_any();
    }
  }

  // ReplicaLog does not say whether a failed call has truncated the log.
  Result<void> truncate_replica(Offset end) {
    const auto truncated = replica_->truncate(end.value);
    is_in_doubt_ = !truncated;
    return truncated ? truncated : Error(Errc::failed, truncated.error().message());
  }

  // A replica deletes records only after its replicator has released them, and may do so later.
  void commit_and_trim() {
    const Offset durable = log_.durable_offset();
    const Offset end = std::max(durable - random_.below(4), model_.replica.committed());
    model_.records.durable_below(durable);
    model_.replica.commit(*replica_, end);
    if (random_.one_in(3)) return;
    replica_->release({end.value, end});
    if (model_.kind.stores_checkpoints) return store_checkpoint(end, end, Offset{});
    model_.records.allow_start(end);
    expect(log_.truncate_prefix(end), "truncate_prefix");
  }

  Log log_;
  ReplicaLog* const replica_;  // null: it is no replica
  std::optional<Reader> reader_{};
  Ack reader_ack_ = Ack::disk;
  std::uint64_t released_ = 0;  // the reader is known to hold no record below it
  LogModel& model_;
  Random& random_;
  Findings& findings_;
  const Compression runs_{run_codec()};
  bool is_in_doubt_ = false;  // the model cannot follow a replica until it is opened again
};

}  // namespace varve::test
