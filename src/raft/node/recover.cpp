// Making a replica the only member of its log.
#include "raft/node/recover.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "raft/consensus/members.hpp"
#include "raft/consensus/replica.hpp"
#include "raft/node/idle.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/log.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

namespace {

// Takes all that is there for committed. Returns where it ends.
Result<ReplicaPoint> go_to_end(const ReplicaLog& log, PersistentState& state) {
  ReplicaPoint at = state.point();
  while (at != log.end()) {
    const auto read = log.read(at, 1u << 20);
    if (!read) return read.error();
    if (read->entries.empty())
      return Error(Errc::corrupt, "the log ends at entry " + std::to_string(log.end().index) +
                                      ", but this replica has committed up to entry " +
                                      std::to_string(at.index));
    for (const ReplicaEntry& entry : read->entries) {
      state.index_term = entry.epoch.value;
      if (const auto table = readers_in(entry)) state.readers.adopt(*table);
      if (auto members = entry.records == 0 ? decode_change(entry.body) : std::nullopt)
        state.members = std::move(*members);
    }
    at = read->end;
  }
  return at;
}

// A replica that is to itself, and what it remembers.
struct Stopped {
  std::shared_ptr<Idle> idle;
  Log log;
  PersistentState state{};
};

Result<Stopped> open_stopped(const std::filesystem::path& directory,
                             const std::shared_ptr<Journal>& journal) {
  const auto refuse = [&](const char* why) {
    return Error(Errc::invalid_argument, directory.string() + ": " + why);
  };
  Options options;
  options.create = false;
  options.journal = journal;
  options.reserve_bytes = 16u << 10;  // nothing is appended
  // Whoever opens an empty log with a replicator makes a replica of it.
  if (is_plain_log(directory, journal)) return refuse("the log is not a replica");
  auto idle = std::make_shared<Idle>();
  options.replicator = idle;
  auto log = Log::open(directory, options);
  if (!log) return log.error();
  Stopped stopped{std::move(idle), *std::move(log)};
  Decoder decoder(stopped.idle->log().saved());
  decoder(stopped.state);
  if (!decoder.done()) return refuse("the replica does not belong to a group yet");
  if (stopped.state.begins)
    return refuse(
        "this replica was resynchronizing and has an incomplete log; recover another replica");
  const auto adopted = adopt_installed_image(stopped.idle->log(), stopped.state);
  if (!adopted.has_value()) return detail::prefixed(directory.string() + ": ", adopted.error());
  return stopped;
}

Error in_directory(const std::filesystem::path& directory, const Error& error) {
  return detail::prefixed(directory.string() + ": ", error);
}

// Moves the state's commit position to just before the record at `end`, which the log has.
Result<void> go_back_to(const ReplicaLog& log, Offset end, PersistentState& state) {
  VARVE_TRY_ASSIGN(ReplicaPoint at, log.start());
  if (end > at.offset) {
    VARVE_TRY_ASSIGN(at, log.point_before({end.value - 1}));
  }
  std::optional<Epoch> epoch;
  for (bool found = false; !found;) {
    VARVE_TRY_ASSIGN(const ReplicaEntries read, log.read(at, 1u << 20));
    found = read.entries.empty();
    for (const ReplicaEntry& entry : read.entries) {
      found = entry.records > 0 && at.offset >= end;
      if (!found || !epoch) epoch = entry.epoch;
      if (found) break;
      at = {at.index + 1, {at.offset.value + entry.records}};
    }
  }
  state.index = at.index;
  state.offset = at.offset.value;
  if (epoch) state.index_term = epoch->value;
  return {};
}

struct LogEnd {
  LastEntry last{};
  bool is_only_voter = false;
};

Result<LogEnd> read_log_end(const std::filesystem::path& directory,
                            const std::shared_ptr<Journal>& journal) {
  auto stopped = open_stopped(directory, journal);
  if (!stopped) return stopped.error();
  const auto end = go_to_end(stopped->idle->log(), stopped->state);
  if (!end) return in_directory(directory, end.error());
  if (const auto closed = stopped->log.close(); !closed) return closed.error();
  const PersistentState& state = stopped->state;
  return LogEnd{{{static_cast<std::uint32_t>(state.index_term)}, end->index},
                is_only_voter(state.members, state.id)};
}

}  // namespace

