#include "varve/http/server.hpp"

#include <mutex>
#include <utility>

#include "http/gateway.hpp"
#include "http/http_connection.hpp"
#include "net/address.hpp"
#include "stream/health/diagnosis.hpp"
#include "varve/detail/base/dispose.hpp"

namespace varve::inline v0::http {
namespace {

// Browsers send "SCHEME://HOST[:PORT]"; people often add a slash.
std::string normalized_origin(const std::string& origin) {
  return lower_case(origin.substr(0, origin.find_last_not_of('/') + 1));
}

Site make_site(const ServerOptions& options) {
  Site site;
  for (const std::string& host : options.hosts)
    site.hosts.push_back(lower_case(host.substr(0, host.find(':'))));
  if (options.security.tls && site.hosts.empty()) site.hosts.emplace_back("*");
  site.hosts.push_back(lower_case(net::split_address(options.listen).host));
  for (const std::string& origin : options.origins)
    site.origins.push_back(normalized_origin(origin));
  const auto endpoint = net::resolve_listen_address("listen", options.listen);
  site.accepts_short_hosts = endpoint && !endpoint->address().is_loopback();
  site.metrics = options.metrics;
  if (site.metrics) site.metrics_worker = std::make_unique<common::Worker>("varve-metrics");
  return site;
}

}  // namespace

struct Server::Impl {
  Impl(Context settings, const ServerOptions& options)
      : site(make_site(options)),
        gateway(std::move(settings), [this](Context& context, const auto& socket) {
          return std::make_shared<HttpConnection>(context, socket, site);
        }) {}

  Site site;
  Gateway gateway;
  std::mutex stop_mutex;
};

Result<void> check_options(const ServerOptions& options) {
  for (const std::string& origin : options.origins) {
    const std::vector<std::string_view> parts = split_at(origin, '/');
    if (parts.size() < 3 || !parts[0].ends_with(':') || parts[2].empty() ||
        (parts.size() > 3 && !parts[3].empty()))
      return Error(Errc::invalid_argument,
                   "origins: " + in_quotes(origin) + " is not SCHEME://HOST or SCHEME://HOST:PORT");
  }
  return check_listener(options.listen, options.limits);
}

Result<Server> Server::start(stream::Broker& broker, const ServerOptions& options) {
  auto impl = start_gateway<Impl>(broker, "http", options);
  if (!impl) return impl.error();
  stream::watch_findings(*broker.service());
  return Server(*std::move(impl));
}

Server::Server(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Server::Server(Server&&) noexcept = default;
Server& Server::operator=(Server&& other) noexcept {
  const Server replaced(std::exchange(impl_, std::move(other.impl_)));
  return *this;
}
Server::~Server() { detail::dispose(impl_); }

void Server::stop() noexcept {  // NOLINT(bugprone-exception-escape)
  if (!impl_) return;
  const std::lock_guard lock(impl_->stop_mutex);
  impl_->gateway.stop();
  if (impl_->site.metrics_worker) impl_->site.metrics_worker->stop();
}

const std::string& Server::address() const& noexcept { return impl_->gateway.address(); }

}  // namespace varve::inline v0::http
