#include "kafka/connection.hpp"

#include <algorithm>
#include <exception>
#include <utility>

#include <fmt/format.h>

#include "auth/access_outcomes.hpp"
#include "kafka/wire/diagnostics.hpp"
#include "kafka/wire/groups.hpp"
#include "kafka/wire/records.hpp"
#include "kafka/wire/security.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::kafka {
namespace {

constexpr std::size_t pipelined_requests_max = 256;
constexpr std::size_t pipelined_bytes_max = std::size_t{16} << 20;

constexpr std::string_view idle_reason = "the connection was idle";
constexpr std::string_view slow_request_reason = "a request did not arrive within the time limit";
constexpr std::string_view stopping_reason = "the server is stopping";

// A response in the socket's queue.
struct Outgoing {
  Outgoing(wire::Frame encoded, std::shared_ptr<MemoryPool> pool)
      : frame(std::move(encoded)), lease(std::move(pool)) {
    lease.add(frame.size());
  }

  wire::Frame frame;
  Lease lease;
};

int key_of(Bytes frame) noexcept {
  if (frame.size() < 2) return -1;
  return std::to_integer<int>(frame[0]) * 256 + std::to_integer<int>(frame[1]);
}

// Whether `head` begins a Produce request whose client waits for a response.
bool is_acknowledged_produce(Bytes head) {
  const wire::Api& api = wire::ProduceRequest::api;
  const auto header = wire::decode_header(head);
  if (!header || header->key != api.key) return false;
  wire::Decoder in(head, header->version, api.flexible(header->version));
  wire::ProduceRequest request;
  in.skip_tags();
  in(request.transactional_id, 3), in(request.acks);
  return in.ok() && request.acks != 0;
}

// Other protocols' first bytes read as a huge size. Name the usual mistakes.
std::string describe_size(std::uint32_t size, std::size_t limit, bool before_login) {
  if (size >> 16U == 0x1603) return "the client uses TLS, but this listener is plain text";
  if (size == 0x47455420 || size == 0x504f5354) return "the client uses HTTP, not Kafka's protocol";
  return fmt::format("a request of {} bytes exceeds the limit of {} {}", size, limit,
                     before_login ? "before login" : "(request_bytes_max)");
}

// The broker applies these in the order of the calls, so several can share one flush.
bool is_pipelined(int key) noexcept {
  return key == wire::ProduceRequest::api.key || key == wire::OffsetCommitRequest::api.key;
}

bool is_allowed_before_login(int key) noexcept {
  return key == wire::api_versions_key || key == wire::SaslHandshakeRequest::api.key ||
         key == wire::SaslAuthenticateRequest::api.key || key == wire::VarveStatusRequest::api.key;
}

std::size_t login_bytes_max(const Session& session) noexcept {
  return session.mechanism == auth::Mechanism::oauth_bearer
             ? auth::SaslExchange::token_message_bytes_max
             : FrameReader::small_frame_bytes_max;
}

// `code` is the first error code of the response, or 0.
void observe(const Call& call, const Reporter::Completed& report, int code) {
  using Kind = stream::CompletedRequest::Kind;
  const auto& observer = call.context().options.observer;
  if (!observer) return;
  const std::string error = code != 0 ? std::to_string(code) : report.failed ? "disconnected" : "";
  const std::string_view name = call.api().name;
  observer->completed({.gateway = "kafka",
                       .operation = name,
                       .error = error,
                       .kind = name == "Produce" ? Kind::produce
                               : name == "Fetch" ? Kind::consume
                                                 : Kind::other,
                       .request_bytes = report.request_bytes,
                       .response_bytes = report.response_bytes,
                       .latency = report.latency,
                       .topic = call.trace.topic,
                       .traceparent = call.trace.traceparent});
}

}  // namespace

Connection::Connection(asio::io_context& io, Context& context, const Hooks& hooks,
                       std::shared_ptr<net::Stream> stream, Session session)
    : context_(context),
      hooks_(hooks),
      stream_(std::move(stream)),
      session_(std::make_shared<Session>(std::move(session))),
      reader_(context.request_memory),
      throttle_(context.options.limits, *context.quotas, SteadyClock::now()),
      pause_timer_(io) {}

