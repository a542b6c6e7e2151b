// ReaderKeeper: a replica's copy of the positions of named readers. It passes them to the log, for
// retention, and on a leader appends the changes that members ask for.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "raft/consensus/member_changes.hpp"

namespace varve::inline v0::raft {

class ReaderKeeper {
 public:
  ReaderKeeper(const ReplicaContext& context, RaftEngine& engine, const MemberChanges& changes,
               std::function<bool()> lacks_space)
      : context_(context),
        engine_(engine),
        changes_(changes),
        lacks_space_(std::move(lacks_space)) {}

  const StoredReaders& stored() const noexcept { return context_.state->readers; }
  std::vector<ReplicaPosition> positions() const;
  // Whether this replica cannot store entries, because its disk is full.
  bool lacks_space() const { return lacks_space_(); }
  // Whether it leads, and its table includes all that earlier leaders have committed.
  bool is_current() const noexcept;

  // The entries up to `index` are committed.
  void on_committed(std::uint64_t index);
  void on_elected();
  // Tells the log what has changed. Call it after each event, and before entries are released.
  void publish();
  void tick();

  // `from` may be this replica.
  void receive(const Member& from, const ChangeReader& change);
  void receive(const ReaderReport& report);

 private:
  bool append(std::uint64_t from, ChangeReader change);
  void append(ReaderTable table);
  void note_finished(const ChangeReader& commit);
  void send_table(const Member& to);

  const ReplicaContext& context_;
  RaftEngine& engine_;
  const MemberChanges& changes_;
  const std::function<bool()> lacks_space_;
  std::uint64_t published_ = 0;  // the table's version
  bool has_finished_ = false;    // StoredReaders::finished has changed since
  std::uint64_t check_at_ms_ = 0;
  std::uint64_t checked_index_ = 0;  // what was committed at the last check for lagging members
};

}  // namespace varve::inline v0::raft
