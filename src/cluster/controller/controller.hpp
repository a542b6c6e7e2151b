// Controller: while this node leads the metadata, it executes commands and repairs assignments.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "cluster/controller/planner.hpp"
#include "cluster/node/gossip.hpp"
#include "cluster/node/metadata_replica.hpp"
#include "cluster/node/node_core.hpp"

namespace varve::inline v0::cluster {

// It has no state that must survive a fail-over. One write is under way at a time, so each plan is
// made from the metadata that it is applied to.
class Controller {
 public:
  Controller(NodeCore& core, const Gossip& gossip, MetadataReplica& replica)
      : core_(core), gossip_(gossip), replica_(replica) {}

  void set_leadership(std::optional<stream::Leadership> leadership);
  bool leads() const { return leadership_.has_value(); }

  // Errors: stream::Errc::not_controller (nothing was done), stream::Errc::request_timed_out (send
  // it again with the same id), or the command's refusal.
  void execute(message::Execute request, Done<Response<Outcome>> done);

  // Has assignments checked soon. Call it when anything that plans depend on has changed.
  void wake();

 private:
  struct Job {
    message::Execute request{};
    Done<Response<Outcome>> done{};
  };

  void enqueue(Job job);
  void verify(Job job, const command::Register& node);
  void pump();
  void start(Job job);
  void write(Plan plan, Done<Response<Outcome>> done);
  Planner planner() const;
  void log(const PlanEvent& event) const;

  NodeCore& core_;
  const Gossip& gossip_;
  MetadataReplica& replica_;
  std::optional<stream::Leadership> leadership_;
  std::deque<Job> jobs_;
  bool writing_ = false;
  bool wake_posted_ = false;
  bool maintenance_due_ = false;
};

}  // namespace varve::inline v0::cluster
