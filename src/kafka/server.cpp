#include "varve/kafka/server.hpp"

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <mutex>
#include <optional>
#include <utility>

#include "auth/listener_lock.hpp"
#include "kafka/client_quotas.hpp"
#include "kafka/connection_set.hpp"
#include "kafka/context.hpp"
#include "kafka/settings.hpp"
#include "kafka/shared_address.hpp"
#include "net/address.hpp"
#include "net/listener.hpp"
#include "net/socket.hpp"
#include "net/tls_watch.hpp"
#include "options/checks.hpp"
#include "stream/base/finding_board.hpp"
#include "stream/base/memory_shares.hpp"
#include "stream/health/diagnosis.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::kafka {
namespace {

constexpr std::chrono::seconds drain_timeout{5};

net::ListenerOptions listener_options(const Limits& limits, stream::Service& service) {
  net::ListenerOptions options;
  options.descriptors = net::SharedDescriptors::of(service);
  options.connections_max = limits.connections_max;
  options.connections_per_host_max = limits.connections_per_host_max;
  options.stream.login_timeout = limits.login_timeout;
  options.stream.write_timeout = limits.transfer_timeout;
  return options;
}

}  // namespace

class Server::Impl {
 public:
  Impl(const std::shared_ptr<stream::Service>& service, ServerOptions options)
      : context_{.reporter = Reporter(options.logger ? options.logger : service->options().logger),
                 .service = {service, &service->direct()},
                 .options = std::move(options),
                 .quotas = ClientQuotas::of(service->catalog())},
        connections_(io_, context_),
        listener_(
            io_, listener_options(context_.options.limits, *service),
            [this](const auto& stream) { accept(stream); },
            [this](const auto& peer, const auto& why) { context_.reporter.refused(peer, why); }) {
    context_.options.security = auth::bound_to(service, context_.options.security);
    context_.routed = service.get();
    context_.share_sessions = std::make_unique<ShareSessions>(*service);
    context_.mailbox =
        std::make_shared<Mailbox>([this] { asio::post(io_, [this] { run_mail(); }); });
    context_.request_memory = std::make_shared<MemoryPool>(
        context_.options.limits.request_memory_bytes, [this, mailbox = context_.mailbox] {
          mailbox->post([this] { connections_.wake_starved(); });
        });
    context_.response_memory =
        std::make_shared<MemoryPool>(context_.options.limits.response_memory_bytes);
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() { stop(); }

  Result<void> listen() {
    const ServerOptions& options = context_.options;
    const auth::ListenerSecurity& security = options.security;
    VARVE_TRY(check_options(options));
    VARVE_TRY_ASSIGN(const auto endpoint, net::resolve_listen_address("listen", options.listen));
    VARVE_TRY_ASSIGN(advertised_, advertised_address(options, endpoint.address().is_unspecified()));
    VARVE_TRY(security.check(options.listen, endpoint.address().is_loopback()));
    if (security.tls) {
      VARVE_TRY(tls_.load({*security.tls, security.client_certificates, security.tls_version_min},
                          options.listener_name,
                          options.logger ? options.logger : context_.service->options().logger));
      VARVE_TRY(tls_.start());
    }
    VARVE_TRY(listener_.listen(endpoint, [this] { return tls_.context(); }));
    address_ = net::to_text(listener_.endpoint());
    const std::uint16_t port = advertised_.port.value_or(listener_.endpoint().port());
    // An empty host stands for that of the node's cluster address.
    context_.service->catalog().advertise(options.listener_name,
                                          net::join_address(advertised_.host, port));
    watch_address(port);
    if (security.access) context_.worker = std::make_unique<common::Worker>("varve-kafka-acl");
    context_.matcher = std::make_unique<common::Worker>("varve-kafka-re");
    context_.searcher = std::make_unique<stream::Searcher>(
        *context_.routed, options.limits.searches_max, "kafka.searches_max");
    VARVE_TRY_ASSIGN(thread_, detail::ServiceThread::start("varve-kafka", [this] { run(); }));
    return {};
  }

  void stop() noexcept {
    const std::lock_guard lock(stop_mutex_);
    if (std::exchange(stopped_, true)) return;
    try {
      if (thread_) asio::post(io_, [this] { drain(); });
    } catch (...) {  // out of memory
      io_.stop();
    }
    thread_ = nullptr;
    (void)detail::guarded([this] { context_.share_sessions->interrupt_all(drain_timeout); });
    address_finding_.reset();
    context_.mailbox->close();
    if (context_.worker) context_.worker->stop();
    if (context_.matcher) context_.matcher->stop();
    context_.searcher = nullptr;
    listener_.close();
    tls_.stop();
  }

  const std::string& address() const noexcept { return address_; }

  Statistics statistics() const {
    Statistics statistics = context_.reporter.statistics();
    statistics.request_memory_bytes = context_.request_memory->used();
    statistics.response_memory_bytes = context_.response_memory->used();
    statistics.share_sessions = context_.share_sessions->size();
    statistics.quotas = context_.quotas->table()->entries().size();
    if (const auto& tokens = context_.options.security.tokens) {
      statistics.token_keys = tokens->key_count();
      statistics.token_key_loads_failed = tokens->failed_loads();
    }
    return statistics;
  }

 private:
  void run() noexcept {
    const auto work = asio::make_work_guard(io_);
    for (bool failed = false; !io_.stopped();) {
      try {
        if (std::exchange(failed, false)) listener_.resume();
        connections_.watch_logins();
        io_.run();
      } catch (...) {  // out of memory; the other connections continue
        failed = true;
      }
    }
  }

  void watch_address(std::uint16_t port) {
    const OwnAddress own{context_.options.listener_name, advertised_.host, port,
                         listener_.endpoint().address().to_string(), listener_.endpoint().port()};
    stream::FindingBoard* const board = context_.service->finding_board();
    if (board == nullptr) return;
    address_finding_.emplace(*board, [this, own](stream::Findings& all) {
      if (const auto view = context_.service->catalog().cluster())
        add_shared_address_finding(*view, own, all);
    });
  }

  void run_mail() {
    for (Mailbox::Job& job : context_.mailbox->take()) std::exchange(job, nullptr)();
  }

  void accept(const std::shared_ptr<net::Stream>& stream) {
    Session session;
    session.principal = context_.options.security.identify(
        stream->remote_endpoint().address().to_string(), stream->peer_certificate());
    session.advertised_host = advertised_.host.empty()
                                  ? stream->local_endpoint().address().to_string()
                                  : advertised_.host;
    session.advertised_port = advertised_.port.value_or(listener_.endpoint().port());
    connections_.add(stream, std::move(session));
  }

  void drain() {
    context_.share_sessions->begin_stop();
    drain_timer_.expires_after(drain_timeout);
    drain_timer_.async_wait([this](const asio::error_code&) { io_.stop(); });
    connections_.drain([this] { io_.stop(); });
  }

  Context context_;
  net::TlsWatch tls_;
  asio::io_context io_{1};
  ConnectionSet connections_;
  net::Listener listener_;
  asio::steady_timer drain_timer_{io_};
  AdvertisedAddress advertised_;
  std::string address_;
  std::optional<stream::FindingSource> address_finding_;
  std::mutex stop_mutex_;
  bool stopped_ = false;
  std::unique_ptr<detail::ServiceThread> thread_;
};

Result<Server> Server::start(stream::Broker& broker, ServerOptions options) {
  if (!broker.service()) return Error(Errc::invalid_argument, "the broker was moved from");
  const stream::BrokerOptions& shared = broker.service()->options();
  stream::size_server_budget(options.limits.request_memory_bytes, shared, 128);
  stream::size_server_budget(options.limits.response_memory_bytes, shared, 64,
                             shared.fetch_bytes_max);
  try {
    auto impl = std::make_unique<Impl>(broker.service(), std::move(options));
    VARVE_TRY(impl->listen());
    stream::watch_findings(*broker.service());
    return Server(std::move(impl));
  } catch (const std::system_error& error) {  // no descriptor or thread is left
    return net::to_error(error.code(), "start the Kafka server");
  }
}

Server::Server(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Server::Server(Server&&) noexcept = default;
Server& Server::operator=(Server&& other) noexcept {
  const Server replaced(std::exchange(impl_, std::move(other.impl_)));
  return *this;
}
Server::~Server() { detail::dispose(impl_); }

void Server::stop() noexcept {
  if (impl_) impl_->stop();
}

const std::string& Server::address() const& noexcept { return impl_->address(); }

Statistics Server::statistics() const { return impl_->statistics(); }

}  // namespace varve::inline v0::kafka
