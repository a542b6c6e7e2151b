#include "cluster/node/restore/restore_leader.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "cluster/restore/restore_plan.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

// One attempt. Its callbacks keep it alive.
class RestoreLeader : public std::enable_shared_from_this<RestoreLeader> {
 public:
  RestoreLeader(NodeCore& core, const DirectorySurvey& own, Done<Result<Identity>> done)
      : core_(core), own_(own), done_(std::move(done)) {}

  void start(const std::map<NodeId, StartState>& nodes) {
    const LogCuts chosen = choose_copies(own_.metadata, nodes);
    starts_ = common_starts(chosen, nodes);
    for (const LogCut& one : chosen) logs_[one.copy.group] = one;
    const auto coordinator = logs_.find(coordinator_group);
    if (coordinator == logs_.end() || coordinator->second.node < 0) return commit();
    ask({{coordinator->second.node, chosen}}, &RestoreLeader::cut_partitions);
  }

 private:
  void cut_partitions() {
    std::map<NodeId, LogCuts> requests;
    for (const auto& [group, log] : logs_)
      if (!group.is_internal() && log.node >= 0) requests[log.node].push_back(log);
    ask(requests, &RestoreLeader::commit);
  }

  void ask(const std::map<NodeId, LogCuts>& requests, void (RestoreLeader::*next)()) {
    const stream::Gather<Response<LogCuts>> all(
        requests.size(), [self = shared_from_this(), next](const auto& replies) {
          for (const Response<LogCuts>& reply : replies) {
            if (!reply.status.ok()) return self->done_(reply.status.error());
            for (const LogCut& one : reply.value) {
              const auto known = self->logs_.find(one.copy.group);
              if (known != self->logs_.end() && known->second.node == one.node) known->second = one;
            }
          }
          (*self.*next)();
        });
    std::size_t index = 0;
    for (const auto& [node, logs] : requests)
      core_.send(own_.metadata.node(node)->address, message::FindCuts{logs},
                 core_.options.request_timeout, all.slot(index++));
  }

  // The first step changes no position, so after a crash this node is chosen again.
  void commit() {
    Identity next = core_.identity;
    ++next.generation;
    next.founding = false;
    LogCuts logs;
    for (const auto& [group, log] : logs_) logs.push_back(log);
    const auto store =
        [&core = core_, next, end = own_.metadata_copy.end,
         plan = plan_restore(own_.metadata, logs, starts_, next.generation)]() -> Result<void> {
      VARVE_TRY(restore_replica(core.broker, {metadata_group}, end));
      VARVE_TRY(core.local.carry_replicas_over(next.generation));
      return core.local.commit_restore(core.broker.options.restore_name, next, plan);
    };
    core_.on_disk(store, [self = shared_from_this(), next](const Result<void>& stored) {
      if (!stored) return self->done_(stored.error());
      self->report();
      self->done_(next);
    });
  }

  void report() const {
    core_.broker.log(LogLevel::warn, "restore_planned",
                     {{"name", core_.broker.options.restore_name},
                      {"logs", static_cast<std::int64_t>(logs_.size())}});
    own_.metadata.for_each_group([this](const GroupId& group, const Assignment&) {
      const auto log = logs_.find(group);
      const std::string reason =
          log != logs_.end() ? log->second.problem
                             : "no disk snapshot has a usable copy; see 'varve partition recover'";
      if (group == metadata_group || reason.empty()) return;
      core_.broker.log(
          LogLevel::error, "restore_incomplete",
          {{"folder", folder_of({group, own_.metadata.name_of(group).topic})}, {"reason", reason}});
    });
  }

  NodeCore& core_;
  const DirectorySurvey& own_;
  const Done<Result<Identity>> done_;
  std::map<GroupId, LogCut> logs_;
  StartOffsets starts_;
};

}  // namespace

void lead_restore(NodeCore& core, const DirectorySurvey& own,
                  const std::map<NodeId, StartState>& nodes, Done<Result<Identity>> done) {
  std::make_shared<RestoreLeader>(core, own, std::move(done))->start(nodes);
}

}  // namespace varve::inline v0::cluster
