#include "grpc/acceptor.hpp"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <asio/ip/host_name.hpp>
#include <deque>
#include <map>
#include <utility>

#include "net/listener.hpp"
#include "net/socket.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::grpc {
namespace {

using Tcp = asio::ip::tcp;
using FileId = std::pair<dev_t, ino_t>;

FileId file_id(int descriptor) {
  struct stat status {};
  return ::fstat(descriptor, &status) == 0 ? FileId(status.st_dev, status.st_ino) : FileId();
}

}  // namespace

struct Acceptor::Impl {
  struct Connection {
    FileId id{};
    asio::ip::address host{};
    std::shared_ptr<void> counted{};
  };

  // gRPC does not close a connection on request, so `socket` is a duplicate to shut it down with.
  struct Surplus {
    Tcp::socket socket;
    std::string peer{};
    SteadyClock::time_point until{};
  };

  explicit Impl(Context& shared) : context(shared) {}

  void accept() {
    accepting = true;
    acceptor.async_accept([this](const asio::error_code& error, Tcp::socket socket) {
      accepting = false;
      // Without descriptors or memory, the next tick tries again.
      if (error) return;
      accept();
      admit(std::move(socket));
    });
  }

  void admit(Tcp::socket socket) {
    asio::error_code error;
    const Tcp::endpoint peer = socket.remote_endpoint(error);
    if (error) return;
    auto counted = context.service->direct().count_connection();
    if (exceeded_limit(peer.address()) != nullptr) forget_closed();
    net::isolate(socket);
    socket.set_option(Tcp::no_delay(true), error);
    socket.native_non_blocking(true);
    if (const char* const limit = exceeded_limit(peer.address())) {
      if (!admit_surplus(socket, peer, {limit, exceeded_total() == nullptr})) return;
    } else {
      context.set_surplus(name_of(peer), std::nullopt);
      connections[socket.native_handle()] = {file_id(socket.native_handle()), peer.address(),
                                             std::move(counted)};
    }
    adopt(acceptor.native_handle(), socket.release());
  }

  // As a call names its peer: an IPv4 client of an IPv6 socket has its plain address.
  static std::string name_of(const Tcp::endpoint& peer) {
    asio::ip::address host = peer.address();
    if (host.is_v6() && host.to_v6().is_v4_mapped())
      host = asio::ip::make_address_v4(asio::ip::v4_mapped, host.to_v6());
    return host.to_string() + ":" + std::to_string(peer.port());
  }

  bool admit_surplus(Tcp::socket& socket, const Tcp::endpoint& peer, Refusal refusal) {
    constexpr std::chrono::seconds lifetime{5};
    if (surplus.size() >= net::surplus_connections_max) close_oldest_surplus();
    const int copy = ::fcntl(socket.native_handle(), F_DUPFD_CLOEXEC, 3);
    if (copy < 0) return false;
    surplus.push_back(
        {Tcp::socket(io, peer.protocol(), copy), name_of(peer), SteadyClock::now() + lifetime});
    context.set_surplus(surplus.back().peer, refusal);
    return true;
  }

  void close_oldest_surplus() {
    asio::error_code ignored;
    surplus.front().socket.shutdown(Tcp::socket::shutdown_both, ignored);
    context.set_surplus(surplus.front().peer, std::nullopt);
    surplus.pop_front();
  }

  const char* exceeded_total() const {
    if (connections.size() >= context.options.limits.connections_max) return "too many connections";
    if (connections.size() >= net::SharedDescriptors::connections_min &&
        context.service->direct().has_excess_connections())
      return net::SharedDescriptors::refusal;
    return nullptr;
  }

  const char* exceeded_limit(const asio::ip::address& host) const {
    if (const char* const total = exceeded_total()) return total;
    const Limits& limits = context.options.limits;
    if (limits.connections_per_host_max == 0) return nullptr;
    const auto from_host = std::ranges::count_if(
        connections, [&](const auto& entry) { return entry.second.host == host; });
    return std::cmp_less(from_host, limits.connections_per_host_max)
               ? nullptr
               : "too many connections from this host";
  }

  // gRPC does not report that it closed a socket, but the descriptor then names another file or none.
  void forget_closed() {
    std::erase_if(connections,
                  [](const auto& entry) { return file_id(entry.first) != entry.second.id; });
  }

  void on_timer() {
    timer.expires_after(std::chrono::seconds(1));
    timer.async_wait([this](const asio::error_code& cancelled) {
      if (!cancelled) on_timer();
    });
    if (!accepting) accept();
    forget_closed();  // other listeners may need their descriptors
    while (!surplus.empty() && surplus.front().until <= SteadyClock::now()) close_oldest_surplus();
    tick();
  }

  void run() noexcept {
    while (!io.stopped()) {
      detail::guarded([this] {  // a connection failed to be set up; the others continue
        on_timer();
        io.run();
      });
    }
  }

  Context& context;
  asio::io_context io{1};
  Tcp::acceptor acceptor{io};
  asio::steady_timer timer{io};
  std::map<int, Connection> connections;  // by descriptor; some may be closed
  std::deque<Surplus> surplus;            // the oldest first
  bool accepting = false;
  Adopt adopt;
  std::function<void()> tick;
  std::unique_ptr<detail::ServiceThread> thread;
};

Acceptor::Acceptor(Context& context) : impl_(std::make_unique<Impl>(context)) {}
Acceptor::~Acceptor() { stop(); }

Result<std::string> Acceptor::listen() {
  const ServerOptions& options = impl_->context.options;
  VARVE_TRY_ASSIGN(const auto wanted, net::resolve_listen_address("listen", options.listen));
  VARVE_TRY(options.security.check(options.listen, wanted.address().is_loopback()));
  Tcp::acceptor& acceptor = impl_->acceptor;
  asio::error_code error;
  acceptor.open(wanted.protocol(), error);
  if (!error) net::close_on_exec(acceptor.native_handle());
  if (!error) acceptor.set_option(Tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor.bind(wanted, error);
  if (!error) acceptor.listen(Tcp::acceptor::max_listen_connections, error);
  if (error) return net::to_error(error, "listen on " + options.listen);

  const Tcp::endpoint bound = acceptor.local_endpoint();
  std::string& advertised = impl_->context.advertised;
  advertised = options.advertise.empty() ? net::to_text(bound) : options.advertise;
  if (options.advertise.empty() && bound.address().is_unspecified())
    advertised = asio::ip::host_name() + ":" + std::to_string(bound.port());
  return net::to_text(bound);
}

Result<void> Acceptor::start(Adopt adopt, std::function<void()> tick) {
  impl_->adopt = std::move(adopt);
  impl_->tick = std::move(tick);
  VARVE_TRY_ASSIGN(impl_->thread,
                   detail::ServiceThread::start("varve-grpc", [this] { impl_->run(); }));
  return {};
}

void Acceptor::stop() noexcept {
  impl_->io.stop();
  impl_->thread = nullptr;
  asio::error_code ignored;
  impl_->acceptor.close(ignored);
  impl_->surplus.clear();
}

}  // namespace varve::inline v0::grpc
