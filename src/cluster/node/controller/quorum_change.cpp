#include "cluster/node/controller/quorum_change.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::cluster {
namespace {

bool names_quorum(const stream::ConfigChange& change) {
  return std::ranges::any_of(stream::quorum_settings,
                             [&](const char* name) { return change.name == name; });
}

// The copies that every commit has, whatever the leader's settings are.
std::size_t copies_of_commit(const Assignment& assignment) {
  if (!assignment.has_several_voters()) return 1;
  return std::min<std::size_t>(assignment.voters, assignment.replicas.size()) / 2 + 1;
}

}  // namespace

QuorumChange::QuorumChange(NodeCore& core, const Gossip& gossip, command::AlterConfig request,
                           Done<Status> done)
    : core_(core),
      gossip_(gossip),
      request_(std::move(request)),
      done_(std::move(done)),
      before_(least_quorum()) {}

std::uint32_t QuorumChange::least_quorum() const {
  const TopicRecord* const topic = core_.metadata->topic(request_.topic);
  return topic != nullptr ? stream::least_write_quorum(topic->config, core_.broker.options) : 1;
}

// The same value again may be the retry of a change that was not confirmed.
void QuorumChange::confirm() {
  const bool sets_quorum =
      least_quorum() > before_ || std::ranges::any_of(request_.changes, names_quorum);
  if (request_.validate_only || !sets_quorum) return done_({});
  // The reply must arrive before a client gives up, which the command does after 10 s.
  deadline_ = Clock::now() + core_.options.request_timeout / 3;
  confirmed_ = {core_.self()};
  ask_next();
}

const NodeRecord* QuorumChange::find_unconfirmed() const {
  const TopicRecord* const topic = core_.metadata->topic(request_.topic);
  if (topic == nullptr) return nullptr;
  const std::uint32_t least = least_quorum();
  for (GroupId group{topic->id, 0}; group.partition < topic->partitions; ++group.partition) {
    const Assignment& assignment = *core_.metadata->assignment(group);
    if (least <= copies_of_commit(assignment)) continue;
    // Lowering the quorum is how writes go on while nodes are down. And only a sole voter commits
    // with one copy, which a node that is down is not while another one leads.
    const bool ignores_down = least < before_ || (least == 2 && gossip_.leader(group) != nullptr);
    for (const NodeId id : assignment.hosts()) {
      if (confirmed_.contains(id) || (ignores_down && gossip_.is_down(id))) continue;
      if (const NodeRecord* const node = core_.metadata->node(id)) return node;
    }
  }
  return nullptr;
}

// A node replies to a command once its own metadata is as new as the controller's.
void QuorumChange::ask_next() {
  const NodeRecord* const node = find_unconfirmed();
  if (node == nullptr) return done_({});
  if (Clock::now() >= deadline_) {
    return done_({stream::Errc::request_timed_out,
                  fmt::format("the settings are stored, but node {} has not confirmed the write "
                              "quorum of {}, and could lead with the old one; start or remove that "
                              "node, and repeat the change",
                              node->id, least_quorum())});
  }
  core_.send(node->address, message::Submit{command::Sync{}}, core_.node_timeout(),
             [self = shared_from_this(), id = node->id](const Response<Outcome>& response) {
               if (!response.status.ok())
                 return self->core_.post_after(self->core_.tick(), [self] { self->ask_next(); });
               self->confirmed_.insert(id);
               self->ask_next();
             });
}

}  // namespace varve::inline v0::cluster
