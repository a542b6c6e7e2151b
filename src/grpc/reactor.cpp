#include "grpc/reactor.hpp"

#include <grpc/grpc_security_constants.h>
#include <grpcpp/impl/codegen/server_callback_handlers.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/server_callback.h>

#include <array>

#include <fmt/format.h>

#include "grpc/handlers.hpp"
#include "grpc/wire.hpp"
#include "net/address.hpp"
#include "net/log_event.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/thread_role.hpp"

namespace varve::inline v0::grpc {
namespace {

constexpr std::array<Method, 14> broker_methods{{
    {"/varve.v1.Broker/Produce", produce, Method::Kind::produce},
    {"/varve.v1.Broker/ProduceStream", produce, Method::Kind::produce, true},
    {"/varve.v1.Broker/InitProducer", init_producer},
    {"/varve.v1.Broker/Consume", consume, Method::Kind::consume},
    {"/varve.v1.Broker/ConsumeStream", consume_stream, Method::Kind::consume},
    {"/varve.v1.Broker/CommitOffsets", commit_offsets},
    {"/varve.v1.Broker/FetchOffsets", fetch_offsets},
    {"/varve.v1.Broker/CreateTopic", create_topic},
    {"/varve.v1.Broker/DeleteTopic", delete_topic},
    {"/varve.v1.Broker/ListTopics", list_topics},
    {"/varve.v1.Broker/DescribeTopic", describe_topic},
    {"/varve.v1.Broker/AlterTopicConfig", alter_topic_config},
    {"/varve.v1.Broker/CreatePartitions", create_partitions},
    {"/varve.v1.Broker/GetServers", get_servers},
}};

// By status code.
constexpr std::array<std::string_view, 17> error_names{
    "",          "CANCELLED",      "UNKNOWN",           "INVALID_ARGUMENT",   "DEADLINE_EXCEEDED",
    "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION",
    "ABORTED",   "OUT_OF_RANGE",   "UNIMPLEMENTED",     "INTERNAL",           "UNAVAILABLE",
    "DATA_LOSS", "UNAUTHENTICATED"};

// Nothing if it is neither a success nor a mistake in the request.
std::optional<stream::Errc> outcome_of_code(grpc_status_code code) {
  if (code == GRPC_STATUS_OK) return stream::Errc::none;
  if (code == GRPC_STATUS_NOT_FOUND) return stream::Errc::unknown_topic_or_partition;
  if (code == GRPC_STATUS_OUT_OF_RANGE) return stream::Errc::offset_out_of_range;
  if (code == GRPC_STATUS_INVALID_ARGUMENT) return stream::Errc::invalid_request;
  return std::nullopt;
}

// Splits "ipv4:127.0.0.1:5000" or "ipv6:%5B::1%5D:5000".
net::HostPort parse_peer(std::string_view peer) {
  peer.remove_prefix(peer.find(':') + 1);
  const std::string_view host = peer.substr(0, peer.rfind(':'));
  const std::size_t bracket = host.starts_with("%5B") ? 3 : host.starts_with('[') ? 1 : 0;
  return {std::string(host.substr(bracket, host.size() - 2 * bracket)),
          std::string(peer.substr(peer.rfind(':') + 1))};
}

// Every call starts and finishes here. On the wire, all four kinds of RPC are two streams of
// messages. Treating them so lets the login come before the first message is read.
class Reactor final : public Call,
                      public ::grpc::ServerBidiReactor<::grpc::ByteBuffer, ::grpc::ByteBuffer> {
 public:
  Reactor(Context& shared, const Method& called, ::grpc::CallbackServerContext& rpc)
      : Call(shared, called), rpc_(&rpc) {}

  void start(bool admitted) {
    step([&] {
      const net::HostPort peer = parse_peer(rpc_->peer());
      caller.principal = context.options.security.identify(peer.host, certificate());
      if (const char* const why = context.refuse_if_surplus(peer.host + ":" + peer.port))
        throw Failure{GRPC_STATUS_UNAVAILABLE, "", fmt::format("{}; retry later", why)};
      if (!admitted)
        throw Failure{GRPC_STATUS_RESOURCE_EXHAUSTED, "",
                      fmt::format("the limit is {} calls in progress; retry later",
                                  context.options.limits.calls_max)};
      spend_rate();
      log_in(std::string(metadata("authorization")), [this] {
        identified_ = true;
        read();
      });
    });
  }

  void reply(const Message& response) override {
    if (method.streams_requests) return reply_part(response, [this] { read(); });
    stage(response);
    note_exchange(GRPC_STATUS_OK);
    StartWriteAndFinish(&outgoing_, {}, ::grpc::Status::OK);
  }

  void reply_part(const Message& response, std::function<void()> next) override {
    stage(response);
    note_exchange(GRPC_STATUS_OK);
    has_sent_ = true;
    after_write_ = std::move(next);
    StartWrite(&outgoing_);
  }

  void enforce_timeouts(SteadyClock::time_point now) override {
    const bool revoked = identified_ && caller.is_revoked();
    if (revoked) interrupt();
    const Wait wait = wait_;
    const auto waited = std::chrono::duration_cast<stream::Millis>(now - wait_start_.load());
    const bool late = waited > context.options.limits.transfer_timeout;
    const bool cancel = wait == Wait::request        ? late
                        : wait == Wait::write        ? late && context.short_of_memory()
                        : wait == Wait::next_request ? context.stopping.load()
                                                     : false;
    if (!cancel && (!revoked || wait == Wait::nothing || wait == Wait::abandoned)) return;
    const std::lock_guard lock(end_mutex_);
    if (rpc_ == nullptr) return;
    if (wait != Wait::next_request) return rpc_->TryCancel();
    // An idle ProduceStream. Its pending read completes when the call ends.
    Wait expected = Wait::next_request;
    if (wait_.compare_exchange_strong(expected, Wait::abandoned))
      finish(revoked ? user_deleted()
                     : Failure{GRPC_STATUS_UNAVAILABLE, "", "the server is stopping"});
  }

 private:
  enum class Wait : std::uint8_t { nothing, request, next_request, write, abandoned };

  std::string_view metadata(const char* key) const {
    const auto& all = rpc_->client_metadata();
    const auto found = all.find(key);
    if (found == all.end()) return {};
    return {found->second.data(), found->second.size()};
  }

  // gRPC has verified it during the handshake.
  std::optional<CertificateIdentity> certificate() const {
    if (context.options.security.client_certificates == ClientCertificates::none) return {};
    const auto peer = rpc_->auth_context();
    if (!peer) return {};
    const auto found = peer->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME);
    if (found.empty()) return {};
    return context.identify({found.front().data(), found.front().size()});
  }

