// The member lists in a replica's log, and when each member was last heard from.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "raft/consensus/node_links.hpp"
#include "raft/consensus/replica_host.hpp"

namespace varve::inline v0::raft {

struct Configuration {
  std::uint64_t index = 0;  // of the entry that holds the list
  Members members{};
};

// The last committed member list and those after it.
class Membership {
 public:
  void clear() noexcept { configurations_.clear(); }
  void append(Configuration configuration) { configurations_.push_back(std::move(configuration)); }

  // Drops the lists that a list at or below `index` replaces.
  void commit(std::uint64_t index) noexcept {
    while (configurations_.size() > 1 && configurations_[1].index <= index)
      configurations_.pop_front();
  }

  // Drops the lists from `index` on, except the oldest. Returns whether the latest was among them.
  bool truncate(std::uint64_t index) noexcept {
    if (configurations_.empty() || configurations_.back().index < index) return false;
    while (configurations_.size() > 1 && configurations_.back().index >= index)
      configurations_.pop_back();
    return true;
  }

  bool empty() const noexcept { return configurations_.empty(); }
  // Both require !empty().
  const Configuration& oldest() const noexcept { return configurations_.front(); }
  const Configuration& latest() const noexcept { return configurations_.back(); }

  // Returns the list in effect after entry `index`; null if it is not known.
  const Configuration* as_of(std::uint64_t index) const noexcept {
    const auto found = std::find_if(configurations_.rbegin(), configurations_.rend(),
                                    [&](const Configuration& one) { return one.index <= index; });
    return found != configurations_.rend() ? &*found : nullptr;
  }

  // Returns the oldest list if it is at or below `committed`, and otherwise no members.
  Members committed_members(std::uint64_t committed) const {
    const bool known = !configurations_.empty() && configurations_.front().index <= committed;
    return known ? configurations_.front().members : Members{};
  }

 private:
  std::deque<Configuration> configurations_;
};

class Contacts {
 public:
  Contacts(ReplicaHost& host, unsigned election_ms) noexcept
      : host_(host), election_ms_(election_ms) {}

  void note(std::uint64_t id) { contacts_[id].heard_ms = host_.now_ms(); }
  void note_leader() { leader_.heard_ms = host_.now_ms(); }

  // Until leave_links(), the pulses of that member's node count as its messages.
  void follow_link(const Member& member, bool leads) {
    contacts_[member.id].link = member.address;
    if (leads) leader_.link = member.address;
  }
  void leave_links() noexcept {
    for (auto& [id, contact] : contacts_) leave_link(contact);
    leave_link(leader_);
  }

  // Returns the time since that member's last message; nullopt if it has sent none.
  std::optional<std::uint64_t> silence_ms(std::uint64_t id) const {
    const auto heard = contacts_.find(id);
    if (heard == contacts_.end()) return std::nullopt;
    return silence_of(heard->second);
  }
  // Whether that member has sent a message within so many election timeouts.
  bool hears(std::uint64_t id, unsigned elections = 1) const {
    const auto silence = silence_ms(id);
    return silence && *silence < std::uint64_t{elections} * election_ms_;
  }
  bool responds(std::uint64_t id) const { return hears(id, 2); }
  std::uint64_t leader_silence_ms() const { return silence_of(leader_); }

 private:
  struct Contact {
    std::uint64_t heard_ms = 0;
    std::string link{};  // empty: only messages count
  };

  std::uint64_t silence_of(const Contact& contact) const noexcept {
    const std::uint64_t own_ms = host_.now_ms() - contact.heard_ms;
    if (contact.link.empty()) return own_ms;
    return std::min(own_ms, host_.links()->silence_ms(contact.link));
  }
  void leave_link(Contact& contact) noexcept {
    if (contact.link.empty()) return;
    const std::uint64_t silence = silence_of(contact);
    contact = {host_.now_ms() - silence};
  }

  ReplicaHost& host_;
  unsigned election_ms_;
  std::map<std::uint64_t, Contact> contacts_;
  Contact leader_;
};

}  // namespace varve::inline v0::raft
