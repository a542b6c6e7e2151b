// PeerTroubles: the last reasons why connections from and to peers failed.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "raft/node/node_control.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::raft {

// One thread.
class PeerTroubles {
 public:
  using Clock = std::chrono::steady_clock;

  // Whether an outgoing connection ended because of a refusal or a certificate.
  static bool is_refusal(detail::Cause cause) noexcept {
    return cause == detail::Cause::rejected || cause == detail::Cause::other_site;
  }

  void note(const std::string& peer, PeerTrouble::Kind kind, const std::string& why) {
    constexpr std::size_t entries_max = 512;
    if (entries_.size() < entries_max || entries_.contains({peer, kind}))
      entries_[{peer, kind}] = {why, Clock::now()};
  }
  void note_outgoing(const std::string& peer, const std::string& why, detail::Cause cause) {
    note(peer, is_refusal(cause) ? PeerTrouble::Kind::refused_us : PeerTrouble::Kind::unreachable,
         why);
  }

  void clear(const std::string& peer, PeerTrouble::Kind kind) {
    if (!entries_.empty()) entries_.erase({peer, kind});
  }
  void clear_before(Clock::time_point time) {
    std::erase_if(entries_, [&](const auto& entry) { return entry.second.second < time; });
  }

  std::vector<PeerTrouble> list() const {
    std::vector<PeerTrouble> all;
    all.reserve(entries_.size());
    for (const auto& [key, value] : entries_) all.push_back({key.first, key.second, value.first});
    return all;
  }

 private:
  std::map<std::pair<std::string, PeerTrouble::Kind>, std::pair<std::string, Clock::time_point>>
      entries_;
};

}  // namespace varve::inline v0::raft
