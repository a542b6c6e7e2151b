#include "http/gateway.hpp"

#include <asio/post.hpp>
#include <utility>

#include "auth/listener_lock.hpp"
#include "http/failure.hpp"
#include "net/address.hpp"
#include "stream/base/memory_shares.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::chrono::seconds drain_timeout{5};

net::ListenerOptions listener_options(const Context& context) {
  const Limits& limits = context.limits;
  return {.connections_max = limits.connections_max,
          .connections_per_host_max = limits.connections_per_host_max,
          .stream = {limits.login_timeout, limits.transfer_timeout},
          .descriptors = net::SharedDescriptors::of(*context.service),
          .answers_probes = context.listener == "http"};
}

}  // namespace

Result<void> check_listener(const std::string& address, const Limits& limits) {
  VARVE_TRY(net::check_address("listen", address, 0));
  return check_rules(
      {{limits.connections_max > 0, "connections_max must be positive"},
       {limits.request_bytes_max > 0 && limits.request_bytes_max <= std::size_t{1} << 30,
        "request_bytes_max must be from 1 byte to 1 GiB"},
       {limits.request_memory_bytes == 0 || limits.request_memory_bytes >= limits.request_bytes_max,
        "request_memory_bytes must be at least request_bytes_max"},
       {limits.login_timeout.count() > 0, "login_timeout must be positive"},
       {limits.transfer_timeout.count() > 0, "transfer_timeout must be positive"},
       {limits.idle_timeout.count() > 0, "idle_timeout must be positive"}});
}

Gateway::Gateway(Context settings, Connect connect)
    : context_(std::move(settings)),
      connect_(std::move(connect)),
      listener_(
          io_, listener_options(context_), [this](const auto& socket) { accept(socket); },
          [this](const std::string& peer, const std::string& why) {
            context_.report(LogLevel::warn, "http_connection_refused",
                            {{"listener", context_.listener}, {"peer", peer}, {"reason", why}});
          }) {
  context_.security = auth::bound_to(context_.service, std::move(context_.security));
  if (!context_.logger) context_.logger = context_.service->options().logger;
  context_.mailbox =
      std::make_shared<net::Mailbox>([this] { asio::post(io_, [this] { run_mail(); }); });
  const stream::BrokerOptions& broker = context_.service->options();
  Limits& limits = context_.limits;
  stream::size_server_budget(limits.request_memory_bytes, broker, 128, limits.request_bytes_max);
  stream::size_server_budget(limits.response_memory_bytes, broker, 32);
  context_.request_memory = std::make_shared<net::MemoryPool>(context_.limits.request_memory_bytes);
  context_.response_memory =
      std::make_shared<net::MemoryPool>(context_.limits.response_memory_bytes);
  context_.worker = std::make_unique<common::Worker>("varve-http-json");
  context_.pages =
      std::make_unique<PageReader>(*context_.service, context_.mailbox, context_.response_memory);
  context_.searcher = std::make_unique<stream::Searcher>(*context_.service, limits.searches_max,
                                                         "http.searches_max");
  context_.request_rates =
      std::make_unique<gateway::HostRates>(context_.limits.requests_per_second_max);
}

Result<void> Gateway::listen(const std::string& address) {
  const auth::ListenerSecurity& security = context_.security;
  VARVE_TRY_ASSIGN(const auto endpoint, net::resolve_listen_address("listen", address));
  VARVE_TRY(security.check(address, endpoint.address().is_loopback()));
  if (security.tls) {
    // A kubelet's probe has no certificate, so begin_request() requires it for the other routes.
    ClientCertificates clients = security.client_certificates;
    if (context_.listener == "http" && clients == ClientCertificates::required)
      clients = ClientCertificates::optional;
    VARVE_TRY(tls_.load({*security.tls, clients, security.tls_version_min},
                        std::string(context_.listener), context_.logger));
    VARVE_TRY(tls_.start());
  }
  VARVE_TRY(listener_.listen(endpoint, [this] { return tls_.context(); }));
  address_ = net::to_text(listener_.endpoint());
  VARVE_TRY_ASSIGN(thread_, detail::ServiceThread::start("varve-http", [this] { run(); }));
  return {};
}

void Gateway::stop() noexcept {  // NOLINT(bugprone-exception-escape): guarded
  const std::lock_guard lock(stop_mutex_);
  if (std::exchange(stopped_, true)) return;
  const auto drain = [this] {
    context_.stopping = true;
    stop_by_ = SteadyClock::now() + drain_timeout;
    tick();
  };
  if (!detail::guarded([&] { asio::post(io_, drain); })) io_.stop();
  thread_ = nullptr;
  context_.mailbox->close();
  context_.worker->stop();
  if (context_.access_worker) context_.access_worker->stop();
  context_.pages->stop();
  context_.searcher = nullptr;
  listener_.close();
  tls_.stop();
}

// The timer keeps the loop running.
void Gateway::run() noexcept {
  while (!io_.stopped()) {
    detail::guarded([this] {  // out of memory; the other connections continue
      listener_.resume();
      tick();
      io_.run();
    });
  }
}

void Gateway::run_mail() {
  for (net::Mailbox::Job& job : context_.mailbox->take())
    detail::guarded(std::exchange(job, nullptr));
}

void Gateway::accept(const std::shared_ptr<net::Stream>& socket) {
  if (context_.stopping) return socket->close("");
  const std::shared_ptr<Connection> connection = connect_(context_, socket);
  if (const auto refusal = listener_.refusal_of(*socket))
    connection->refuse = [this, &stream = *socket, why = *refusal] {
      listener_.report(stream, why);
      throw Failure(503, "busy", std::string(why.why) + "; retry later");
    };
  connections_.push_back(connection);
  connection->start();
}

void Gateway::tick() {
  timer_.expires_after(std::chrono::milliseconds(context_.stopping ? 10 : 1000));
  timer_.async_wait([this](const asio::error_code& cancelled) {
    if (!cancelled) tick();
  });
  const auto now = SteadyClock::now();
  std::erase_if(connections_, [now](const std::weak_ptr<Connection>& weak) {
    const auto connection = weak.lock();
    if (connection && connection->is_open()) detail::guarded([&] { connection->tick(now); });
    return !connection || !connection->is_open();
  });
  context_.request_rates->forget_idle_hosts();
  context_.pages->resume();
  if (context_.stopping && (connections_.empty() || now >= stop_by_)) io_.stop();
}

}  // namespace varve::inline v0::http
