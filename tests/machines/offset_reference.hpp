// The reference for a group's offset in one partition. Requests that overlap may take effect in any
// order, so it keeps every state that some order explains.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "machines/model_run.hpp"

namespace varve::test::machines {

struct OffsetChange {
  enum class Kind : std::uint8_t { commit, commit_pending, end_commit, end_abort, erase, rewind };

  Kind kind{};
  std::int64_t offset = -1;
  std::int64_t producer = -1;
  bool is_acknowledged = false;  // otherwise it may or may not take effect
  std::vector<std::int64_t>
      rewound_to{};  // by rewinds during its write, which may lower its offset
};

struct OffsetState {
  std::int64_t committed = -1;
  std::vector<std::pair<std::int64_t, std::int64_t>> pending{};  // producer, offset; oldest first

  friend auto operator<=>(const OffsetState&, const OffsetState&) = default;

  // Of two commits the later one wins, whenever their transactions end.
  OffsetState after(const OffsetChange& change) const {
    using Kind = OffsetChange::Kind;
    if (change.kind == Kind::commit) return {change.offset};
    OffsetState next = *this;
    if (change.kind == Kind::erase) next.committed = -1;
    if (change.kind == Kind::rewind) {
      next.committed = std::min(committed, change.offset);
      for (auto& [producer, offset] : next.pending) offset = std::min(offset, change.offset);
    }
    const auto own = std::ranges::find_if(
        next.pending, [&](const auto& one) { return one.first == change.producer; });
    if (own != next.pending.end()) {
      const bool commits = change.kind == Kind::end_commit;
      if (commits) next.committed = own->second;
      next.pending.erase(commits ? next.pending.begin() : own, own + 1);
    }
    if (change.kind == Kind::commit_pending)
      next.pending.emplace_back(change.producer, change.offset);
    return next;
  }

  // Without the order of the pending offsets, which shows only when their transactions end.
  std::string text() const {
    std::string all = std::to_string(committed);
    for (const auto& [producer, offset] : std::map(pending.begin(), pending.end()))
      all += fmt::format(" {}:{}", producer, offset);
    return all;
  }
};

class OffsetReference {
 public:
  void apply(const std::vector<OffsetChange>& overlapping) {
    for (const OffsetState& state : std::exchange(states_, {})) explore(state, overlapping);
  }

  // Keeps the states that look like `found`, of which there must be one.
  void observe(const OffsetState& found, ModelRun& run) {
    const std::string actual = found.text();
    std::string others;
    std::erase_if(states_, [&](const OffsetState& state) {
      const std::string text = state.text();
      if (text != actual) others += "[" + text + "]";
      return text != actual;
    });
    if (states_.empty()) run.expect_same(actual, "one of " + others, "offsets");
  }

 private:
  void explore(const OffsetState& state, const std::vector<OffsetChange>& left) {
    if (std::ranges::none_of(left, &OffsetChange::is_acknowledged)) states_.insert(state);
    for (std::size_t i = 0; i < left.size(); ++i) {
      std::vector<OffsetChange> rest = left;
      rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(i));
      explore(state.after(left[i]), rest);
      for (const std::int64_t end : left[i].rewound_to)
        explore(state.after({left[i].kind, std::min(left[i].offset, end), left[i].producer}), rest);
    }
  }

  std::set<OffsetState> states_{OffsetState()};
};

}  // namespace varve::test::machines
