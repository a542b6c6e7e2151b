#include "raft/node/mesh.hpp"

#include <unistd.h>

#include <algorithm>
#include <new>
#include <utility>

#include "net/address.hpp"
#include "net/log_event.hpp"
#include "raft/node/steady_ms.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::chrono::milliseconds dial_again{50};
constexpr std::chrono::seconds check_every{5};

// Nodes come and go, and each may have several addresses: one that nobody has wanted for so long is
// forgotten, with its connection and what trouble there was.
constexpr std::chrono::minutes forgotten_after{1};

net::ListenerOptions listener_options(const NodeOptions& options) {
  net::StreamOptions stream = PeerConnection::stream_options();
  stream.queued_bytes_max = 8 * call_bytes_max;  // replies cannot be sent again
  // Unauthenticated peers must not use up the application's descriptors.
  const auto descriptors = static_cast<std::size_t>(::sysconf(_SC_OPEN_MAX));
  return {.connections_max = options.connections_max,
          .connections_per_host_max = 0,
          .untrusted_max = std::clamp<std::size_t>(descriptors / 32, 16, 256),
          // Handshakes take time from the thread that sends heartbeats.
          .handshake_burst = 16,
          .handshake_interval = std::chrono::milliseconds(5),
          .stream = stream};
}

}  // namespace

Mesh::Mesh(asio::io_context& io, const NodeOptions& options, Heard heard, Gone gone)
    : io_(io),
      options_(options),
      heard_(std::move(heard)),
      gone_(std::move(gone)),
      dialer_(io, options.insecure),
      listener_(
          io, listener_options(options), [this](const auto& stream) { greet(stream); },
          [this](const auto& peer, const auto& why) { tell_refused(peer, why); }) {}

Result<void> Mesh::listen() {
  if (auto loaded = dialer_.load(options_.tls, options_.logger); !loaded) return loaded;
  const auto found = net::resolve_listen_address("NodeOptions::listen", options_.listen);
  if (!found) return found.error();
  const asio::ip::tcp::endpoint& endpoint = *found;
  if (!options_.tls && !options_.insecure && !endpoint.address().is_loopback())
    return Error(
        Errc::invalid_argument,
        "NodeOptions::listen is " + options_.listen +
            ", which other hosts can reach; set NodeOptions::tls or NodeOptions::insecure");
  if (options_.address.empty() && endpoint.address().is_unspecified())
    return Error(Errc::invalid_argument,
                 "NodeOptions::listen is " + options_.listen +
                     ", which peers cannot connect to; set NodeOptions::address to this node's "
                     "reachable address");
  const auto tls = [this] { return dialer_.tls().context(); };
  if (auto listening = listener_.listen(endpoint, tls); !listening) return listening;
  address_ = options_.address.empty() ? net::to_text(listener_.endpoint()) : options_.address;
  return dialer_.tls().start();
}

void Mesh::close() {
  closed_ = true;
  dialer_.close();
  listener_.close();
  disconnect();
}

void Mesh::set_site(std::uint64_t site) {
  if (std::exchange(site_, site).value_or(0) != site) disconnect();
}

bool Mesh::is_elsewhere(const Hello& hello) const noexcept {
  return site_ && hello.site != *site_ && !hello.address.empty();
}

void Mesh::disconnect() {
  for (auto& [address, peer] : peers_)
    if (const auto connection = std::exchange(peer.connection, nullptr)) connection->close("");
}

// ---- who comes ---------------------------------------------------------------------------------

void Mesh::tick(std::chrono::steady_clock::time_point now) {
  listener_.resume();
  for (const std::string& address : dialer_.names().take_answered(now - forgotten_after)) {
    const auto peer = peers_.find(address);
    if (peer == peers_.end()) continue;
    peer->second.connection ? check(address, peer->second) : connect_to(address);
  }
  for (auto& [address, peer] : peers_)
    if (peer.connection && now - peer.checked >= check_every) {
      peer.checked = now;
      check(address, peer);
    }
  troubles_.clear_before(now - forgotten_after);
  std::erase_if(peers_, [&](const auto& one) {
    const Peer& peer = one.second;
    if (!peer.dialing.expired() || now - peer.wanted <= forgotten_after) return false;
    if (peer.connection) peer.connection->close("");
    return true;
  });
}

// A name can move while its old IP address still accepts messages, for example as another pod's.
void Mesh::check(const std::string& address, Peer& peer) {
  if (peer.checked > peer.connected) troubles_.clear(address, PeerTrouble::Kind::refused_us);
  if (!dialer_.has_moved(address, *peer.connection)) return;
  const auto connection = peer.connection;
  peer.speaks = false;  // says nothing about its process
  connection->close("the name now has another IP address");
}