void Connection::start() {
  context_.reporter.connected();
  session_->encrypted = stream_->is_encrypted();
  // Some clients connect long before their first request, so the login timeout must not apply.
  if (!needs_login()) stream_->trust(net::Trust::limited);
  const auto self = shared_from_this();
  stream_->on_written([self] { self->advance(); });
  stream_->on_closed([self](const std::string& why) { self->on_closed(why); });
  advance();
}

void Connection::retry_read() {
  starved_ = false;
  advance();
}

void Connection::shed(SteadyClock::time_point cutoff) {
  if (context_.response_memory->exhausted() &&
      stream_->queued_bytes() > connection_allowance_bytes && sending_since_ < cutoff)
    return drop("response memory is used up, and the peer reads slowly");
  if (!context_.request_memory->exhausted()) return;
  if (awaiting_ == Awaiting::rest_of_request && awaiting_since_ < cutoff &&
      reader_.leased_bytes() > connection_allowance_bytes)
    return drop("request memory is used up, and the peer sends slowly");
  if (pause_timer_set_ && awaiting_since_ < cutoff &&
      reader_.leased_bytes() > connection_allowance_bytes)
    return drop("request memory is used up, and the peer exceeds its rate");
  if (!in_flight_.empty() && in_flight_.front().started < cutoff &&
      in_flight_.front().call->leased_bytes() > connection_allowance_bytes)
    in_flight_.front().call->interrupt();
}

void Connection::drain() {
  draining_ = true;
  if (!in_flight_.empty()) {
    const auto call = in_flight_.front().call;
    // These wait for other clients, which are being disconnected.
    if (call->api().key == wire::JoinGroupRequest::api.key ||
        call->api().key == wire::SyncGroupRequest::api.key)
      return stream_->close(std::string(stopping_reason));
    call->interrupt();
  }
  advance();
}

bool Connection::drain_if_revoked() {
  if (!context_.options.security.is_revoked(session_->principal)) return false;
  if (!draining_) context_.reporter.dropped(stream_->remote(), "its user was deleted or replaced");
  drain();
  return true;
}

void Connection::advance() {
  if (advancing_) return;  // a call completed while it was being started
  const auto self = shared_from_this();
  advancing_ = true;
  try {
    for (;;) {
      send_completed();
      if (!stream_->is_open() || draining_ || !accept_size() || drop_if_abandoned()) break;
      const auto frame = reader_.peek();
      // Reading only without a complete frame means that the end of the stream discards none.
      if (!frame && may_read()) read();
      if (!frame || !may_start(*frame)) break;
      start_request();
    }
    if (draining_ && in_flight_.empty()) stream_->close_after_writes(std::string(stopping_reason));
    if (reading_ && !reader_.empty()) {
      await(Awaiting::rest_of_request);
    } else {
      await(reading_ && in_flight_.empty() ? Awaiting::request : Awaiting::nothing);
    }
    if (context_.request_memory->exhausted() || context_.response_memory->exhausted())
      hooks_.memory_short();
  } catch (const std::exception& exception) {
    drop(exception.what());
  }
  advancing_ = false;
}

void Connection::send_completed() {
  while (!in_flight_.empty() && in_flight_.front().call->is_complete()) {
    const InFlight request = std::move(in_flight_.front());
    in_flight_.pop_front();
    in_flight_bytes_ -= request.request_bytes;
    send(request);
    if (const auto& why = request.call->outcome.disconnect) {
      in_flight_.clear();
      draining_ = true;
      if (!why->empty()) context_.reporter.dropped(stream_->remote(), *why);
    }
  }
}

