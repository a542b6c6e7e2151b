// ValueJournal: the value that a log may have after a crash.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "varve/values.hpp"

namespace varve::test {

class ValueJournal {
 public:
  // A call that is running or has failed may or may not have reached the disk.
  Result<void> store(Log& log, const std::string& value) {
    possible_.insert(value);
    auto stored = store_value(log, "vote", bytes(value));
    if (stored) possible_ = {value};
    return stored;
  }

  // Returns what is wrong with the value of a recovered log, which must keep it from then on.
  std::string check(const Log& log) {
    const auto found = load_value(log, "vote");
    if (!found.has_value()) return "loading the value failed: " + found.error().message();
    if (!possible_.contains(*found)) return "the value is neither the acknowledged nor a later one";
    possible_ = {*found};
    return {};
  }

 private:
  std::set<std::optional<std::string>> possible_{std::nullopt};
};

}  // namespace varve::test