// Its first message must say who it is. Whatever else it says goes unheard if it is refused.
void Mesh::greet(const std::shared_ptr<net::Stream>& stream) {
  const auto connection = std::make_shared<PeerConnection>(stream);
  const std::string remote = stream->remote();
  const auto peer = std::make_shared<std::optional<Hello>>();
  const auto refused = std::make_shared<bool>(false);
  connection->read(
      [this, peer, refused, remote, weak = std::weak_ptr(connection), envelope = Envelope()](
          Bytes envelope_bytes, Bytes payload) mutable {
        if (*refused) return;
        const auto from = weak.lock();
        Decoder decoder(envelope_bytes);
        decoder(envelope);
        if (!decoder.done()) return from->close("received an invalid message");
        if (*peer) {
          if (is_elsewhere(**peer)) return from->close("");  // it came before set_site()
          note_speaking((*peer)->address);
          if (envelope.kind == Kind::receipt) return send_receipts((*peer)->address, *from);
          return heard_((*peer)->address, envelope, payload, from);
        }
        Hello hello;
        Decoder first(payload);
        first(hello);
        const Refusal refusal =
            envelope.kind == Kind::hello && first.done()
                ? refuse(hello, *from)
                : Refusal{"the peer uses another protocol", RefusalKind::general};
        if (refusal.why.empty()) {
          *peer = hello;
          note_greeting(hello.address, remote);
          return from->stream().trust(hello.address.empty() ? net::Trust::limited
                                                            : net::Trust::full);
        }
        tell_refused(hello.address.empty() ? remote : hello.address, refusal.why,
                     !hello.address.empty());
        from->write(encode(Envelope{Kind::refusal, {}, 0, 0}), encode(refusal));
        *refused = true;  // it is closed by who was, once that has read why, or in a moment
      },
      [this, peer, refused, remote](const std::string& why) {
        // Who hangs up without a word has looked whether somebody listens.
        const bool told = *peer || *refused || why.empty() || why == net::Stream::peer_closed;
        if (!told) tell_refused(remote, why);
      });
}

void Mesh::send_receipts(const std::string& address, PeerConnection& connection) {
  connection.write(encode(Envelope{Kind::receipt}), encode(ReadReceipt{}));
  connection.on_progress([this, address, &connection, flow = IncomingFlow()](
                             std::uint64_t bytes, bool is_partial) mutable {
    const auto receipt = flow.note_read(bytes, is_partial, steady_ms());
    if (!receipt) return;
    note_saturation(address, *receipt);
    connection.write(encode(Envelope{Kind::receipt}), encode(*receipt));
  });
}

void Mesh::note_saturation(const std::string& address, const ReadReceipt& receipt) {
  if (const auto peer = peers_.find(address); receipt.is_saturated && peer != peers_.end())
    peer->second.saturated_until_ms = steady_ms() + in_ms(options_.election);
}

// Who was refused tries again at once, from another port, and a load balancer looks every few
// seconds whether there is one: the same refusal is told once while it is remembered. Nor does the
// logger hear of ever more reasons that somebody makes up.
void Mesh::tell_refused(const std::string& peer, const std::string& why, bool identified) {
  constexpr std::size_t remembered_max = 32;
  constexpr std::chrono::minutes remembered_for{1};
  const std::string host = net::split_address(peer).host;
  troubles_.note(identified ? peer : host, PeerTrouble::Kind::refused_by_us, why);
  const std::string what = host + ": " + why;
  if (std::any_of(refused_.begin(), refused_.end(),
                  [&](const auto& one) { return one.first == what; }))
    return;
  const auto now = std::chrono::steady_clock::now();
  if (refused_.size() == remembered_max) {
    if (now - refused_.front().second < remembered_for) return;
    refused_.pop_front();
  }
  refused_.emplace_back(what, now);
  net::log_event(options_.logger.get(), LogLevel::warn, "replication_peer_refused",
                 {{"node", std::string_view(address_)},
                  {"peer", std::string_view(peer)},
                  {"error", std::string_view(why)}});
}

// Why this is nobody to talk to; empty: it is.
Refusal Mesh::refuse(const Hello& hello, const PeerConnection& connection) const {
  if (hello.protocol != protocol_version)
    return {"the peer uses version " + std::to_string(hello.protocol) + " of the protocol, " +
                address_ + " uses " + std::to_string(protocol_version),
            RefusalKind::general};
  if (hello.cluster != options_.cluster)
    return {"the peer belongs to the cluster '" + hello.cluster + "', " + address_ + " to '" +
                options_.cluster + "'",
            RefusalKind::general};
  if (!hello.address.empty() &&
      !connection.stream().certificate_names(net::split_address(hello.address).host))
    return {"the peer's certificate does not name " + net::split_address(hello.address).host,
            RefusalKind::general};
  if (is_elsewhere(hello))
    return {hello.address + " and " + address_ +
                " were not given the same new addresses; run `varve node readdress` with "
                "the same lists on every node, and keep a moved copy apart from its original",
            RefusalKind::other_site};
  return {};
}

// ---- whom to talk to ---------------------------------------------------------------------------

bool Mesh::send(const std::string& address, const Envelope& envelope,
                std::vector<std::byte> payload, const std::string& host) {
  Peer& peer = peers_[address];
  if (!peer.connection) {
    connect_to(address, host);
    return false;
  }
  peer.wanted = std::chrono::steady_clock::now();
  envelope_ = envelope;
  envelope_bytes_.clear();
  Encoder{envelope_bytes_}(envelope_);
  if (envelope.kind == Kind::replica && has_kind<Fetched, ImagePart>(payload))
    return std::shared_ptr(peer.sender)->send_copy(envelope_bytes_, std::move(payload));
  return peer.connection->write(envelope_bytes_, std::move(payload));
}

