#include "cluster/node/replicas/voter_check.hpp"

#include <tuple>
#include <utility>

namespace varve::inline v0::cluster {

bool VoterCheck::applies_to(const Assignment& wanted) const {
  // With one voter, the survivor of a recovery or an import is never cleared.
  const bool regrows = wanted.survivor >= 0 && wanted.voters > 1;
  return wanted.hosts().size() > 1 && !wanted.has_several_voters() &&
         (wanted.moving || regrows || !wanted.votes(core_.self()));
}

void VoterCheck::begin(const GroupId& group, raft::LastEntry last) {
  checks_[group] = {last, Clock::now()};
}

VoterCheck::Verdict VoterCheck::advance(const GroupId& group, const Assignment& wanted) {
  const auto found = checks_.find(group);
  if (found == checks_.end()) return Verdict::current;
  Check& check = found->second;
  if (check.is_old) return Verdict::old;
  NodeId awaited = -1;
  for (const NodeId host : wanted.hosts()) {
    if (host == core_.self() || core_.metadata->node(host) == nullptr ||
        check.agreed.contains(host))
      continue;
    awaited = host;
    if (check.asking.insert(host).second) ask(group, wanted.generation, host);
  }
  if (awaited < 0) {
    checks_.erase(found);
    return Verdict::current;
  }
  if (Clock::now() - check.began > core_.node_timeout() && !std::exchange(check.warned, true)) {
    const TopicPartition name = core_.metadata->name_of(group);
    core_.broker.log(LogLevel::warn, "replica_waiting",
                     {{"topic", name.topic},
                      {"partition", std::int64_t{name.partition}},
                      {"node", std::int64_t{awaited}},
                      {"remedy",
                       "that node may have later records from an unfinished move; start it, or "
                       "give it up with 'varve node remove --force'"}});
  }
  return Verdict::waiting;
}

void VoterCheck::ask(const GroupId& group, std::uint32_t generation, NodeId host) {
  const auto retry = [this, group, host] {
    if (const auto found = checks_.find(group); found != checks_.end())
      found->second.asking.erase(host);
    wake_(group);
  };
  core_.send(core_.metadata->node(host)->address, message::Probe{group, generation},
             core_.options.request_timeout,
             [this, group, host, retry](const Response<ProbeResult>& reply) {
               const auto found = checks_.find(group);
               if (found == checks_.end()) return;
               if (reply.status.ok()) note_reply(group, found->second, host, reply.value);
               core_.post_after(core_.tick(), retry);
               wake_(group);
             });
}

void VoterCheck::note_reply(const GroupId& group, Check& check, NodeId host,
                            const ProbeResult& reply) {
  // A standby can have entries that its leader had not stored, and so had not acknowledged.
  const bool knows_other_voters = reply.voters != std::vector{core_.address()};
  if (knows_other_voters && reply.has_leader) {
    // That leader may be this replica before its restart. The next probe then has the last entry.
    const Gossip::Hint* const leader = gossip_.leader(group);
    check.is_old |= leader != nullptr && leader->node != core_.self() &&
                    leader->report.epoch > check.last.epoch.value;
  } else if (knows_other_voters && std::tie(reply.last_epoch, reply.last_index) >
                                       std::tie(check.last.epoch.value, check.last.index)) {
    check.is_old = true;
  } else {
    check.agreed.insert(host);
  }
}

std::optional<ProbeResult> VoterCheck::describe(const GroupId& group) const {
  const auto found = checks_.find(group);
  if (found == checks_.end() || found->second.is_old) return std::nullopt;
  ProbeResult result{.is_member = true};
  result.voters = {core_.address()};
  result.last_epoch = found->second.last.epoch.value;
  result.last_index = found->second.last.index;
  return result;
}

}  // namespace varve::inline v0::cluster
