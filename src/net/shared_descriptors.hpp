// SharedDescriptors: a limit on the connections of several listeners together.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string_view>

namespace varve::inline v0::net {

// The limit that leaves no room for a connection.
struct Refusal {
  const char* why = nullptr;  // static
  bool is_of_host = false;
};

// A listener that answers health probes keeps this many connections beyond its limits for them.
// The newest displaces the oldest.
inline constexpr std::size_t surplus_connections_max = 8;

struct SharedDescriptors {
  // Each listener may always have these, so a leak at one does not fail health probes at another.
  static constexpr std::size_t connections_min = 8;
  static constexpr const char* refusal =
      "the remaining file descriptors are kept for storage; raise the limit with 'ulimit -n'";

  // `service` is a stream::Service that outlives the listener.
  static SharedDescriptors of(auto& service) {
    return {[&node = service.direct()] { return node.count_connection(); },
            [&node = service.direct()] { return node.has_excess_connections(); },
            [&node = service.direct()](std::string_view why, bool is_of_host) {
              node.note_refused_connection(why, is_of_host);
            }};
  }

  // Both are empty if there is no such limit. A connection counts while the result of take() lives.
  std::function<std::shared_ptr<void>()> take{};
  std::function<bool()> is_overdrawn{};
  // Is told why a client was turned away, at this limit or another one. May be empty.
  std::function<void(std::string_view why, bool is_of_host)> note_refusal{};
};

}  // namespace varve::inline v0::net