void Connection::send(const InFlight& request) {
  Call& call = *request.call;
  const auto now = SteadyClock::now();
  const Traffic traffic = traffic_of(call.api().key);
  const auto throttle =
      throttle_.advice(traffic, call.response_lease().bytes() + call.outcome.scanned_bytes, now);
  Reporter::Completed report{.api = request.api,
                             .request_bytes = request.request_bytes,
                             .failed = call.outcome.disconnect.has_value(),
                             .throttled = request.delayed || throttle.count() > 0,
                             .latency = now - request.started};
  std::shared_ptr<Outgoing> outgoing;
  int code = 0;
  if (call.outcome.respond) {
    wire::Encoder encoder = call.encode(static_cast<std::int32_t>(throttle.count()));
    report.failed = report.failed || encoder.wrote_error();
    code = encoder.first_error();
    if (call.outcome.respond)  // encoding may have withdrawn it
      outgoing = std::make_shared<Outgoing>(std::move(encoder).finish(), context_.response_memory);
  }
  call.response_lease().reset();
  report.response_bytes = outgoing ? outgoing->lease.bytes() : 0;
  context_.reporter.completed(report);
  observe(call, report, code);
  throttle_.charge_response(
      traffic, std::max<std::size_t>(report.response_bytes, call.outcome.scanned_bytes), now);
  throttle_.charge_time_since(now);
  if (call.outcome.pause.count() > 0) paused_until_ = now + call.outcome.pause;
  if (!needs_login()) stream_->trust();
  if (!outgoing) return;
  // A long poll may have found records that were written after the deletion.
  if (traffic == Traffic::fetch && drain_if_revoked()) return;

  // Fetches adapt to the free memory. Other responses cannot, so they have a hard limit.
  const MemoryPool& pool = *context_.response_memory;
  if (outgoing->frame.bytes.size() > connection_allowance_bytes &&
      (pool.used() - report.response_bytes) / 2 > pool.limit())
    return drop("response memory is used up");
  if (stream_->queued_bytes() <= connection_allowance_bytes) sending_since_ = now;
  std::vector<Bytes> pieces = outgoing->frame.pieces();
  std::shared_ptr<net::Loan> loan = std::move(call.outcome.loan);
  // The frame ends with the loan, and the lease then counts the copy.
  if (loan) loan->parts = std::make_shared<wire::Frame>(std::move(outgoing->frame));
  if (!stream_->write(std::move(pieces), outgoing, std::move(loan)))
    drop("too many responses are unsent");
}

bool Connection::accept_size() {
  const auto size = reader_.announced();
  // A request may follow the last login message before that is answered.
  if (needs_login() && !in_flight_.empty() && size > FrameReader::small_frame_bytes_max)
    return false;
  const std::size_t limit =
      needs_login() ? login_bytes_max(*session_) : context_.options.limits.request_bytes_max;
  if (!size || *size <= limit || (!needs_login() && reader_.skim())) return true;
  drop(describe_size(*size, limit, needs_login()));
  return false;
}

// A producer that has timed out sends its records again, so storing these would duplicate them.
bool Connection::drop_if_abandoned() {
  if (!throttle_.has_delayed() || !is_acknowledged_produce(reader_.head()) ||
      !stream_->has_peer_closed())
    return false;
  drop("the client gave up a throttled Produce request; raise its rate or its request timeout");
  return true;
}

void Connection::read() {
  if (reading_ || starved_) return;
  const std::span<std::byte> space = reader_.space();
  if (space.empty()) {
    starved_ = true;
    return hooks_.starved(shared_from_this());
  }
  reading_ = true;
  stream_->read(space, [self = shared_from_this()](std::size_t size) {
    self->reading_ = false;
    self->reader_.received(size);
    self->advance();
  });
}

// A throttled producer's records wait in its socket, not in the memory that all clients share.
bool Connection::may_read() {
  const Bytes head = reader_.head();
  if (reading_ || traffic_of(key_of(head)) != Traffic::produce || needs_login()) return true;
  // An earlier fetch must first be charged to the quota of its own client id.
  if (!in_flight_.empty() && traffic_of(in_flight_.front().call->api().key) == Traffic::fetch)
    return true;
  return !is_paused(head);
}

bool Connection::may_start(Bytes frame) {
  if (!in_flight_.empty()) {
    const auto first = in_flight_.front().call;
    const int key = key_of(frame);
    // Do not let a long poll hold up a heartbeat or a commit behind it.
    if (key != first->api().key) first->interrupt();
    if (key != first->api().key || !is_pipelined(key) ||
        in_flight_.size() >= pipelined_requests_max || in_flight_bytes_ >= pipelined_bytes_max ||
        context_.request_memory->exhausted())
      return false;
  }
  return stream_->queued_bytes() <= connection_allowance_bytes && !is_paused(frame);
}

bool Connection::is_paused(Bytes head) {
  const auto now = SteadyClock::now();
  if (!needs_login()) throttle_.identify(session_->principal.name, head, now);
  const std::size_t size = FrameReader::prefix_bytes + reader_.announced().value_or(0);
  const auto until =
      std::max(paused_until_, now + throttle_.delay(traffic_of(key_of(head)), size, now));
  if (until <= now) return false;
  if (std::exchange(pause_timer_set_, true)) return true;
  pause_timer_.expires_at(until);
  pause_timer_.async_wait([self = shared_from_this()](const asio::error_code& error) {
    self->pause_timer_set_ = false;
    if (!error) self->advance();
  });
  return true;
}

