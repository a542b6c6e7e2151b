#include "net/listener.hpp"

#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "net/address.hpp"
#include "net/socket.hpp"

namespace varve::inline v0::net {
namespace {

constexpr std::chrono::milliseconds accept_pause{100};

}  // namespace

Result<asio::ip::tcp::endpoint> resolve_listen_address(std::string_view what,
                                                       const std::string& address) {
  if (auto valid = check_address(what, address, 0); !valid) return valid.error();
  asio::error_code error;
  const Endpoints found = look_up(address, error);
  if (!error) return found.front();
  return Error(Errc::invalid_argument, std::string(what) + ", " + address + ": " + error.message());
}

Listener::Listener(asio::io_context& io, ListenerOptions options, Accepted accepted,
                   Refused refused)
    : options_(std::move(options)),
      accepted_(std::move(accepted)),
      refused_(std::move(refused)),
      acceptor_(io),
      accept_timer_(io),
      handshake_timer_(io) {}

Result<void> Listener::listen(const asio::ip::tcp::endpoint& endpoint, TlsSource tls) {
  tls_ = std::move(tls);
  asio::error_code error;
  acceptor_.open(endpoint.protocol(), error);
  close_on_exec(acceptor_.native_handle());
  if (!error) acceptor_.set_option(asio::ip::tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor_.bind(endpoint, error);
  if (!error) acceptor_.listen(asio::socket_base::max_listen_connections, error);
  if (!error) endpoint_ = acceptor_.local_endpoint(error);
  if (error) return to_error(error, "listen on " + to_text(endpoint));
  accept();
  return {};
}

void Listener::resume() {
  if (!closed_ && accepting_.expired()) accept();
  start_handshakes();
}

void Listener::close() {
  closed_ = true;
  // This frees the port even if a forked child still has the socket.
  ::shutdown(acceptor_.native_handle(), SHUT_RDWR);
  asio::error_code ignored;
  acceptor_.close(ignored);
  accept_timer_.cancel();
  handshake_timer_.cancel();
  for (const Entry& entry : std::exchange(connections_, {}))
    if (const auto stream = entry.stream.lock()) stream->close("");
  waiting_.clear();
}

// The other errors of accept(2) are those of one connection.
static bool is_shortage(int error) {
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

void Listener::accept() {
  const auto accepting = std::make_shared<int>();
  accepting_ = accepting;
  acceptor_.async_accept(
      [this, accepting](const asio::error_code& error, asio::ip::tcp::socket socket) {
        if (closed_) return;
        if (error) {  // usually out of descriptors
          const auto& note = options_.descriptors.note_refusal;
          if (note && is_shortage(error.value())) note(error.message(), false);
          return accept_later(accepting);
        }
        StreamOptions own = options_.stream;
        if (options_.descriptors.take) own.held = options_.descriptors.take();
        const auto stream = std::make_shared<Stream>(std::move(socket), tls_().get(), own);
        const asio::ip::address host = stream->remote_endpoint().address();
        std::erase_if(connections_, [](const Entry& entry) { return entry.stream.expired(); });
        const std::optional<Refusal> refusal = exceeded_limit(*stream);
        if (refusal && !options_.answers_probes) {
          report(*stream, *refusal);
          return refusal->is_of_host ? accept() : accept_later(accepting);
        }
        accept();
        if (refusal) make_surplus_room();
        connections_.push_back({stream, host, false, refusal});
        waiting_.push_back(stream);
        start_handshakes();
      });
}

void Listener::accept_later(const std::shared_ptr<int>& accepting) {
  accept_timer_.expires_after(accept_pause);
  accept_timer_.async_wait([this, accepting](const asio::error_code& stopped) {
    if (!stopped && !closed_) accept();
  });
}

std::optional<Refusal> Listener::exceeded_limit(const Stream& newcomer) {
  const auto same_host = [host = newcomer.remote_endpoint().address()](const Entry& entry) {
    return entry.host == host;
  };
  const auto untrusted = [](const Entry& entry) {
    const auto stream = entry.stream.lock();
    return stream && stream->trust_level() == Trust::none;
  };
  const auto any = [](const Entry&) { return true; };
  auto refusal = make_room(options_.connections_per_host_max, same_host,
                           {"there are too many connections from this host", /*is_of_host=*/true});
  if (!refusal && options_.descriptors.is_overdrawn && options_.descriptors.is_overdrawn())
    refusal = make_room(SharedDescriptors::connections_min, any, {SharedDescriptors::refusal});
  if (!refusal)
    refusal = make_room(options_.connections_max, any, {"there are too many connections"});
  if (!refusal)
    refusal = make_room(options_.untrusted_max, untrusted,
                        {"there are too many unauthenticated connections"});
  return refusal;
}

// Unauthenticated peers must not keep out the others.
std::optional<Refusal> Listener::make_room(std::size_t limit,
                                           const std::function<bool(const Entry&)>& counts,
                                           Refusal refusal) {
  if (limit == 0 || connections_.size() < limit) return std::nullopt;
  std::size_t count = 0;
  std::shared_ptr<Stream> victim;
  std::pair<Trust, bool> victim_rank{Trust::full, false};
  for (const Entry& entry : connections_) {
    if (entry.surplus || !counts(entry)) continue;
    const auto stream = entry.stream.lock();
    if (!stream || !stream->is_open()) continue;
    ++count;
    // A connection that is still waiting goes before one in the middle of its handshake.
    const std::pair rank(stream->trust_level(), entry.started);
    if (rank >= victim_rank) continue;
    victim = stream;
    victim_rank = rank;
  }
  if (count < limit) return std::nullopt;
  if (!victim) {
    return refusal;
  }
  refused_(victim->remote(), refusal.why);
  std::erase(waiting_, victim);
  victim->close("");
  return std::nullopt;
}

void Listener::make_surplus_room() {
  std::vector<std::pair<std::shared_ptr<Stream>, Refusal>> open;
  for (const Entry& entry : connections_)
    if (const auto stream = entry.stream.lock(); entry.surplus && stream && stream->is_open())
      open.emplace_back(stream, *entry.surplus);
  if (open.size() < surplus_connections_max) return;
  const auto& [oldest, refusal] = open.front();
  report(*oldest, refusal);
  std::erase(waiting_, oldest);
  oldest->close("");
}

std::optional<Refusal> Listener::refusal_of(const Stream& stream) const {
  const auto entry =
      std::find_if(connections_.rbegin(), connections_.rend(),
                   [&](const Entry& one) { return one.stream.lock().get() == &stream; });
  return entry == connections_.rend() ? std::nullopt : entry->surplus;
}

void Listener::report(const Stream& refused, Refusal refusal) const {
  refused_(refused.remote(), refusal.why);
  if (const auto& note = options_.descriptors.note_refusal) note(refusal.why, refusal.is_of_host);
}

// The newest connection goes first: its peer is the most likely to be still waiting.
void Listener::start_handshakes() {
  const auto now = Clock::now();
  const auto credit = options_.handshake_interval * static_cast<int>(options_.handshake_burst);
  while (!waiting_.empty() && (tls_() == nullptr || handshakes_paid_until_ < now + credit)) {
    handshakes_paid_until_ = std::max(handshakes_paid_until_, now) + options_.handshake_interval;
    const auto stream = waiting_.back();
    waiting_.pop_back();
    start_handshake(stream);
  }
  if (waiting_.empty()) return;
  handshake_timer_.expires_at(handshakes_paid_until_ - credit);
  handshake_timer_.async_wait([this](const asio::error_code& stopped) {
    if (!stopped) start_handshakes();
  });
}

void Listener::start_handshake(const std::shared_ptr<Stream>& stream) {
  const auto entry = std::find_if(connections_.rbegin(), connections_.rend(),
                                  [&](const Entry& one) { return one.stream.lock() == stream; });
  if (entry != connections_.rend()) entry->started = true;
  stream->handshake(Stream::Side::server, "", [this, stream](const std::string& error) {
    if (closed_) return;
    if (error.empty()) return accepted_(stream);
    refused_(stream->remote(), error);
    stream->close(error);
  });
}

}  // namespace varve::inline v0::net
