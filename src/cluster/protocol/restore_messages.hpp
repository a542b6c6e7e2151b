// What nodes exchange before they open any replica. See docs/internals/restore.md.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "cluster/metadata/records.hpp"

namespace varve::inline v0::cluster {

// How far a closed replica goes.
struct ReplicaCopy {
  GroupId group{};
  std::uint32_t generation = 0;
  std::uint32_t epoch = 0;  // of its last entry
  std::uint64_t index = 0;  // 0: it cannot be read
  std::int64_t end = 0;

  auto progress() const { return std::tuple(index > 0, generation, epoch, index); }
  void fields(auto& io) { io(group, generation, epoch, index, end); }
};

// How far DeleteRecords has gone in a partition.
struct StartOffset {
  GroupId group{};
  std::int64_t offset = 0;

  void fields(auto& io) { io(group, offset); }
};

struct StartState {
  bool is_member = false;
  bool is_ready = false;
  bool is_copy = false;           // by its stamp
  bool can_spare_caller = false;  // the caller's groups have working majorities without it
  bool is_restoring = false;      // it waits for the restore of that name
  std::string restore_name{};
  ReplicaCopy metadata{};               // only the generation, unless it is restoring
  std::vector<std::string> nodes{};     // the addresses in that metadata
  std::vector<ReplicaCopy> replicas{};  // for the node that it takes for the restore's leader
  bool follows_caller = false;
  bool is_restored = false;           // a restore, not a forced recovery, has begun its generation
  std::vector<StartOffset> starts{};  // with `replicas`: those above zero in its metadata

  void fields(auto& io) {
    io(is_member, is_ready, is_copy, can_spare_caller, is_restoring, restore_name, metadata, nodes,
       replicas, follows_caller, is_restored, starts);
  }
};

// A transaction whose commit is decided, but not complete, at the cut.
struct PendingCommit {
  std::int64_t producer = 0;
  std::int64_t from = 0;  // its marker is the producer's first commit marker from here on
  bool is_exact = false;  // all its records are below `from`

  void fields(auto& io) { io(producer, from, is_exact); }
};

// Where the chosen copy of a log must end for transactions to be whole.
struct LogCut {
  NodeId node = -1;  // -1: no snapshot has the log yet
  ReplicaCopy copy{};
  std::int64_t end = 0;
  std::int64_t mark = -1;  // all complete commits are below it; -1: unknown, so nothing is cut
  std::vector<PendingCommit> pending{};
  std::string problem{};  // why transactions may not be whole

  void fields(auto& io) { io(node, copy, end, mark, pending, problem); }
};
using LogCuts = std::vector<LogCut>;

namespace message {

struct AskStart {
  using Response = StartState;

  void fields(auto& /*io*/) {}
};
// With the coordinator's log among `logs`, the receiver cuts that and adds the marks of the others.
// Otherwise it cuts the partitions. It fails while that is under way.
struct FindCuts {
  using Response = LogCuts;
  LogCuts logs{};

  void fields(auto& io) { io(logs); }
};

}  // namespace message
}  // namespace varve::inline v0::cluster
