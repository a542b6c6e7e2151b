// Controller: while this node leads the metadata, it executes commands and repairs assignments.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "cluster/node/base/metadata_replica.hpp"
#include "cluster/node/base/node_core.hpp"
#include "cluster/node/controller/healer.hpp"
#include "cluster/node/controller/level_survey.hpp"
#include "cluster/node/gossip/gossip.hpp"
#include "cluster/planning/planner.hpp"

namespace varve::inline v0::cluster {

// It has no state that must survive a fail-over. One write is under way at a time, so each plan is
// made from the metadata that it is applied to.
class Controller {
 public:
  Controller(NodeCore& core, const Gossip& gossip, MetadataReplica& replica)
      : core_(core), gossip_(gossip), replica_(replica), survey_(core, [this] { pump(); }) {}

  void set_leadership(std::optional<stream::Leadership> leadership);
  bool leads() const { return leadership_.has_value(); }

  // Errors: stream::Errc::not_controller (nothing was done), stream::Errc::request_timed_out (send
  // it again with the same id), or the command's refusal.
  void execute(const std::string& from, message::Execute request, Done<Response<Outcome>> done);

  // Has assignments checked soon. Call it when anything that plans depend on has changed.
  void wake();
  void tick();

 private:
  struct Job {
    std::string from{};
    message::Execute request{};
    Done<Response<Outcome>> done{};
    std::uint32_t level = 0;  // of a node that registers; 0: unknown
    bool confirming = false;
    Status obstacle{};        // found by that confirmation
    CommonLevel supported{};  // for FinishUpgrade
  };
  using JobPtr = std::shared_ptr<Job>;

  void verify_release(const JobPtr& job);
  void verify_directory(const JobPtr& job);
  void enqueue(const JobPtr& job);
  void confirm(const JobPtr& job);
  void pump();
  bool found();
  bool restore();
  bool is_new_cluster() const;
  bool raise_level();
  bool awaits_survey() const;
  bool raise_level_min();
  bool heal();
  void start(Job& job);
  std::optional<Response<Outcome>> find_receipt(NodeId sender, std::uint64_t id) const;
  void write(Plan plan, Done<Response<Outcome>> done);
  Observations observations() const;
  Planner planner() const { return {*core_.metadata, core_.broker.options, observations()}; }
  void log(const PlanEvent& event) const;

  NodeCore& core_;
  const Gossip& gossip_;
  MetadataReplica& replica_;
  std::optional<stream::Leadership> leadership_;
  LevelSurvey survey_;
  Healer healer_{core_, gossip_};
  bool founders_surveyed_ = false;
  std::deque<JobPtr> jobs_;
  Clock::time_point written_at_ = Clock::now();
  bool writing_ = false;
  bool wake_posted_ = false;
  bool maintenance_due_ = false;
};

}  // namespace varve::inline v0::cluster
