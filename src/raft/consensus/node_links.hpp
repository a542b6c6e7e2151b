// NodeLinks: watches other nodes on behalf of all sleeping replicas of this one.
//
// A replica that is attached to a link is woken if the replica of the same log at the other end
// detaches, if that node restarts, or if pulses stop in either direction. That holds however
// messages are lost, delayed or repeated. Like Replica, this has no thread, clock or socket.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/protocol/pulse.hpp"

namespace varve::inline v0::raft {

// One thread.
class NodeLinks {
 public:
  class Sleeper {
   public:
    virtual void wake() noexcept = 0;  // must detach from all links

   protected:
    ~Sleeper() = default;
  };
  struct Ports {
    std::function<std::uint64_t()> now_ms{};  // monotonic
    std::function<void(const std::string& address, std::vector<std::byte> pulse)> send{};
  };

  // A link breaks after `timeout_ms` of silence. `random` must differ at each start of the node.
  NodeLinks(Ports ports, std::uint64_t timeout_ms, std::uint64_t random)
      : ports_(std::move(ports)), timeout_ms_(timeout_ms), last_session_(random >> 1) {}

  void tick();  // once per heartbeat
  void receive(const std::string& address, Bytes message);
  // Breaks the link without waiting for the timeout.
  void disconnect(const std::string& address) noexcept;

  // Returns the stamp for a message to that node. If the link is not up, returns nullopt and starts
  // to send pulses. A release without pulses ignores them, so its link never comes up.
  std::optional<LinkStamp> stamp(const std::string& address);
  // Whether the link has been up since that node made the stamp, and no later pulse has arrived.
  // If the sender has detached meanwhile, the notice is then still to come.
  bool is_current(const std::string& address, const LinkStamp& stamp) const noexcept;

  // Requires that the link is up. `sleeper` must detach before it is destroyed.
  void attach(const std::string& address, const std::string& log, Sleeper& sleeper);
  void detach(const std::string& address, const std::string& log) noexcept;
  // The time since that node last acknowledged a pulse. Requires an attached sleeper.
  std::uint64_t silence_ms(const std::string& address) const noexcept;

 private:
  // Both maps have this type, so that detaching allocates nothing.
  struct Entry {
    Sleeper* sleeper = nullptr;
    std::uint64_t sequence = 0;  // of the first pulse after it detached
  };
  struct Link {
    LinkStamp own{};
    std::uint64_t received = 0;
    std::uint64_t acknowledged = 0;
    bool up = false;
    std::uint64_t heard_ms = 0;
    std::uint64_t needed_until_ms = 0;  // by this node
    std::uint64_t asked_until_ms = 0;   // by the other
    std::map<std::string, Entry> attached{};
    std::map<std::string, Entry> woken{};
  };

  Link& link_to(const std::string& address);
  std::uint64_t linger_until_ms() const;
  void reset(Link& link) noexcept;

  const Ports ports_;
  const std::uint64_t timeout_ms_;
  std::uint64_t last_session_;
  std::map<std::string, Link> links_;
};

}  // namespace varve::inline v0::raft
