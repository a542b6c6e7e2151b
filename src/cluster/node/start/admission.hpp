// Admission: takes a node from its start to being ready. It founds a cluster or joins one, registers
// with the controller, and waits for the metadata.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "cluster/node/base/metadata_replica.hpp"
#include "cluster/node/base/node_core.hpp"

namespace varve::inline v0::cluster {

// It works in rounds. Each greets all known addresses and then takes at most one step.
class Admission {
 public:
  struct Ports {
    std::function<std::string()> controller{};  // its address, if the local replica knows it
    // Stores the identity and opens the metadata, then calls start() again.
    std::function<void(Identity)> become_member{};
    // Replaces the metadata by that of a later generation, then calls start() again.
    std::function<void(std::uint32_t generation)> follow_recovery{};
    // Whether the local metadata is damaged. It is then replaced once a controller has replied.
    std::function<bool()> is_damaged{};
    // A node must know the cluster's time before it stamps anything.
    std::function<void(stream::Task done)> await_time{};
    std::function<void()> on_ready{};
    std::function<void(const std::string& reason)> on_waiting{};
    std::function<void(const Error&)> on_refused{};
  };

  Admission(NodeCore& core, MetadataReplica& replica, Ports ports)
      : core_(core), replica_(replica), ports_(std::move(ports)) {}

  void start();
  void stop() { ++round_; }

  // A member at `address` takes this node for one of its own, so it must not found a cluster.
  void note_claim(const std::string& address);

 private:
  struct Contact {
    std::string address{};
    std::string host{};  // to expect in the certificate
    bool configured = false;
    Response<Greeting> reply{};

    bool is_member() const { return reply.status.ok() && reply.value.cluster != Uuid(); }
  };
  using Contacts = std::vector<Contact>;

  // A callback that does nothing if the round has been abandoned.
  template <class T>
  Done<T> in_round(std::function<void(T)> use) {
    return [this, round = round_, use = std::move(use)](T value) {
      if (round == round_) use(std::move(value));
    };
  }

  void greet(Contacts contacts);
  void evaluate(Contacts contacts);
  std::optional<Error> find_refusal(const Contacts& contacts) const;
  const Contact* find_moved(const Contacts& contacts) const;
  void adopt_relocation(const Contact& moved);
  void as_member(const Contacts& contacts);
  void as_newcomer(const Contacts& contacts);
  void found(const Contacts& contacts);
  void enroll(const Contacts& contacts, const Uuid& cluster, std::uint32_t generation);
  void compare_keys(const Contacts& contacts, const Uuid& cluster, std::uint32_t generation);
  std::string key_conflict(const std::string& address, const KeyComparison& reply) const;
  bool accept_keys(const Contacts& peers, const std::vector<Response<KeyComparison>>& replies,
                   std::size_t nodes);
  void register_node(const Contacts& contacts, const Uuid& cluster, std::uint32_t generation);
  void wait(const std::string& reason);
  Identity make_identity(const Uuid& cluster, NodeId node) const;

  NodeCore& core_;
  MetadataReplica& replica_;
  const Ports ports_;
  const Clock::time_point started_ = Clock::now();
  std::uint64_t round_ = 0;
  std::size_t attempts_ = 0;
  std::set<std::string> claims_;
};

// This node's reply to message::Hello.
Greeting make_greeting(const NodeCore& core, const std::string& caller, std::string controller);

}  // namespace varve::inline v0::cluster
