// Listener: accepts connections within limits and completes their TLS handshakes.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/shared_descriptors.hpp"
#include "net/stream.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::net {

// When a limit is reached, the oldest of the least trusted connections that count towards it is
// closed. If all of them are fully trusted, the new connection is refused. 0 means no limit.
struct ListenerOptions {
  std::size_t connections_max = 10'000;
  std::size_t connections_per_host_max = 0;
  std::size_t untrusted_max = 1'024;  // connections before Stream::trust()
  // TLS handshakes run on the socket thread, and anybody can request one. After a burst, they start
  // at this interval, newest connection first.
  std::size_t handshake_burst = 64;
  std::chrono::microseconds handshake_interval{1'000};
  StreamOptions stream{};
  SharedDescriptors descriptors{};
  // Accepts a connection that it would refuse as a surplus one; see Listener::refusal_of().
  bool answers_probes = false;
};

// Resolves the HOST:PORT to listen on; the port may be 0. `what` names the setting in errors.
// Pass `endpoint.address().is_loopback()` to auth::ListenerSecurity::check before listening.
Result<asio::ip::tcp::endpoint> resolve_listen_address(std::string_view what,
                                                       const std::string& address);

// Call every member on the one thread that runs `io`, or while no thread does. To shut down, call
// close() and let `io` run out of work, or stop it; only then destroy the Listener.
class Listener {
 public:
  // Gets each connection after its handshake. It must call Stream::trust() within the login timeout.
  using Accepted = std::function<void(const std::shared_ptr<Stream>& stream)>;
  // Reports a failed handshake or a connection closed because of a limit.
  using Refused = std::function<void(const std::string& peer, const std::string& why)>;
  // Returns the TLS context for the next connection, or null for plain text.
  using TlsSource = std::function<std::shared_ptr<ssl_ctx_st>()>;

  Listener(asio::io_context& io, ListenerOptions options, Accepted accepted, Refused refused);
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  // Binds and starts accepting. Returns the system's errors.
  Result<void> listen(const asio::ip::tcp::endpoint& endpoint, TlsSource tls);
  // The bound address, with the port that the system chose for port 0.
  const asio::ip::tcp::endpoint& endpoint() const noexcept { return endpoint_; }

  // Set for a surplus connection. Answer one probe on it, or call report() and refuse its request.
  std::optional<Refusal> refusal_of(const Stream& stream) const;
  void report(const Stream& refused, Refusal refusal) const;

  // Restarts operations that Asio dropped when memory ran out. Call it periodically, or after
  // io_context::run() has thrown.
  void resume();

  // Releases the port and closes every accepted connection, with an empty reason.
  void close();

 private:
  using Clock = std::chrono::steady_clock;
  struct Entry {
    std::weak_ptr<Stream> stream{};
    asio::ip::address host{};
    bool started = false;              // its handshake
    std::optional<Refusal> surplus{};  // then it counts towards no limit
  };

  void accept();
  void accept_later(const std::shared_ptr<int>& accepting);
  // These return nothing if the newcomer has room.
  std::optional<Refusal> exceeded_limit(const Stream& newcomer);
  std::optional<Refusal> make_room(std::size_t limit,
                                   const std::function<bool(const Entry&)>& counts,
                                   Refusal refusal);
  void make_surplus_room();
  void start_handshakes();
  void start_handshake(const std::shared_ptr<Stream>& stream);

  const ListenerOptions options_;
  const Accepted accepted_;
  const Refused refused_;
  TlsSource tls_;
  asio::ip::tcp::acceptor acceptor_;
  asio::ip::tcp::endpoint endpoint_;
  asio::steady_timer accept_timer_;
  asio::steady_timer handshake_timer_;
  std::weak_ptr<int> accepting_;                  // expired: no accept is pending
  std::vector<Entry> connections_;                // oldest first
  std::vector<std::shared_ptr<Stream>> waiting_;  // for their handshake to start
  Clock::time_point handshakes_paid_until_{};
  bool closed_ = false;
};

}  // namespace varve::inline v0::net
