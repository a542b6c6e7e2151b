// PinJournal: the named pins that a log may have after a crash.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "reader_journal.hpp"
#include "varve/log.hpp"

namespace varve::test {

class PinJournal {
 public:
  Result<NamedPin> pin(Log& log, const std::string& name, Offset offset) {
    Pins next = current_;
    next[name] = offset.value;
    return change(next, [&] { return log.pin(name, offset, {.this_replica_only = true}); });
  }

  Result<void> unpin(Log& log, const std::string& name) {
    Pins next = current_;
    if (next.erase(name) == 0) return log.unpin(name);
    return change(next, [&] { return log.unpin(name); });
  }

  // `truncate` truncates the suffix at `end`, which lowers the pins above it.
  template <class Truncate>
  Result<void> lower_to(Offset end, Truncate truncate) {
    for (std::size_t i = possible_.size(); i > 0; --i)
      possible_.push_back(lowered(possible_[i - 1], end));
    const Pins next = lowered(current_, end);
    return next == current_ ? truncate() : change(next, truncate);
  }

  std::optional<std::uint64_t> lowest() const {
    std::optional<std::uint64_t> found;
    for (const auto& [name, offset] : current_) found = std::min(found.value_or(offset), offset);
    return found;
  }

  // Returns what is wrong with the pins of a recovered log, which must keep them from then on.
  std::string check(const Log& log) {
    const auto stored = log.pins();
    if (!stored) return "listing pins failed: " + stored.error().message();
    Pins found;
    std::string text;
    for (const NamedPin& pin : *stored) {
      if (pin.offset > log.end_offset()) return "pin " + pin.name + " is beyond the end";
      if (pin.name == ReaderJournal::name) continue;
      found[pin.name] = pin.offset.value;
      text += " " + pin.name + "=" + std::to_string(pin.offset.value);
    }
    if (std::find(possible_.begin(), possible_.end(), found) == possible_.end())
      return "the pins are neither the acknowledged nor the requested ones:" + text;
    current_ = found;
    possible_ = {found};
    return {};
  }

 private:
  using Pins = std::map<std::string, std::uint64_t>;

  static Pins lowered(Pins pins, Offset end) {
    for (auto& [name, offset] : pins) offset = std::min(offset, end.value);
    return pins;
  }

  // A call that is running or has failed may or may not have reached the disk.
  template <class Call>
  auto change(const Pins& next, Call call) -> decltype(call()) {
    possible_.push_back(next);
    auto result = call();
    if (result) {
      current_ = next;
      possible_ = {next};
    }
    return result;
  }

  Pins current_;
  std::vector<Pins> possible_{Pins{}};
};

}  // namespace varve::test