void Connection::start_request() {
  auto buffer = reader_.take();
  const std::size_t size = FrameReader::prefix_bytes + buffer->size;
  const auto now = SteadyClock::now();
  const Throttle::Grant grant = throttle_.start(traffic_of(key_of(buffer->bytes())), now);
  const auto call = decode(std::move(buffer));
  if (!call) return;
  call->records_bytes_max = grant.records_bytes_max;
  awaiting_ = Awaiting::restart;
  const auto api = static_cast<std::size_t>(find_api(call->api().key) - api_table().data());
  in_flight_.push_back({call, api, size, now, grant.delayed});
  in_flight_bytes_ += size;
  call->start([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->advance();
  });
  throttle_.charge_time_since(now);
}

std::shared_ptr<Call> Connection::decode(std::shared_ptr<RequestBuffer> buffer) {
  const auto refuse = [this](const std::string& why) { return drop(why), nullptr; };
  if (drain_if_revoked()) return nullptr;
  Bytes rest = buffer->bytes();
  Call::Setup setup{.context = &context_, .session = session_, .buffer = std::move(buffer)};
  if (session_->login == Session::Login::tokens) {
    setup.api = &wire::SaslAuthenticateRequest::api;
    auto call = make_token_call(std::move(setup));
    return call->decode(rest) ? call : nullptr;
  }

  auto header = wire::decode_header(rest);
  if (!header) return refuse("a request header is malformed");
  const ApiEntry* entry = find_api(header->key);
  if (entry == nullptr) return refuse(fmt::format("API key {} is not supported", header->key));
  const wire::Api& api = entry->api;
  if (needs_login() && !is_allowed_before_login(api.key)) {
    auth::note_login(*context_.service, session_->principal.host, "", "no login at all");
    return refuse(fmt::format("{} was sent before login; configure SASL in the client", api.name));
  }
  if (session_->expiry && *session_->expiry < SteadyClock::now() &&
      !is_allowed_before_login(api.key)) {
    context_.reporter.session_expired();
    context_.reporter.dropped(stream_->remote(), "the login has expired and was not repeated");
    draining_ = true;  // earlier requests are still answered
    return nullptr;
  }
  if (!api.serves(header->version) && api.key != wire::api_versions_key)
    return refuse(fmt::format("{} version {} is not supported; versions {} to {} are", api.name,
                              header->version, api.version_min, api.version_max));
  setup.api = &api;
  setup.header = *std::move(header);
  auto call = entry->make_call(std::move(setup));
  if (call->decode(rest)) return call;
  return refuse(fmt::format("a {} request of version {} is malformed or has over {} elements",
                            api.name, call->version(), wire::Decoder::elements_max));
}

void Connection::await(Awaiting what) {
  if (std::exchange(awaiting_, what) == what) return;
  const Limits& limits = context_.options.limits;
  if (what == Awaiting::request) return stream_->set_deadline(limits.idle_timeout, idle_reason);
  if (what != Awaiting::rest_of_request) return stream_->clear_deadline();
  awaiting_since_ = SteadyClock::now();
  stream_->set_deadline(limits.transfer_timeout, slow_request_reason);
}

void Connection::drop(const std::string& why) {
  if (!stream_->is_open()) return;
  context_.reporter.dropped(stream_->remote(), why);
  stream_->close(why);
}

void Connection::on_closed(const std::string& why) {
  if (why == slow_request_reason || why == net::Stream::login_expired ||
      why == net::Stream::write_expired || why == net::Stream::loan_damaged)
    context_.reporter.dropped(stream_->remote(), why);
  context_.reporter.disconnected();
  pause_timer_.cancel();
  detail::guarded([this] { throttle_.close(SteadyClock::now()); });
  // Calls may end on another thread, where the exchange must not be destroyed.
  session_->exchange = nullptr;
  session_->fetch = {};  // a login that waits for an issuer's keys can outlive the broker
  context_.share_sessions->disconnected(*session_);
  for (const InFlight& request : std::exchange(in_flight_, {})) request.call->interrupt();
  hooks_.closed(shared_from_this());
}

bool Connection::needs_login() const {
  return context_.options.security.needs_login(session_->principal);
}

}  // namespace varve::inline v0::kafka
