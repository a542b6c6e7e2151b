#include "raft/node/peer_dialer.hpp"

#include <algorithm>
#include <chrono>
#include <exception>
#include <system_error>
#include <utility>

#include "net/address.hpp"
#include "net/socket.hpp"
#include "raft/node/peer_tls.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::raft {

Result<void> PeerDialer::load(const std::optional<Tls>& files, std::shared_ptr<Logger> logger) {
  if (!files) return {};
  return tls_.load(peer_tls_settings(*files), "cluster", std::move(logger));
}

// Asio throws when it lacks memory or descriptors.
void PeerDialer::step(const Dial& dial, const auto& call) {
  try {
    call();
  } catch (const std::exception& error) {
    dial.done(Error(std::make_error_code(std::errc::resource_unavailable_try_again), error.what()));
  }
}

PeerDialer::Attempt PeerDialer::dial(const std::string& address, const std::string& host,
                                     Dialed done) {
  if (closed_) return {};
  const auto dial = std::make_shared<const Dial>(
      Dial{host.empty() ? net::split_address(address).host : host, std::move(done)});
  step(*dial, [&] {
    const net::Names::Name& name = names_.find(address);
    if (name.is_looked_up()) return;
    // While the lookup fails, the last known address is used if a certificate will show whether the
    // same node is still there.
    if (!name.error().empty() && (!tls_.context() || name.endpoints().empty()))
      return dial->done(Error(std::make_error_code(std::errc::host_unreachable), name.error()));
    connect(dial, name.endpoints());
  });
  return dial;
}

void PeerDialer::connect(const std::shared_ptr<const Dial>& dial, const net::Endpoints& endpoints) {
  constexpr std::chrono::milliseconds connect_max{1000};  // TCP itself would back off ever longer
  if (!tls_.context() && !insecure_)
    if (const auto allowed = allow_plain_text(endpoints); !allowed)
      return dial->done(detail::with_cause(allowed.error(), detail::Cause::rejected));
  net::connect(io_, endpoints, connect_max,
               [this, dial](const asio::error_code& error, asio::ip::tcp::socket socket) {
                 if (closed_) return;
                 step(*dial, [&] {
                   if (error) return dial->done(net::to_error(error, error.message()));
                   secure(dial, std::move(socket));
                 });
               });
}

void PeerDialer::secure(const std::shared_ptr<const Dial>& dial, asio::ip::tcp::socket socket) {
  const auto connection = std::make_shared<PeerConnection>(std::move(socket), tls_.context().get());
  connection->stream().handshake(
      net::Stream::Side::client, dial->host, [this, dial, connection](const std::string& why) {
        if (closed_) return;
        step(*dial, [&] {
          if (why.empty()) {
            connection->stream().trust();
            return dial->done(connection);
          }
          connection->close(why);
          dial->done(detail::make_error(std::make_error_code(std::errc::connection_aborted), why,
                                        {.cause = connection->close_cause()}));
        });
      });
}

bool PeerDialer::has_moved(const std::string& address, const PeerConnection& connection) {
  const net::Endpoints& found = names_.find(address).endpoints();
  const asio::ip::tcp::endpoint& remote = connection.stream().remote_endpoint();
  // The kernel reports another address for a connection to 0.0.0.0 or to a mapped IPv4 address.
  return !found.empty() && std::none_of(found.begin(), found.end(), [&](const auto& one) {
    const asio::ip::address ip = one.address();
    return one == remote || ip.is_unspecified() || (ip.is_v6() && ip.to_v6().is_v4_mapped());
  });
}

}  // namespace varve::inline v0::raft