  void spend_rate() {
    if (caller.try_spend_rate()) return;
    throw Failure{GRPC_STATUS_RESOURCE_EXHAUSTED, "",
                  fmt::format("the limit is {} requests a second; retry later",
                              context.options.limits.requests_per_second_max)};
  }

  void begin_wait(Wait wait) {
    wait_start_ = SteadyClock::now();
    wait_ = wait;
  }

  void read() {
    require_running();
    // The lock keeps enforce_timeouts() from finishing the call before the read has started.
    const std::lock_guard lock(end_mutex_);
    begin_wait(method.streams_requests ? Wait::next_request : Wait::request);
    StartRead(&incoming_);
  }

  void take_request(Message& into) override {
    if (!parse_buffer(incoming_, into))
      throw invalid("", fmt::format("the request is not a valid {}; strings must be UTF-8",
                                    into.GetTypeName()));
  }

  void stage(const Message& response) {
    ::grpc::ByteBuffer buffer = to_buffer(response);
    outgoing_.Swap(&buffer);
    unsent_bytes_ = outgoing_.Length();
    context.unsent_bytes += unsent_bytes_;
    response_bytes_ += unsent_bytes_;
    begin_wait(Wait::write);
  }

  void unstage() {
    wait_ = Wait::nothing;
    outgoing_.Clear();
    context.unsent_bytes -= std::exchange(unsent_bytes_, 0);
  }

  void finish(const Failure& outcome) noexcept override {
    constexpr std::size_t message_bytes_max = 1024;  // clients limit the size of metadata
    // Closing or cancelling is how a client ends a stream.
    const bool failed = outcome.code != GRPC_STATUS_OK && outcome.code != GRPC_STATUS_CANCELLED;
    if (failed || !has_sent_) note_exchange(outcome.code);
    std::string message;
    detail::guarded([&] {
      if (!outcome.field.empty()) {
        rpc_->AddTrailingMetadata(field_key, outcome.field);
        message = outcome.field + ": ";
      }
      if (outcome.cause != stream::Errc::none)
        rpc_->AddTrailingMetadata(error_code_key, std::to_string(static_cast<int>(outcome.cause)));
      message += to_utf8(outcome.message.substr(0, message_bytes_max));
    });
    Finish({static_cast<::grpc::StatusCode>(outcome.code), message});
  }

