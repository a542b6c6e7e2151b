// CheckpointJournal: the checkpoint that a log may have after a crash.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "varve/log.hpp"

namespace varve::test {

class CheckpointJournal {
 public:
  struct Checkpoint {
    Offset offset{};
    std::string state{};
    Offset start{};  // a log with this checkpoint starts here or later
  };

  Result<CheckpointInfo> store(Log& log, const Checkpoint& next, Offset keep_from) {
    // A handler's state is written into the reserve, and a small one without a handler beside it.
    const auto save = [&](CheckpointWriter& writer) { return writer.write(bytes(next.state)); };
    return change(next, [&] {
      return next.offset.value % 2 == 0
                 ? log.checkpoint(next.offset, save, {keep_from})
                 : log.checkpoint(next.offset, bytes(next.state), {keep_from});
    });
  }

  Result<void> remove(Log& log) {
    return change(std::nullopt, [&] { return log.remove_checkpoint(); });
  }

  std::optional<Offset> offset() const {
    return current_ ? std::optional(current_->offset) : std::nullopt;
  }

  // Returns what is wrong with the checkpoint of a recovered log, which must keep it from then on.
  std::string check(const Log& log) {
    auto stored = log.last_checkpoint();
    if (!stored.has_value()) return "opening the checkpoint failed: " + stored.error().message();
    std::optional<Checkpoint> found;
    if (*stored) {
      const auto state = (*stored)->read_all();
      if (!state) return "reading the checkpoint failed: " + state.error().message();
      found = {(*stored)->info().offset, *state};
      if (found->offset < log.start_offset() || found->offset > log.end_offset())
        return "the records do not continue the checkpoint";
    }
    const bool is_possible = std::ranges::any_of(possible_, [&](const auto& one) {
      if (!one || !found) return !one && !found;
      return one->offset == found->offset && one->state == found->state &&
             one->start <= log.start_offset();
    });
    if (!is_possible)
      return "the checkpoint and start are neither the acknowledged nor the requested ones";
    current_ = found;
    possible_ = {found};
    return {};
  }

 private:
  // A call that is running or has failed may or may not have reached the disk.
  template <class Call>
  auto change(const std::optional<Checkpoint>& next, Call call) -> decltype(call()) {
    possible_.push_back(next);
    auto result = call();
    if (result) {
      current_ = next;
      possible_ = {next};
    }
    return result;
  }

  std::optional<Checkpoint> current_;
  std::vector<std::optional<Checkpoint>> possible_{std::nullopt};
};

}  // namespace varve::test
