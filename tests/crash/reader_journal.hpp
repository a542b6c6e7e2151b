// ReaderJournal: the positions that a log's named reader may have after a crash.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>

#include "varve/log.hpp"

namespace varve::test {

class ReaderJournal {
 public:
  static constexpr const char* name = "reader";

  Result<Reader> open(Log& log, Ack ack) {
    const bool is_new = shown_.contains(absent);
    if (is_new) allow(log.start_offset());
    auto reader = log.open_reader(name, {.ack = ack});
    if (reader && is_new) shown_ = stored_ = {reader->next_offset().value};
    return reader;
  }

  Result<void> commit(Reader& reader, Offset offset, Ack ack) {
    allow(offset);
    auto committed = reader.commit(offset);
    if (committed) shown_ = {offset.value};
    if (committed && ack != Ack::os) stored_ = shown_;
    return committed;
  }

  // The application is about to delete the records below `start`, whether they were read or not.
  void allow_start(Offset start) { overrun_below_ = std::max(overrun_below_, start.value); }

  void lower_to(Offset end) {
    for (Positions* positions : {&shown_, &stored_}) {
      Positions lowered;
      for (const std::uint64_t one : *positions)
        lowered.insert(one == absent ? one : std::min(one, end.value));
      positions->swap(lowered);
    }
  }

  void lost_power() { shown_ = stored_; }
  bool may_exist() const { return *stored_.begin() != absent; }

  // Returns what is wrong with the position in a recovered log.
  std::string check(const Log& log) {
    const auto pin = log.find_pin(name);
    if (!pin.has_value()) return "reading the reader's position failed: " + pin.error().message();
    const std::uint64_t found = *pin ? (*pin)->offset.value : absent;
    const std::string text = "the reader's position " + std::to_string(found);
    lower_to(log.end_offset());
    if (found < log.start_offset().value) {
      if (*stored_.begin() >= overrun_below_) return text + " is below the log's start";
    } else if (!(is_overrun(log) ? stored_ : shown_).contains(found)) {
      return text + " is neither the acknowledged nor a requested one";
    }
    shown_ = {found};
    stored_.insert(found);
    return {};
  }

 private:
  using Positions = std::set<std::uint64_t>;
  static constexpr std::uint64_t absent = ~std::uint64_t{0};

  // An interrupted commit leaves two positions, and the other counts once the start has passed one.
  bool is_overrun(const Log& log) const {
    return *shown_.rbegin() < std::min(overrun_below_, log.start_offset().value);
  }

  // A call that is running or has failed may or may not have reached the disk.
  void allow(Offset offset) {
    shown_.insert(offset.value);
    stored_.insert(offset.value);
  }

  Positions shown_{absent};   // after a kill
  Positions stored_{absent};  // after a power loss
  std::uint64_t overrun_below_ = 0;
};

}  // namespace varve::test