  // Reports a unary call, or one response of a stream.
  void note_exchange(grpc_status_code code) noexcept {
    const detail::ThreadRoleScope role(
        detail::ThreadRole::service);  // stop() waits for this thread
    const auto now = SteadyClock::now();
    const auto latency = now - std::exchange(started_, now);
    if (const auto outcome = outcome_of_code(code))
      detail::guarded([&] { caller.note_answer(method.kind, first_topic, *outcome); });
    if (const auto& observer = context.options.observer)
      observer->completed({.gateway = "grpc",
                           .operation = method.name(),
                           .error = error_names.at(static_cast<std::size_t>(code)),
                           .kind = method.kind,
                           .request_bytes = request_bytes_,
                           .response_bytes = response_bytes_,
                           .latency = latency,
                           .topic = first_topic,
                           .traceparent = metadata("traceparent")});
    const std::chrono::duration<double> took = latency;
    net::log_event(context.options.logger.get(), LogLevel::debug, "grpc_request",
                   {{"host", caller.principal.host},
                    {"request", method.name()},
                    {"status", static_cast<std::int64_t>(code)},
                    {"request_bytes", static_cast<std::int64_t>(request_bytes_)},
                    {"response_bytes", static_cast<std::int64_t>(response_bytes_)},
                    {"seconds", took.count()}});
    request_bytes_ = response_bytes_ = 0;
  }

  void OnReadDone(bool ok) override {
    if (wait_.exchange(Wait::nothing) == Wait::abandoned) return;
    step([&] {
      require_running();
      if (!ok && method.streams_requests) return finish({});
      if (!ok) throw invalid("", "the call has no request");
      if (has_sent_) spend_rate();  // the first request was counted with the call
      if (method.streams_requests) started_ = SteadyClock::now();
      request_bytes_ += incoming_.Length();
      method.handle(*this);
    });
  }

  void OnWriteDone(bool ok) override {
    unstage();
    const std::function<void()> next = std::exchange(after_write_, nullptr);
    if (!ok) return finish({GRPC_STATUS_CANCELLED, "", "the call was cancelled"});
    step(next);
  }

  void OnCancel() override { interrupt(); }

  void OnDone() override {
    const CallPtr self = shared_from_this();
    unstage();
    interrupt();
    {
      const std::lock_guard lock(end_mutex_);
      rpc_ = nullptr;
    }
    context.remove(*this);
  }

  std::recursive_mutex end_mutex_;      // gRPC may run a reaction within the call that causes it
  ::grpc::CallbackServerContext* rpc_;  // null after OnDone()
  SteadyClock::time_point started_ = SteadyClock::now();  // of the current exchange
  std::atomic<bool> identified_{false};  // the principal is final, so any thread may read it
  std::atomic<Wait> wait_{Wait::nothing};
  std::atomic<SteadyClock::time_point> wait_start_{started_};
  ::grpc::ByteBuffer incoming_;
  ::grpc::ByteBuffer outgoing_;
  std::function<void()> after_write_;
  std::size_t unsent_bytes_ = 0;
  std::size_t request_bytes_ = 0;
  std::size_t response_bytes_ = 0;
  bool has_sent_ = false;
};

// Registers its methods as the code from gRPC's protoc plugin does.
class BrokerService final : public ::grpc::Service {
 public:
  explicit BrokerService(Context& context) {
    namespace internal = ::grpc::internal;
    using Handler = internal::CallbackBidiHandler<::grpc::ByteBuffer, ::grpc::ByteBuffer>;
    int index = 0;
    for (const Method& method : broker_methods) {
      const auto begin = [&context, called = &method](::grpc::CallbackServerContext* rpc) {
        const auto reactor = std::make_shared<Reactor>(context, *called, *rpc);
        reactor->start(context.add(reactor));
        return reactor.get();
      };
      AddMethod(new internal::RpcServiceMethod(method.path, internal::RpcMethod::BIDI_STREAMING,
                                               nullptr));
      MarkMethodRawCallback(index++, new Handler(begin));
    }
  }
};

}  // namespace

std::unique_ptr<::grpc::Service> make_service(Context& context) {
  return std::make_unique<BrokerService>(context);
}

}  // namespace varve::inline v0::grpc
