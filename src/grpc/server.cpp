#include "varve/grpc/server.hpp"

#include <grpcpp/ext/proto_server_reflection_plugin.h>
#include <grpcpp/health_check_service_interface.h>
#include <grpcpp/resource_quota.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include <mutex>
#include <optional>
#include <utility>

#include "grpc/acceptor.hpp"
#include "grpc/call.hpp"
#include "grpc/credentials.hpp"
#include "grpc/reactor.hpp"
#include "grpc/wire.hpp"
#include "net/address.hpp"
#include "net/tls_watch.hpp"
#include "options/checks.hpp"
#include "stream/base/memory_shares.hpp"
#include "stream/health/diagnosis.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::grpc {
namespace {

constexpr std::chrono::seconds drain_timeout{5};

void apply_limits(const Limits& limits, ::grpc::ServerBuilder& builder) {
  ::grpc::ResourceQuota quota;
  quota.Resize(limits.request_memory_bytes);
  quota.SetMaxThreads(16);  // for reflection, whose calls take a thread each
  builder.SetResourceQuota(quota);
  builder.SetMaxReceiveMessageSize(clamp_to_int(limits.request_bytes_max));
  // gRPC would decompress a message without a limit on the result.
  builder.SetCompressionAlgorithmSupportStatus(GRPC_COMPRESS_DEFLATE, false);
  builder.SetCompressionAlgorithmSupportStatus(GRPC_COMPRESS_GZIP, false);
  const std::pair<const char*, int> arguments[] = {
      {GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, clamp_to_int(limits.login_timeout.count())},
      {GRPC_ARG_MAX_CONNECTION_IDLE_MS, clamp_to_int(limits.idle_timeout.count())},
      // Pings end the streams of clients that have vanished. Clients may send their own.
      {GRPC_ARG_KEEPALIVE_TIME_MS, 120'000},
      {GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 60'000},
      {GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0},
      {GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1},
      {GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 5'000}};
  for (const auto& [name, value] : arguments) builder.AddChannelArgument(name, value);
}

// The switch for the health service applies to the whole process, so it is restored.
std::unique_ptr<::grpc::Server> build_with_health(::grpc::ServerBuilder& builder) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  const bool before = ::grpc::DefaultHealthCheckServiceEnabled();
  ::grpc::EnableDefaultHealthCheckService(true);
  auto server = builder.BuildAndStart();
  ::grpc::EnableDefaultHealthCheckService(before);
  return server;
}

}  // namespace

Result<void> check_options(const ServerOptions& options) {
  const Limits& limits = options.limits;
  VARVE_TRY(net::check_address("listen", options.listen, 0));
  if (!options.advertise.empty()) VARVE_TRY(net::check_address("advertise", options.advertise));
  return check_rules(
      {{limits.connections_max > 0, "connections_max must be positive"},
       {limits.calls_max > 0, "calls_max must be positive"},
       {limits.request_bytes_max >= 1024 && limits.request_bytes_max <= std::size_t{1} << 30,
        "request_bytes_max must be from 1 KiB to 1 GiB"},
       {limits.request_memory_bytes == 0 || limits.request_memory_bytes >= limits.request_bytes_max,
        "request_memory_bytes must be at least request_bytes_max"},
       {limits.login_timeout.count() > 0, "login_timeout must be positive"},
       {limits.transfer_timeout.count() > 0, "transfer_timeout must be positive"},
       {limits.idle_timeout.count() > 0, "idle_timeout must be positive"},
       {!options.security.tls || options.security.tls_version_min == TlsVersion::tls1_2,
        "tls_version_min must be 1.2, because the gRPC listener cannot require TLS 1.3"}});
}

class Server::Impl {
 public:
  Impl(std::shared_ptr<stream::Service> broker, ServerOptions options)
      : context_(std::move(broker), std::move(options)),
        service_(make_service(context_)),
        acceptor_(context_) {}
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() { stop(); }

  Result<void> listen() {
    VARVE_TRY(check_options(context_.options));
    VARVE_TRY_ASSIGN(address_, acceptor_.listen());
    const auth::ListenerSecurity& security = context_.options.security;
    if (security.tls) {
      VARVE_TRY(tls_.load({*security.tls, security.client_certificates, TlsVersion::tls1_2}, "grpc",
                          context_.options.logger));
      VARVE_TRY(tls_.start());
    }
    const auto credentials = server_credentials(tls_, security.client_certificates);
    ::grpc::reflection::InitProtoReflectionServerBuilderPlugin();
    ::grpc::ServerBuilder builder;
    apply_limits(context_.options.limits, builder);
    builder.RegisterService(service_.get());
    intake_ = builder.experimental().AddExternalConnectionAcceptor(
        ::grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD, credentials);
    server_ = build_with_health(builder);
    if (!server_) return Error(Errc::invalid_argument, "gRPC refused the listener's settings");
    context_.service->catalog().advertise("grpc", context_.advertised);
    report_health();
    return acceptor_.start([this](int listener, int socket) { adopt(listener, socket); },
                           [this] { tick(); });
  }

  void stop() noexcept {
    const std::lock_guard lock(stop_mutex_);
    acceptor_.stop();
    tls_.stop();
    if (!server_) return;
    context_.stopping = true;
    detail::guarded([this] {
      server_->GetHealthCheckService()->Shutdown();
      for (const CallPtr& call : context_.calls()) {
        call->interrupt();
        call->enforce_timeouts(SteadyClock::now());
      }
    });
    // Returns when every call has ended.
    server_->Shutdown(std::chrono::system_clock::now() + drain_timeout);
    server_ = nullptr;
  }

  const std::string& address() const noexcept { return address_; }

 private:
  void adopt(int listener, int socket) {
    ::grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
    connection.listener_fd = listener;
    connection.fd = socket;
    intake_->HandleNewConnection(&connection);
  }

  // A node serves once it has joined its cluster, and while it is healthy.
  void report_health() {
    const bool ready = stream::why_not_ready(*context_.service).empty();
    if (std::exchange(serving_, ready) == ready) return;
    for (const char* service : {"", "varve.v1.Broker"})
      server_->GetHealthCheckService()->SetServingStatus(service, ready);
  }

  void tick() {
    report_health();
    if (context_.service->is_closed()) server_->GetHealthCheckService()->Shutdown();
    context_.request_rates.forget_idle_hosts();
    const auto now = SteadyClock::now();
    for (const CallPtr& call : context_.calls()) call->enforce_timeouts(now);
  }

  Context context_;
  net::TlsWatch tls_;
  std::optional<bool> serving_;
  std::unique_ptr<::grpc::Service> service_;
  std::unique_ptr<::grpc::experimental::ExternalConnectionAcceptor> intake_;
  std::unique_ptr<::grpc::Server> server_;
  Acceptor acceptor_;
  std::string address_;
  std::mutex stop_mutex_;
};

Result<Server> Server::start(stream::Broker& broker, ServerOptions options) {
  if (!broker.service()) return Error(Errc::invalid_argument, "the broker was moved from");
  if (!options.logger) options.logger = broker.service()->options().logger;
  const stream::BrokerOptions& shared = broker.service()->options();
  Limits& limits = options.limits;
  // gRPC cancels calls before its buffers are full, so they must hold several requests.
  stream::size_server_budget(limits.request_memory_bytes, shared, 256,
                             4 * limits.request_bytes_max);
  stream::size_server_budget(limits.response_memory_bytes, shared, 64);
  try {
    auto impl = std::make_unique<Impl>(broker.service(), std::move(options));
    VARVE_TRY(impl->listen());
    return Server(std::move(impl));
  } catch (const std::system_error& error) {  // no descriptor or thread is left
    return Error(std::error_code(error.code().value(), std::generic_category()),
                 "start the gRPC server");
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

}  // namespace varve::inline v0::grpc
