// Quiescence: stops the heartbeats and election timers of an idle group, and starts them again.
//
// A leader's partners are its followers, and a follower's partner is its leader. A replica sleeps
// only while each partner is attached to the link between their nodes, so NodeLinks wakes it when
// a partner wakes or is lost. A sleeping replica still handles every message and request. Only its
// engine's clock stands still, and Raft's safety does not depend on that clock.
#pragma once

#include <cstdint>
#include <vector>

#include "raft/consensus/node_links.hpp"
#include "raft/consensus/raft_engine.hpp"

namespace varve::inline v0::raft {

class Quiescence final : private NodeLinks::Sleeper {
 public:
  Quiescence(const ReplicaContext& context, RaftEngine& engine) noexcept
      : context_(context), engine_(engine) {}
  Quiescence(const Quiescence&) = delete;
  Quiescence& operator=(const Quiescence&) = delete;
  ~Quiescence() { wake(); }

  // `quiet`: nothing is pending that needs heartbeats.
  void tick(bool quiet);
  // Wakes the replica if anything has changed. Must follow each event while engaged().
  void check(bool quiet);
  // Both require that the replica is quiet.
  void receive(const Member& from, const Sleep& message);
  void receive(const Member& from, const Asleep& message);
  void wake() noexcept override;

  bool engaged() const noexcept { return phase_ != Phase::awake; }
  bool asleep() const noexcept { return phase_ == Phase::asleep; }

 private:
  enum class Phase : std::uint8_t { awake, asking, asleep };  // a leader that asks still ticks
  struct Position {
    std::uint64_t term = 0, index = 0, leader = 0;
    friend bool operator==(const Position&, const Position&) = default;
  };
  struct Partner {
    Member member{};
    bool agreed = false;
  };

  Position position() const;
  void engage(const Members& partners);
  void ask();
  void sleep_if_agreed();

  const ReplicaContext& context_;
  RaftEngine& engine_;
  Phase phase_ = Phase::awake;
  Position position_{};
  std::vector<Partner> partners_;
  std::uint64_t ask_at_ms_ = 0;
};

}  // namespace varve::inline v0::raft
