// Store: an object store whose requests take time, fail, and outlive their senders.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster_sim/timeline.hpp"
#include "varve/tier/object_store.hpp"

namespace varve::cluster_sim {

class Store final : public tier::ObjectStore {
 public:
  struct Object {
    std::string bytes{};
    Time stored_at{};
  };

  std::string describe() const override { return "simulated://store"; }
  Result<void> put(std::string_view key, const tier::Body& body,
                   const std::stop_token& stop) override;
  Result<std::uint64_t> get(std::string_view key, const tier::Sink& sink,
                            const std::stop_token& stop) override;
  Result<std::vector<tier::ObjectInfo>> list(std::string_view prefix,
                                             const std::stop_token& stop) override;
  Result<void> remove(std::string_view key, const std::stop_token& stop) override;

  void erase(const std::string& key);
  // Ends the faults that affect all hosts, and delivers a held request.
  bool is_unclaimed = false;  // from a restore until the operator's claim

  void heal();
  bool has_fault_for(int host) const {
    return is_down || hangs || is_shaky || is_unclaimed || held_ || cut_since.contains(host);
  }

  std::map<std::string, Object, std::less<>> objects;
  std::set<std::string> erased;
  std::map<int, Time> cut_since;  // by host
  bool is_down = false;
  bool hangs = false;
  bool is_shaky = false;  // some requests fail, before or after their effect

  // The next put whose key has this text waits for heal(). `on_hold` gets its sender's host.
  std::string held_text;
  std::function<void(int)> on_hold;

 private:
  void check_claim(std::string_view key) const;
  Result<void> request(std::function<void()> effect, const std::stop_token& stop);

  std::function<void()> held_;
};

}  // namespace varve::cluster_sim
