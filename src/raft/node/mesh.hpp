// Mesh: the connections of a node. It dials whom it has something to say to, and hears whoever
// dials it: between any two nodes there is one connection each way. One thread.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "net/listener.hpp"
#include "raft/node/peer_connection.hpp"
#include "raft/node/peer_dialer.hpp"
#include "raft/node/peer_sender.hpp"
#include "raft/node/peer_troubles.hpp"
#include "raft/protocol/envelope.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

class Mesh {
 public:
  // A message from the node of that address; empty: from who only asks, and is answered by `reply`.
  using Heard = std::function<void(const std::string& address, const Envelope& envelope,
                                   Bytes payload, const std::shared_ptr<PeerConnection>& reply)>;

  // A working connection to that node has ended, most likely because its process did.
  using Gone = std::function<void(const std::string& address)>;

  Mesh(asio::io_context& io, const NodeOptions& options, Heard heard, Gone gone = {});
  Mesh(const Mesh&) = delete;
  Mesh& operator=(const Mesh&) = delete;

  // Takes the port. Errors: the system's.
  Result<void> listen();
  const std::string& address() const noexcept { return address_; }

  // From now on, only nodes with this Relocation::site() are heard. Until then all are.
  void set_site(std::uint64_t site);
  Hello greeting() const {
    return {protocol_version, options_.cluster, address_, site_.value_or(0)};
  }

  // Sends a message, or starts connecting and answers false. `host`: the name to expect in the
  // certificate where it is not that of the address.
  bool send(const std::string& address, const Envelope& envelope, std::vector<std::byte> payload,
            const std::string& host = {});

  // Whether the link to that node has room for such entries.
  bool admits(const std::string& address, Traffic traffic);
  // Whether the link, in either direction, has lately made messages wait behind others.
  bool is_saturated(const std::string& address) const;

  // So that what is sent later need not wait for a connection.
  void connect_to(const std::string& address, const std::string& host = {});

  // All that HOST:PORT stands for, as far as that is known yet: ask again.
  std::vector<std::string> addresses_of(const std::string& address);

  PeerDialer& dialer() noexcept { return dialer_; }
  PeerTroubles& troubles() noexcept { return troubles_; }

  void tick(std::chrono::steady_clock::time_point now = std::chrono::steady_clock::now());
  void close();

 private:
  struct Peer {
    std::shared_ptr<PeerConnection> connection{};  // null: there is none
    std::shared_ptr<PeerSender> sender{};          // of `connection`
    std::uint64_t saturated_until_ms = 0;
    PeerDialer::Attempt dialing{};
    std::chrono::steady_clock::time_point wanted{};  // last
    std::chrono::steady_clock::time_point next_try{};
    std::chrono::steady_clock::time_point connected{};
    std::chrono::steady_clock::time_point checked{};  // its name and its troubles
    bool speaks = false;    // it has said something since a connection to it was lost
    std::string trouble{};  // that was told last
  };

  void disconnect();
  bool is_elsewhere(const Hello& hello) const noexcept;
  void greet(const std::shared_ptr<net::Stream>& stream);
  Refusal refuse(const Hello& hello, const PeerConnection& connection) const;
  void tell_refused(const std::string& peer, const std::string& why, bool identified = false);
  void check(const std::string& address, Peer& peer);
  void greet_peer(const std::string& address, const std::shared_ptr<PeerConnection>& connection);
  void send_receipts(const std::string& address, PeerConnection& connection);
  void note_saturation(const std::string& address, const ReadReceipt& receipt);
  void note_greeting(const std::string& address, const std::string& remote);
  void note_speaking(const std::string& address);
  void lost(const std::string& address, const std::string& why,
            detail::Cause cause = detail::Cause::unspecified);

  asio::io_context& io_;
  const NodeOptions options_;
  const Heard heard_;
  const Gone gone_;
  PeerDialer dialer_;
  PeerTroubles troubles_;
  net::Listener listener_;
  std::string address_;
  std::optional<std::uint64_t> site_;
  std::map<std::string, Peer> peers_;
  std::deque<std::pair<std::string, std::chrono::steady_clock::time_point>> refused_;  // and why
  // Of the message that is being sent. Their memory is reused.
  Envelope envelope_;
  std::vector<std::byte> envelope_bytes_;
  bool closed_ = false;
};

}  // namespace varve::inline v0::raft
