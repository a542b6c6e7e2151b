#include "raft/node/caller.hpp"

#include <algorithm>
#include <optional>
#include <system_error>
#include <utility>

#include "net/address.hpp"
#include "raft/node/relocation.hpp"
#include "varve/detail/base/error_names.hpp"

namespace varve::inline v0::raft {

void Caller::identify(Hello hello, Local local) {
  hello_ = std::move(hello);
  local_ = std::move(local);
}

void Caller::set_site(std::uint64_t site) {
  if (std::exchange(hello_.site, site) == site) return;
  for (const auto& [address, peer] : peers_)
    if (peer.connection) fail(address, Error(Errc::closed, "this node has joined a moved cluster"));
}

void Caller::call(Call call) {
  constexpr std::chrono::milliseconds longest = std::chrono::hours(24 * 365);  // fits the clock
  if (closed_) return call.done(Error(Errc::closed, "the node has stopped"));
  if (const auto valid = net::check_address("the node's address", call.address); !valid)
    return call.done(valid.error());
  const std::size_t limit = hello_.address.empty() ? client_request_bytes_max : call_bytes_max;
  if (call.request.size() > limit)
    return call.done(
        Error(Errc::batch_too_large, "a request of " + std::to_string(call.request.size()) +
                                         " bytes exceeds the limit of " + std::to_string(limit)));
  const std::string address = call.address;
  const std::uint64_t id = ++last_id_;
  Peer& peer = peers_[address];
  peer.host = call.host;
  peer.used = Clock::now();
  asio::steady_timer timer(io_, std::clamp(call.timeout, std::chrono::milliseconds(0), longest));
  timer.async_wait([this, address, id](const asio::error_code& error) {
    if (!error) expire(address, id);
  });
  peer.calls.emplace(id, Pending{std::move(call), std::move(timer)});
  if (peer.ready || address == hello_.address) return send(address, peer, id);
  dial(address, peer);
}

void Caller::dial(const std::string& address, Peer& peer) {
  if (peer.connection || !peer.dialing.expired()) return;
  peer.dialing = dialer_.dial(address, peer.host, [this, address](const auto& connection) {
    if (connection) return probe(address, *connection);
    fail(address, connection.error());
  });
}

void Caller::probe(const std::string& address, const std::shared_ptr<PeerConnection>& connection) {
  constexpr std::chrono::seconds probe_max{5};
  Peer& peer = peers_[address];
  peer.connection = connection;
  peer.checked = Clock::now();
  connection->stream().set_deadline(probe_max,
                                    "the node does not respond, or runs a release without calls");
  connection->write(encode(Envelope{Kind::hello, {}, 0, 0}), encode(hello_));
  connection->write(encode(call_envelope(0, CallTarget::probe)), {});
  connection->read(
      [this, address](Bytes head, Bytes payload) { receive(address, head, payload); },
      [this, address, weak = std::weak_ptr(connection)](const std::string& why) {
        if (why.empty()) return;  // closed here
        const auto ended = weak.lock();
        fail(address, detail::make_error(
                          std::make_error_code(std::errc::connection_reset), why,
                          {.cause = ended ? ended->close_cause() : detail::Cause::unspecified}));
      });
}

void Caller::receive(const std::string& address, Bytes head, Bytes payload) {
  Peer& peer = peers_.at(address);
  const auto connection = peer.connection;
  Envelope envelope;
  Decoder decoder(head);
  decoder(envelope);
  if (envelope.kind == Kind::refusal) return connection->close_as_refused(address, payload);
  if (!decoder.done() || envelope.kind != Kind::reply)
    return connection->close("received an invalid message");
  if (envelope.from != 0) {
    const auto code = static_cast<std::int32_t>(envelope.to);
    if (code != 0)
      return finish(address, envelope.from, error_of(code, std::string(text(payload))));
    return finish(address, envelope.from, Payload(payload.begin(), payload.end()));
  }
  if (std::exchange(peer.ready, true)) return;
  connection->stream().clear_deadline();
  troubles_.clear(address, PeerTrouble::Kind::unreachable);
  troubles_.clear(address, PeerTrouble::Kind::refused_us);
  for (auto next = peer.calls.begin(); next != peer.calls.end();)
    send(address, peer, (next++)->first);
}

void Caller::send(const std::string& address, Peer& peer, std::uint64_t id) {
  Pending& pending = peer.calls.at(id);
  Call& call = pending.call;
  if (address == hello_.address) {
    pending.sent = true;
    return local_(call.target, std::move(call.request), [this, address, id](Result<Payload> reply) {
      finish(address, id, std::move(reply));
    });
  }
  pending.sent =
      peer.connection->write(encode(call_envelope(id, call.target)), std::move(call.request));
  if (pending.sent) return;
  finish(address, id,
         Error(std::make_error_code(std::errc::resource_unavailable_try_again),
               "too many bytes are waiting to be sent to " + address));
}

void Caller::expire(const std::string& address, std::uint64_t id) {
  const auto peer = peers_.find(address);
  if (peer == peers_.end() || !peer->second.calls.contains(id)) return;
  finish(address, id,
         peer->second.calls.at(id).sent
             ? Error(Errc::indeterminate,
                     address + " has not finished the request, which may still complete")
             : Error(Errc::timed_out, address + " does not respond"));
}

// Ignores the late reply to a call that has expired.
void Caller::finish(const std::string& address, std::uint64_t id, Result<Payload> result) {
  const auto peer = peers_.find(address);
  if (peer == peers_.end()) return;
  if (const auto found = peer->second.calls.extract(id))
    found.mapped().call.done(std::move(result));
}

void Caller::fail(const std::string& address, const Error& why) {
  Peer& peer = peers_[address];
  if (const auto connection = std::exchange(peer.connection, nullptr)) connection->close("");
  peer.ready = false;
  peer.dialing.reset();
  const auto calls = std::exchange(peer.calls, {});
  const std::string context = detail::located_at(why, address).context();
  const detail::Cause cause = detail::cause_of(why);
  std::error_code unsent = why.code();
  if (cause == detail::Cause::rejected) unsent = std::make_error_code(std::errc::permission_denied);
  if (cause == detail::Cause::other_site) unsent = other_site_code();
  troubles_.note_outgoing(address, why.context(), cause);
  for (const auto& [id, pending] : calls)
    pending.call.done(pending.sent ? Error(Errc::indeterminate, context)
                                   : detail::make_error(unsent, context, {.cause = cause}));
}

void Caller::tick() {
  constexpr std::chrono::minutes unused_max{1};
  constexpr std::chrono::seconds check_name_every{5};
  const Clock::time_point now = Clock::now();
  for (auto& [address, peer] : peers_) {
    if (!peer.calls.empty() && address != hello_.address) dial(address, peer);
    if (!peer.connection || now - peer.checked < check_name_every) continue;
    peer.checked = now;
    if (dialer_.has_moved(address, *peer.connection))
      fail(address, Error(std::make_error_code(std::errc::connection_reset),
                          "the name now has another IP address"));
  }
  std::erase_if(peers_, [&](const auto& one) {
    const Peer& peer = one.second;
    if (!peer.calls.empty() || !peer.dialing.expired() || now - peer.used < unused_max)
      return false;
    if (peer.connection) peer.connection->close("");
    return true;
  });
}

void Caller::close() {
  closed_ = true;
  for (const auto& [address, peer] : peers_)
    fail(address, Error(Errc::closed, "this node has stopped"));
}

Result<Payload> call_node(const std::string& address, Payload request,
                          const Cluster::Options& options, const std::string& host) {
  try {
    asio::io_context io{1};
    PeerDialer dialer(io, options.insecure);
    if (auto loaded = dialer.load(options.tls); !loaded) return loaded.error();
    PeerTroubles troubles;
    Caller caller(io, dialer, troubles);
    caller.identify({protocol_version, options.cluster, {}});
    std::optional<Result<Payload>> reply;
    caller.call({address, host, CallTarget::handler, std::move(request), options.timeout,
                 [&](Result<Payload> result) { reply = std::move(result); }});
    while (!reply) {
      io.run_one_for(std::chrono::milliseconds(5));
      if (!dialer.names().take_answered({}).empty()) caller.tick();
    }
    caller.close();
    return *std::move(reply);
  } catch (const std::system_error& error) {  // there are no more descriptors
    return net::to_error(error.code(), address);
  }
}

}  // namespace varve::inline v0::raft
