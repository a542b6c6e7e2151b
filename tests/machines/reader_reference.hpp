// The reference for the named readers of a replicated log: one table that takes one request at a
// time. Each committed change must be the effect of a request that has had none yet.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "machines/model_run.hpp"
#include "raft/protocol/readers.hpp"

namespace varve::test::machines {

struct ReaderCall {
  using Kind = raft::ChangeReader::Kind;

  Kind kind{};
  std::string name{};
  std::uint64_t replica = 0;
  std::uint64_t user = 0;
  std::uint64_t offset = 0;
  std::uint64_t resumed_at = 0;  // of the user that commits
  std::size_t version = 0;       // of the table when it was made
  bool is_spent = false;         // it has taken effect, or a later commit of its user has
  bool is_answered = false;
};

class ReaderReference {
  using Kind = ReaderCall::Kind;

 public:
  struct Position {
    std::uint64_t replica = 0;
    std::uint64_t user = 0;
    std::uint64_t offset = 0;
  };
  using Table = std::map<std::string, Position>;

  explicit ReaderReference(ModelRun& run) : run_(run) {}

  std::size_t version() const { return versions_.size() - 1; }
  const Table& at(std::size_t version) const { return versions_.at(version); }

  ReaderCall& add(ReaderCall call) {
    call.version = version();
    return calls_.emplace_back(std::move(call));
  }

  static std::string text_of(const Table& table) {
    std::string text;
    for (const auto& [name, one] : table)
      text += fmt::format("[{} at {}, user {} on {}]", name, one.offset, one.user, one.replica);
    return text;
  }
  static std::string text_of(const raft::ReaderTable& stored) {
    Table table;
    for (const raft::ReaderRow& row : stored.rows)
      table[row.name] = {row.holder, row.owner, row.offset};
    return text_of(table);
  }

  void on_committed(const raft::ReaderTable& table) {
    const std::string text = text_of(table);
    run_.note("version {}: {}", table.version, text);
    run_.expect(table.version == version() + 1, "the versions of the table follow each other");
    for (ReaderCall& call : calls_) {
      const auto next = call.is_spent ? std::nullopt : after(call);
      if (next && text_of(*next) == text) return apply(call, *next);
    }
    run_.expect(false, "a request explains each change");
  }

  // Whether a table since the call was made shows its outcome.
  bool shows(const ReaderCall& call) const {
    return std::any_of(versions_.begin() + static_cast<std::ptrdiff_t>(call.version),
                       versions_.end(), [&](const Table& table) { return shows(table, call); });
  }

  static bool shows(const Table& table, const ReaderCall& call) {
    const auto found = table.find(call.name);
    if (call.kind == Kind::remove) return found == table.end();
    return found != table.end() && found->second.offset == call.offset;
  }

 private:
  // Nullopt: the call must have no effect now.
  std::optional<Table> after(const ReaderCall& call) const {
    Table next = versions_.back();
    const auto found = next.find(call.name);
    if (call.kind == Kind::remove)
      return next.erase(call.name) != 0 ? std::optional(next) : std::nullopt;
    if (call.kind == Kind::open) {
      next[call.name] = {call.replica, call.user,
                         found != next.end() ? found->second.offset : call.offset};
      return next;
    }
    if (found == next.end() || displaced_.contains(call.user)) return std::nullopt;
    // A user that has opened the name without a change takes it from one on the same replica.
    const Position& now = found->second;
    if (now.user != call.user &&
        (now.replica != call.replica || now.user > call.user || now.offset > call.resumed_at))
      return std::nullopt;
    found->second = {call.replica, call.user, call.offset};
    return next;
  }

  void apply(ReaderCall& call, const Table& next) {
    const auto before = versions_.back().find(call.name);
    if (before != versions_.back().end() && before->second.user != call.user) {
      displaced_.insert(before->second.user);
      constexpr const char* paths[] = {"takeover", "reopening without a change", "removal"};
      run_.reach(paths[static_cast<std::size_t>(call.kind)]);
    }
    for (auto earlier = calls_.begin(); &*earlier != &call; ++earlier)
      if (call.kind == Kind::commit && earlier->user == call.user) earlier->is_spent = true;
    // An open that loses the name before it hears of it tries again.
    call.is_spent = call.kind != Kind::open || call.is_answered;
    displaced_.erase(call.user);
    versions_.push_back(next);
  }

  ModelRun& run_;
  std::vector<Table> versions_{Table()};
  std::deque<ReaderCall> calls_;
  std::set<std::uint64_t> displaced_;  // users that have lost their name
};

}  // namespace varve::test::machines
