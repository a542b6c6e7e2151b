#include "cluster/node/controller/recovery.hpp"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::cluster {
namespace {

constexpr Millis open_wait{5000};

// Works on a few groups at a time. Its callbacks keep it alive.
class GroupRecovery : public std::enable_shared_from_this<GroupRecovery> {
 public:
  using Found = std::vector<PartitionRecovery>;

  GroupRecovery(NodeCore& core, Commands& commands, std::vector<GroupId> groups, bool dry_run,
                Done<Response<Found>> done)
      : core_(core),
        commands_(commands),
        groups_(std::move(groups)),
        dry_run_(dry_run),
        done_(std::move(done)) {}

  void advance() {
    constexpr std::size_t concurrent = 16;
    while (response_.status.ok() && running_ < concurrent && !groups_.empty()) {
      const GroupId group = groups_.back();
      groups_.pop_back();
      ++running_;
      core_.post([self = shared_from_this(), group] { self->probe(group); });
    }
    if (running_ > 0) return;
    std::sort(response_.value.begin(), response_.value.end(), [](const auto& a, const auto& b) {
      return std::tie(a.topic, a.partition) < std::tie(b.topic, b.partition);
    });
    done_(std::move(response_));
  }

 private:
  void probe(const GroupId& group) {
    const std::uint32_t generation = metadata_->assignment(group)->generation;
    std::vector<ProbedReplica> replicas;
    for (const NodeId node : metadata_->assignment(group)->hosts())
      replicas.push_back({node, metadata_->node(node)->address});
    const stream::Gather<Response<ProbeResult>> all(
        replicas.size(), [self = shared_from_this(), group, replicas](const auto& replies) mutable {
          for (std::size_t i = 0; i < replicas.size(); ++i) {
            if (!replies[i].status.ok()) return self->finish(group, replies[i].status);
            replicas[i].result = replies[i].value;
          }
          self->decide(group, replicas);
        });
    for (std::size_t i = 0; i < replicas.size(); ++i)
      ask(replicas[i].address, {group, generation}, Clock::now() + open_wait, all.slot(i));
  }

  // A probe reopens its replica, so right after a start or a dry run it may not be open yet.
  void ask(const std::string& address, const message::Probe& request, Clock::time_point until,
           const Done<Response<ProbeResult>>& done) {
    core_.send(
        address, request, core_.options.request_timeout,
        [=, self = shared_from_this()](const Response<ProbeResult>& reply) {
          if (reply.status.code != stream::Errc::leader_not_available || Clock::now() >= until)
            return done(reply);
          self->core_.post_after(self->core_.tick(),
                                 [=] { self->ask(address, request, until, done); });
        });
  }

  void decide(const GroupId& group, const std::vector<ProbedReplica>& replicas) {
    const auto survivor = choose_survivor(replicas);
    if (!survivor) return finish(group, {});
    const TopicPartition name = metadata_->name_of(group);
    response_.value.push_back({name.topic, name.partition, *survivor});
    if (dry_run_) return finish(group, {});
    commands_.submit(
        command::RecoverGroup{group, metadata_->assignment(group)->generation, *survivor},
        [self = shared_from_this(), group](const Response<Outcome>& outcome) {
          self->finish(group, outcome.status);
        });
  }

  void finish(const GroupId& group, const Status& status) {
    if (response_.status.ok() && !status.ok()) {
      const TopicPartition name = metadata_->name_of(group);
      response_.status = {
          status.code,
          fmt::format("partition {} of '{}': {}{}", name.partition, name.topic, status.message,
                      dry_run_ ? "" : "; other partitions may have been recovered")};
    }
    --running_;
    advance();
  }

  NodeCore& core_;
  Commands& commands_;
  const MetadataPtr metadata_ = core_.metadata;
  std::vector<GroupId> groups_;
  const bool dry_run_;
  const Done<Response<Found>> done_;
  Response<Found> response_;
  std::size_t running_ = 0;
};

}  // namespace

std::optional<NodeId> choose_survivor(const std::vector<ProbedReplica>& replicas) {
  const auto progress = [](const ProbedReplica& one) {
    return std::tie(one.result.last_epoch, one.result.last_index);
  };
  const auto can_vote = [](const ProbedReplica& one) {
    return one.result.is_member && !one.result.voters.empty();
  };
  const ProbedReplica* best = nullptr;
  for (const ProbedReplica& one : replicas) {
    if (one.result.has_leader) return std::nullopt;
    if (one.result.is_member && (best == nullptr || progress(one) > progress(*best))) best = &one;
  }
  if (best == nullptr) return -1;
  const ProbedReplica* newest = nullptr;  // of those that can vote
  for (const ProbedReplica& one : replicas)
    if (can_vote(one) && (newest == nullptr || progress(one) > progress(*newest))) newest = &one;
  if (newest == nullptr) return best->node;
  const std::vector<std::string>& voters = newest->result.voters;
  const auto intact =
      std::count_if(replicas.begin(), replicas.end(), [&](const ProbedReplica& one) {
        return can_vote(one) &&
               std::find(voters.begin(), voters.end(), one.address) != voters.end();
      });
  return intact > std::ssize(voters) / 2 ? std::nullopt : std::optional(best->node);
}

void recover_groups(NodeCore& core, const Gossip& gossip, Commands& commands, bool dry_run,
                    Done<Response<std::vector<PartitionRecovery>>> done) {
  std::vector<GroupId> groups;
  core.metadata->for_each_group([&](const GroupId& group, const Assignment& assignment) {
    const NodeIds hosts = assignment.hosts();
    if (group != metadata_group && gossip.leader(group) == nullptr && !hosts.empty() &&
        std::all_of(hosts.begin(), hosts.end(), [&](NodeId id) { return gossip.is_alive(id); }))
      groups.push_back(group);
  });
  std::make_shared<GroupRecovery>(core, commands, std::move(groups), dry_run, std::move(done))
      ->advance();
}

}  // namespace varve::inline v0::cluster
