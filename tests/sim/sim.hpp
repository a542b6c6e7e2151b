// A group of replicas in one thread: real logs and the real Replica over a disk, a network and
// clocks that are simulated. Everything that happens follows from a seed.
#pragma once

#include <cstdint>
#include <string>

#include "raft/consensus/replica.hpp"

namespace varve::sim {

struct Plan {
  std::uint64_t seed = 1;
  std::uint64_t milliseconds = 2000;  // with faults; then they stop, and the group must get on
  raft::Rules without{};
  bool forgive_lies =
      false;  // only what comes of them counts: records that are lost, a group that stands still
  bool print = false;
  bool forwards = false;  // clients also call followers and set conditions; commits are announced
  bool readers = false;   // workers open named readers at any replica, and commit
  // Replicas also crash during and right after a restart, after a promise and inside a job.
  bool repeats_crashes = true;
};

struct Outcome {
  std::string violation{};  // empty: none
  std::uint64_t hash = 0;   // of all that happened, in order
  std::uint64_t events = 0;
  std::uint64_t faults = 0;
  std::uint64_t restarts = 0;        // after which the replica was checked by itself
  std::uint64_t second_crashes = 0;  // before the replica had received a message
  std::uint64_t acknowledged = 0;
  std::uint64_t quorum_checks = 0;   // acknowledgements checked against a write quorum above 1
  std::uint64_t conflicts = 0;       // refused conditional appends
  std::uint64_t forwarded = 0;       // appends that a follower has acknowledged
  std::uint64_t transfers = 0;       // under load, and checked for unknown outcomes
  std::uint64_t barriers = 0;        // that began without a leader
  std::uint64_t positions = 0;       // committed by named readers
  std::uint64_t fenced = 0;          // commits of users that had lost their name
  std::uint64_t drained_queues = 0;  // whose commits were deleted
  std::uint64_t elections = 0;
  std::uint64_t installations = 0;
  std::uint64_t changes = 0;      // of members
  std::uint64_t rotten = 0;       // times that one disk changed what it has
  std::uint64_t compactions = 0;  // passes that deleted records
  std::uint64_t images = 0;       // last parts sent
  std::uint64_t losses = 0;       // that a replica has reported
  std::uint64_t restores = 0;     // of all nodes
  std::uint64_t checkpoints = 0;  // stored
  std::uint64_t checkpoints_sent = 0;
  std::uint64_t sleeps = 0;  // of single replicas
  std::uint64_t wakes = 0;
  std::uint64_t idle_failovers = 0;
};

Outcome run(const Plan& plan);

}  // namespace varve::sim
