#include "cluster/node/start/admission.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cluster/node/start/release_check.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/key_sample.hpp"

namespace varve::inline v0::cluster {
namespace {

std::string host_of(const std::string& address) {
  std::string host = address.substr(0, address.rfind(':'));
  return host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

std::set<std::string> as_set(const std::vector<std::string>& all) {
  return {all.begin(), all.end()};
}

const NodeRecord* founder_at(const std::vector<NodeRecord>& founders, const std::string& address) {
  const auto found = std::find_if(founders.begin(), founders.end(),
                                  [&](const NodeRecord& one) { return one.address == address; });
  return found == founders.end() ? nullptr : &*found;
}

}  // namespace

Greeting make_greeting(const NodeCore& core, const std::string& caller, std::string controller) {
  const Identity& identity = core.identity;
  const bool knows = core.metadata->cluster() ? core.metadata->node_at(caller) != nullptr
                                              : founder_at(identity.founders, caller) != nullptr;
  return {core.address(),       core.boot,
          core.options.rack,    core.options.peers,
          identity.directory,   identity.cluster,
          identity.generation,  identity.founders,
          core.ready,           knows,
          std::move(controller)};
}

void Admission::note_claim(const std::string& address) {
  constexpr std::size_t claims_max = 16;
  if (claims_.size() < claims_max) claims_.insert(address);
}

void Admission::wait(const std::string& reason) {
  ports_.on_waiting(reason);
  core_.post_after(core_.tick() / 2, [this, round = round_] {
    if (round == round_) start();
  });
}

void Admission::start() {
  ++round_;
  const std::vector<std::string>& names = core_.options.join;
  using Resolved = std::vector<std::string>;
  const auto use = [this, &names](const std::vector<Resolved>& resolved) {
    Contacts contacts;
    for (std::size_t i = 0; i < names.size(); ++i)
      for (const std::string& address : resolved[i])
        contacts.push_back({address, host_of(names[i]), true});
    greet(std::move(contacts));
  };
  const stream::Gather<Resolved> all(names.size(), in_round<std::vector<Resolved>>(use));
  std::size_t index = 0;
  for (const std::string& name : names) {
    // If the name is unknown, the call to it says so.
    const auto tell = [slot = all.slot(index++), name](Result<Resolved> found) {
      slot(std::move(found).value_or(Resolved{name}));
    };
    core_.transport.run<Resolved>(
        [&](const raft::NodeControl& control, const auto& done) { control.resolve(name, done); },
        core_.on_strand<Result<Resolved>>(tell));
  }
}

void Admission::greet(Contacts contacts) {
  const auto add = [&](const std::string& address, bool configured) {
    if (std::none_of(contacts.begin(), contacts.end(),
                     [&](const Contact& one) { return one.address == address; }))
      contacts.push_back({address, {}, configured});
  };
  for (const std::string& peer : core_.options.peers) add(peer, true);
  for (const auto& [id, node] : core_.metadata->nodes()) add(node.address, false);
  for (const NodeRecord& node : core_.identity.founders)
    if (!core_.metadata->cluster()) add(node.address, false);
  for (const std::string& address : claims_) add(address, false);
  std::erase_if(contacts, [this](const Contact& one) { return one.address == core_.address(); });

  using Replies = std::vector<Response<Greeting>>;
  const stream::Gather<Response<Greeting>> all(
      contacts.size(), in_round<Replies>([this, contacts](Replies replies) mutable {
        for (std::size_t i = 0; i < contacts.size(); ++i) contacts[i].reply = std::move(replies[i]);
        evaluate(std::move(contacts));
      }));
  for (std::size_t i = 0; i < contacts.size(); ++i)
    core_.send(contacts[i].address, message::Hello{}, Millis(1000), all.slot(i), contacts[i].host);
}

void Admission::evaluate(Contacts contacts) {
  for (const Contact& one : contacts) {
    if (core_.identity.is_member() || !one.configured || core_.options.peers.empty() ||
        !one.reply.status.ok() || one.reply.value.address == one.address)
      continue;
    return ports_.on_refused(
        {stream::Errc::duplicate_broker_registration,
         fmt::format("the peer {} is the node with the address {}; list each node once, by its "
                     "own address",
                     one.address, one.reply.value.address)});
  }
  std::erase_if(contacts,
                [this](const Contact& one) { return one.reply.value.boot == core_.boot; });
  if (const Contact* moved = find_moved(contacts)) return adopt_relocation(*moved);
  if (const auto refusal = find_refusal(contacts)) return ports_.on_refused(*refusal);
  core_.identity.is_member() ? as_member(contacts) : as_newcomer(contacts);
}

// A moved cluster refuses a new directory as it refuses its original. If both want this node, its
// configuration decides, so the claims of the other are ignored.
const Admission::Contact* Admission::find_moved(const Contacts& contacts) const {
  if (core_.identity.is_member() || !core_.identity.relocation.empty()) return nullptr;
  const bool follows_claims = std::ranges::none_of(contacts, [](const Contact& one) {
    return one.configured && (one.is_member() || !one.reply.status.ok());
  });
  for (const Contact& one : contacts) {
    if ((one.configured || follows_claims) && one.reply.transport == raft::other_site_code())
      return &one;
  }
  return nullptr;
}

// It asks as a program that is no node, which needs no site.
void Admission::adopt_relocation(const Contact& moved) {
  using Reply = Response<raft::Relocation>;
  const auto reply = std::make_shared<Reply>();
  const auto ask = [&options = core_.options, moved, reply] {
    *reply = decode_response<raft::Relocation>(
        raft::call_node(moved.address, encode_request({{}, message::AskRelocation{}}),
                        {options.name, options.tls, options.insecure, Millis(1000)}, moved.host));
    return reply->status.result();
  };
  const auto adopt = [this, reply](const Result<void>& asked) {
    if (!asked) return wait("asking for the cluster's new addresses: " + asked.error().message());
    core_.identity.relocation = reply->value;
    core_.transport.relocate(reply->value);
    wait("joining a cluster that has moved");
  };
  core_.on_disk(ask, in_round<Result<void>>(adopt));
}

// One node that refuses may be the one at fault. If all do, this one is.
std::optional<Error> Admission::find_refusal(const Contacts& contacts) const {
  const Identity& identity = core_.identity;
  std::optional<Error> refusal;
  std::size_t refusing = 0;
  for (const Contact& one : contacts) {
    const Greeting& greeting = one.reply.value;
    if (one.reply.transport == std::errc::permission_denied ||
        one.reply.transport == raft::other_site_code()) {
      refusal = detail::make_error(std::make_error_code(std::errc::permission_denied),
                                   one.reply.status.message, {.cause = detail::Cause::rejected});
    } else if (identity.is_member() && one.is_member() && greeting.cluster != identity.cluster) {
      refusal.emplace(
          stream::Errc::inconsistent_cluster_id,
          fmt::format("{} belongs to the cluster {}, but {} to the cluster {}; check "
                      "the addresses, or start with an empty directory",
                      core_.broker.volume->describe(), stream::to_text(identity.cluster),
                      one.address, stream::to_text(greeting.cluster)));
      if (one.configured && core_.metadata->cluster() &&
          core_.metadata->node_at(greeting.address) == nullptr)
        return refusal;
    } else {
      continue;
    }
    ++refusing;
  }
  return refusing == contacts.size() ? refusal : std::nullopt;
}

void Admission::as_member(const Contacts& contacts) {
  const Identity& identity = core_.identity;
  for (const Contact& one : contacts) {
    const Greeting& greeting = one.reply.value;
    if (greeting.cluster != identity.cluster) continue;
    if (greeting.generation > identity.generation)
      return ports_.follow_recovery(greeting.generation);
  }
  enroll(contacts, identity.cluster, identity.generation);
}

Identity Admission::make_identity(const Uuid& cluster, NodeId node) const {
  Identity identity{core_.identity.directory, cluster, core_.options.name, core_.address(), node};
  identity.relocation = core_.identity.relocation;
  return identity;
}

void Admission::as_newcomer(const Contacts& contacts) {
  const bool may_found = !core_.options.peers.empty();
  const Contact* guide = nullptr;
  for (const Contact& one : contacts) {
    if (!one.is_member()) continue;
    const Greeting& greeting = one.reply.value;
    const NodeRecord* const founder = founder_at(greeting.founders, core_.address());
    if (founder != nullptr && founder->directory == core_.identity.directory) {
      Identity identity = make_identity(greeting.cluster, founder->id);
      identity.founders = greeting.founders;
      identity.founding = true;
      return ports_.become_member(std::move(identity));
    }
    if (may_found && greeting.ready && !greeting.knows_caller) {
      return ports_.on_refused(
          {stream::Errc::inconsistent_cluster_id,
           fmt::format("the peer {} belongs to the cluster {}, which has no node at {}; check the "
                       "peers, or use --join (Options::join) to add this node to that cluster",
                       one.address, stream::to_text(greeting.cluster), core_.address())});
    }
    if (guide != nullptr && guide->reply.value.cluster != greeting.cluster)
      return wait(
          fmt::format("{} and {} belong to different clusters", guide->address, one.address));
    if (guide == nullptr || greeting.generation > guide->reply.value.generation) guide = &one;
  }
  if (guide != nullptr) {
    if (may_found && !guide->reply.value.knows_caller)
      return wait(
          fmt::format("the peer {} belongs to a cluster that has not started", guide->address));
    return enroll(contacts, guide->reply.value.cluster, guide->reply.value.generation);
  }
  for (const Contact& one : contacts)
    if (!one.reply.status.ok())
      return wait(fmt::format("cannot reach {}: {}", one.address, one.reply.status.message));
  if (!may_found) return wait("none of the nodes to join is a member of a cluster yet");
  // Several empty peers show that a cluster is new. One alone may have lost its disk.
  if (core_.options.peers.size() == 1) {
    return wait(fmt::format(
        "the directory is empty, and no other node has called. If this node has lost its disk, "
        "start the others; for a new cluster of one node, stop it and run 'varve node init {} {} "
        "--cluster {}{}' (cluster::init_cluster)",
        core_.broker.volume->describe(), core_.address(), core_.options.name,
        core_.broker.options.cipher ? " --key-file FILE" : ""));
  }
  found(contacts);
}

// The peer with the lowest address decides, and the others read the result from its greeting.
void Admission::found(const Contacts& contacts) {
  const std::vector<std::string>& peers = core_.options.peers;
  std::map<std::string, NodeRecord> nodes;
  nodes[core_.address()] = {-1, core_.address(), core_.identity.directory, core_.options.rack};
  for (const Contact& one : contacts) {
    const Greeting& greeting = one.reply.value;
    if (!one.configured) continue;
    if (as_set(greeting.peers) != as_set(peers))
      return wait(fmt::format("{} has another list of peers; give each the same", one.address));
    nodes[one.address] = {-1, one.address, greeting.directory, greeting.rack};
  }
  if (nodes.begin()->first != core_.address())
    return wait(nodes.begin()->first + " has not founded the cluster yet");
  // Time for the reports of an existing cluster to arrive, in case all peers have lost their disks.
  if (Clock::now() - started_ < 4 * core_.tick()) return wait("looking for an existing cluster");

  std::vector<NodeRecord> founders;
  for (const std::string& peer : peers) {
    founders.push_back(nodes[peer]);
    founders.back().id = static_cast<NodeId>(founders.size());
  }
  Identity identity =
      make_identity(core_.broker.random_uuid(), founder_at(founders, core_.address())->id);
  identity.founders = std::move(founders);
  identity.founding = true;
  ports_.become_member(std::move(identity));
}

// Empty if each of the two nodes can read what the other writes.
std::string Admission::key_conflict(const std::string& address, const KeyComparison& reply) const {
  const std::string own =
      detail::key_sample_objection(core_.broker.options.cipher.get(), reply.sample);
  if (!own.empty())
    return fmt::format("this node cannot decrypt what {} writes ({}); give it that node's keys",
                       address, own);
  if (reply.objection.empty()) return {};
  return fmt::format(
      "{} could not decrypt what this node would write ({:.300}); keep the new key at the end of "
      "this node's key file, or below 'none', until every node has restarted with it",
      address, reply.objection);
}

// A node that serves clients is right. Among starting nodes, the majority goes first.
bool Admission::accept_keys(const Contacts& peers,
                            const std::vector<Response<KeyComparison>>& replies,
                            std::size_t nodes) {
  std::string obstacle;
  std::size_t agreeing = 1;
  for (std::size_t i = 0; i < peers.size(); ++i) {
    const Status& status = replies[i].status;
    if (!status.ok()) {
      if (core_.broker.options.cipher)
        obstacle = fmt::format("comparing keys with {}: {}", peers[i].address, status.message);
    } else if (auto conflict = key_conflict(peers[i].address, replies[i].value); conflict.empty()) {
      ++agreeing;
    } else if (peers[i].reply.value.ready) {
      ports_.on_refused({varve::Errc::unsupported_format, std::move(conflict)});
      return false;
    } else {
      obstacle = std::move(conflict);
    }
  }
  if (obstacle.empty() || 2 * agreeing > nodes) return true;
  wait(obstacle);
  return false;
}

// StartGate has checked the level of a node that has metadata of its own.
void Admission::enroll(const Contacts& contacts, const Uuid& cluster, std::uint32_t generation) {
  if (core_.identity.is_member() && !ports_.is_damaged())
    return compare_keys(contacts, cluster, generation);
  std::vector<std::string> members;
  for (const Contact& one : contacts)
    if (one.reply.value.cluster == cluster) members.push_back(one.reply.value.address);
  const auto use = [this, contacts, cluster, generation](const ReleaseCheck& found) {
    found.obstacle.empty() ? compare_keys(contacts, cluster, generation) : wait(found.obstacle);
  };
  check_releases(core_, members, in_round<ReleaseCheck>(use));
}

void Admission::compare_keys(const Contacts& contacts, const Uuid& cluster,
                             std::uint32_t generation) {
  Contacts peers = contacts;
  std::erase_if(peers, [&](const Contact& one) {
    return !one.reply.status.ok() || (one.is_member() && one.reply.value.cluster != cluster);
  });
  using Replies = std::vector<Response<KeyComparison>>;
  const auto use = [this, contacts, peers, cluster, generation](const Replies& replies) {
    if (accept_keys(peers, replies, contacts.size() + 1))
      register_node(contacts, cluster, generation);
  };
  const stream::Gather<Response<KeyComparison>> all(peers.size(), in_round<Replies>(use));
  const message::CompareKeys ask{detail::make_key_sample(core_.broker.options.cipher.get())};
  for (std::size_t i = 0; i < peers.size(); ++i)
    core_.send(peers[i].address, ask, Millis(1000), all.slot(i), peers[i].host);
}

void Admission::register_node(const Contacts& contacts, const Uuid& cluster,
                              std::uint32_t generation) {
  std::set<std::string> named{ports_.controller()};
  for (const Contact& one : contacts)
    if (one.reply.value.cluster == cluster && one.reply.value.generation == generation)
      named.insert(one.reply.value.controller);
  named.erase("");
  if (named.empty()) {
    std::string reason = "there is no controller, which needs a majority of the metadata voters";
    for (const Contact& one : contacts)
      if (!one.reply.status.ok()) reason += "; cannot reach " + one.address;
    return wait(reason);
  }
  const auto caught_up = in_round<Status>([this](const Status& status) {
    if (!status.ok()) return wait("copying the metadata from the controller");
    ports_.await_time([this, round = round_] {
      if (round == round_) ports_.on_ready();
    });
  });
  const auto registered = [this, cluster, generation,
                           caught_up](const Response<Outcome>& response) {
    const stream::Errc code = response.status.code;
    if (code == stream::Errc::broker_id_not_registered ||
        code == stream::Errc::duplicate_broker_registration ||
        code == stream::Errc::invalid_request)
      return ports_.on_refused(response.status.error());
    if (!response.status.ok()) return wait("registering: " + response.status.message);
    if (ports_.is_damaged()) return ports_.follow_recovery(generation);
    if (core_.identity.is_member())
      return replica_.await(response.value.position, core_.node_timeout(), caught_up);
    Identity identity = make_identity(cluster, static_cast<NodeId>(response.value.result));
    identity.generation = generation;
    ports_.become_member(std::move(identity));
  };
  const command::Register command{
      {core_.self(), core_.address(), core_.identity.directory, core_.options.rack}, core_.boot};
  core_.send(*std::next(named.begin(), static_cast<std::ptrdiff_t>(++attempts_ % named.size())),
             message::Execute{core_.broker.options.environment->random(), command},
             2 * core_.node_timeout(), in_round<Response<Outcome>>(registered));
}

}  // namespace varve::inline v0::cluster