bool Mesh::admits(const std::string& address, Traffic traffic) {
  const auto peer = peers_.find(address);
  return peer != peers_.end() && peer->second.connection &&
         peer->second.sender->admits(traffic, steady_ms() < peer->second.saturated_until_ms);
}

bool Mesh::is_saturated(const std::string& address) const {
  const auto peer = peers_.find(address);
  return peer != peers_.end() && steady_ms() < peer->second.saturated_until_ms;
}

void Mesh::connect_to(const std::string& address, const std::string& host) {
  Peer& peer = peers_[address];
  peer.wanted = std::chrono::steady_clock::now();
  if (peer.connection || !peer.dialing.expired() || closed_ || peer.wanted < peer.next_try) return;
  try {
    // If the name is still being looked up, tick() continues.
    peer.dialing = dialer_.dial(address, host, [this, address](const auto& connection) {
      if (connection) return greet_peer(address, *connection);
      lost(address, connection.error().context(), detail::cause_of(connection.error()));
    });
  } catch (const std::bad_alloc& error) {
    lost(address, error.what());
  }
}

void Mesh::greet_peer(const std::string& address,
                      const std::shared_ptr<PeerConnection>& connection) {
  Peer& peer = peers_[address];
  peer.dialing.reset();
  peer.checked = peer.connected = std::chrono::steady_clock::now();
  peer.sender = std::make_shared<PeerSender>(
      connection, std::max<std::uint64_t>(in_ms(options_.election) / 5, 50),
      std::clamp<std::uint64_t>(options_.window_bytes, 16u << 20, 48u << 20));
  peer.connection = connection;
  connection->write(encode(Envelope{Kind::hello, {}, 0, 0}), encode(greeting()));
  connection->write(encode(Envelope{Kind::receipt}), encode(ReadReceipt{}));
  connection->coalesce(io_);
  troubles_.clear(address, PeerTrouble::Kind::unreachable);
  connection->read(
      [this, address, weak = std::weak_ptr(connection), sender = std::weak_ptr(peer.sender)](
          Bytes envelope, Bytes payload) {
        if (decode_whole<Envelope>(envelope).value_or(Envelope()).kind == Kind::receipt) {
          const auto receipt = decode_known<ReadReceipt>(payload);
          const auto current = sender.lock();
          if (!receipt || receipt->version != ReadReceipt::current_version || !current) return;
          note_saturation(address, *receipt);
          return current->note_receipt(receipt->bytes, steady_ms(), is_saturated(address));
        }
        // Nothing else comes this way.
        if (const auto open = weak.lock()) open->close_as_refused(address, payload);
      },
      [this, address, weak = std::weak_ptr(connection)](const std::string& why) {
        if (why.empty()) return;  // closed here
        const auto ended = weak.lock();
        lost(address, why, ended ? ended->close_cause() : detail::Cause::unspecified);
      });
}

void Mesh::note_greeting(const std::string& address, const std::string& remote) {
  note_speaking(address);
  troubles_.clear(address, PeerTrouble::Kind::refused_by_us);
  troubles_.clear(net::split_address(remote).host, PeerTrouble::Kind::refused_by_us);
  // It may have restarted elsewhere, so its name is checked at the next tick.
  if (const auto peer = peers_.find(address); peer != peers_.end()) peer->second.checked = {};
}

void Mesh::note_speaking(const std::string& address) {
  if (const auto peer = peers_.find(address); peer != peers_.end()) peer->second.speaks = true;
}

void Mesh::lost(const std::string& address, const std::string& why, detail::Cause cause) {
  Peer& peer = peers_[address];
  // Who refuses a certificate lets its owner connect first, and for a process that hangs its system
  // does: neither has been there meanwhile.
  constexpr std::chrono::seconds lasting{1};
  const bool worked = peer.connection &&
                      std::chrono::steady_clock::now() - peer.connected > lasting &&
                      std::exchange(peer.speaks, false);
  if (worked) peer.trouble.clear();
  peer.connection.reset();
  peer.sender.reset();
  peer.saturated_until_ms = 0;
  peer.dialing.reset();
  peer.next_try = std::chrono::steady_clock::now() + dial_again;
  if (worked && gone_) gone_(address);
  troubles_.note_outgoing(address, why, cause);
  if (std::exchange(peer.trouble, why) == why) return;
  net::log_event(options_.logger.get(), LogLevel::warn, "replication_peer_lost",
                 {{"node", std::string_view(address_)},
                  {"peer", std::string_view(address)},
                  {"error", std::string_view(why)}});
}

std::vector<std::string> Mesh::addresses_of(const std::string& address) {
  std::vector<std::string> all;
  for (const auto& one : dialer_.names().find(address).endpoints())
    all.push_back(net::to_text(one));
  return all;
}

}  // namespace varve::inline v0::raft