// All that is there counts as committed from now on, and nobody else as a member.
Result<void> make_alone(ReplicaLog& log, PersistentState& state, const std::string& address) {
  const auto end = go_to_end(log, state);
  if (!end) return end.error();
  const ReplicaPoint at = *end;
  std::erase_if(state.members, [&](const Member& member) { return member.id != state.id; });
  if (state.members.size() != 1)
    return Error(Errc::invalid_argument,
                 "this replica is not a member of its group; recover another replica");
  Member& self = state.members.front();
  self.role = MemberRole::voter;
  if (!address.empty()) self.address = address;
  state.index = state.configuration_index = at.index;
  state.offset = at.offset.value;
  state.readers.limit_to(state.offset);
  if (state.term == term_max)
    return Error(Errc::invalid_argument, "the replica has reached the maximum epoch");
  state.enter(state.term + 1);
  // What it has lost is given up, so it does not count as lost at the next start.
  if (auto accepted = log.truncate(at.index); !accepted) return accepted;
  state.group += state.id;  // another one: what is left of the old group is not to be heard here
  return log.save(encode(state));
}

Result<Offset> restore_alone(const std::filesystem::path& directory, Offset end,
                             const std::shared_ptr<Journal>& journal) {
  VARVE_TRY_ASSIGN(Stopped stopped, open_stopped(directory, journal));
  ReplicaLog& log = stopped.idle->log();
  PersistentState& state = stopped.state;
  if (end < log.end().offset) {
    VARVE_TRY(go_back_to(log, end, state));
    VARVE_TRY_ASSIGN(const auto pins, stopped.log.pins());
    for (const NamedPin& pin : pins)
      if (pin.offset.value > state.offset)
        VARVE_TRY(stopped.log.pin(pin.name, stopped.log.start_offset(), {pin.expire_after}));
    VARVE_TRY(log.save(encode(state)));
    VARVE_TRY(log.truncate(state.index));
  }
  VARVE_TRY_ASSIGN(const ReplicaPoint last, go_to_end(log, state));
  state.index = last.index;
  state.offset = last.offset.value;
  // The node that opens an only member gives it its own address.
  if (std::ranges::count(state.members, state.id, &Member::id) == 0)
    state.members = {{state.id, "restored"}};
  VARVE_TRY(make_alone(log, state));
  log.commit(last.offset);
  VARVE_TRY(stopped.log.close());
  return last.offset;
}

// A reader of a replica can ask for no barrier.
bool is_plain_log(const std::filesystem::path& directory, const std::shared_ptr<Journal>& journal) {
  Options options;
  options.create = false;
  options.journal = journal;
  options.access = Access::read_only;
  const auto log = Log::open(directory, options);
  return log && log->read_barrier({});
}

Result<LastEntry> last_entry(const std::filesystem::path& directory) {
  return last_entry(directory, nullptr);
}

Result<LastEntry> last_entry(const std::filesystem::path& directory,
                             const std::shared_ptr<Journal>& journal) {
  const auto end = read_log_end(directory, journal);
  if (!end) return end.error();
  return end->last;
}

Result<std::optional<LastEntry>> last_entry_of_only_voter(const std::filesystem::path& directory,
                                                          const std::shared_ptr<Journal>& journal) {
  const auto end = read_log_end(directory, journal);
  if (!end) return end.error();
  return end->is_only_voter ? std::optional(end->last) : std::nullopt;
}

Result<void> recover_alone(const std::filesystem::path& directory) {
  return recover_alone(directory, Epoch{}, nullptr);
}

Result<void> recover_alone(const std::filesystem::path& directory, Epoch floor,
                           const std::shared_ptr<Journal>& journal) {
  auto stopped = open_stopped(directory, journal);
  if (!stopped) return stopped.error();
  ReplicaLog& log = stopped->idle->log();
  if (floor.value > stopped->state.term) stopped->state.enter(floor.value);
  if (const auto alone = make_alone(log, stopped->state); !alone)
    return in_directory(directory, alone.error());
  log.commit({stopped->state.offset});
  return stopped->log.close();
}

}  // namespace varve::inline v0::raft
