#include "http/http_connection.hpp"

#include <utility>

#include "http/admission.hpp"
#include "http/session_cookie.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::size_t head_read_bytes = 2 << 10;
constexpr std::size_t body_read_bytes = 64 << 10;
constexpr std::chrono::seconds heartbeat_interval{15};  // keeps proxies from closing a quiet stream

}  // namespace

HttpConnection::HttpConnection(Context& context, std::shared_ptr<net::Stream> socket,
                               const Site& site)
    : Connection(context, std::move(socket)), site_(site) {}

void HttpConnection::tick(SteadyClock::time_point now) {
  if (state_ == State::events && events_->is_revoked()) resume();
  if (state_ == State::events && !events_session_.empty() &&
      !session_continues(context_, events_session_, session_revision_))
    return socket_->close("");
  if (state_ == State::events && !is_sending() && now - last_sent() >= heartbeat_interval)
    send(":\n\n");
  Connection::tick(now);
}

// Each part may change the state, and the next then continues.
void HttpConnection::advance() {
  if (state_ == State::idle) await_request();
  if (const std::shared_ptr<Exchange> exchange = exchange_) {
    exchange->step([&] {
      if (state_ == State::head) read_head();
      if (state_ == State::admission && exchange->admitted) begin_body();
      if (state_ == State::body) read_body();
    });
    if (exchange->output) send_response();
  }
  if (state_ == State::events) send_events();
}

bool HttpConnection::is_busy() const {
  return state_ != State::events && (exchange_ != nullptr || is_sending());
}

void HttpConnection::await_request() {
  if (is_sending()) return;
  // Some clients send a line break after a body.
  input_.erase(0, input_.find_first_not_of("\r\n"));
  if (input_.empty()) {
    socket_->set_deadline(context_.limits.idle_timeout, "idle");
    return read_more(head_read_bytes);
  }
  socket_->set_deadline(context_.limits.login_timeout, "the headers took too long");
  parser_ = std::make_unique<RequestParser>(context_.limits.request_bytes_max);
  exchange_ = std::make_shared<Exchange>(context_, site_, principal_, waker());
  state_ = State::head;
}

void HttpConnection::parse() {
  const std::size_t used = parser_->feed(input_);
  input_.erase(0, used);
  exchange_->request_bytes += used;
  exchange_->is_read = parser_->is_done();
  if (state_ == State::body) exchange_->hold_memory(used);
}

void HttpConnection::read_head() {
  parse();
  if (!parser_->has_head()) return read_more(head_read_bytes);
  socket_->clear_deadline();
  exchange_->request = parser_->head();
  state_ = State::admission;
  begin_request(*exchange_, refuse);
}

void HttpConnection::begin_body() {
  const bool trusted = !exchange_->caller.needs_login();
  if (trusted) socket_->trust();
  socket_->set_deadline(trusted ? context_.limits.transfer_timeout : context_.limits.login_timeout,
                        "the body took too long");
  if (!parser_->is_done() && exchange_->request.header("expect"))
    send("HTTP/1.1 100 Continue\r\n\r\n");
  state_ = State::body;
}

void HttpConnection::read_body() {
  // Of the routes that need no login, only the login itself has a body.
  const bool wanted = !exchange_->caller.needs_login() || exchange_->has_login_body;
  if (wanted) parse();
  if (wanted && !parser_->is_done()) return read_more(body_read_bytes);
  socket_->clear_deadline();
  exchange_->request.body = parser_->take_body();
  state_ = State::handler;
  exchange_->handler(*exchange_);
}

void HttpConnection::send_response() {
  const std::shared_ptr<Exchange> exchange = std::exchange(exchange_, nullptr);
  Exchange::Output output = std::move(exchange->output).value_or(Exchange::Output());
  parser_ = nullptr;
  socket_->clear_deadline();
  send(std::move(output.head));
  send(std::move(output.body));
  if (output.events) {
    events_ = std::move(output.events);
    events_session_ = exchange->session_token;
    state_ = State::events;
    send(events_->start(waker()));
  } else if (exchange->request.keep_alive) {
    state_ = State::idle;
  } else {
    state_ = State::closing;
    socket_->close_after_writes("");
  }
}

void HttpConnection::send_events() {
  // Reading only serves to notice that the client has left.
  input_.clear();
  read_more(64);
  if (is_sending()) return;
  if (std::string piece = events_->pull(); !piece.empty()) send(std::move(piece));
  if (!events_->has_ended()) return;
  state_ = State::closing;
  socket_->close_after_writes("");
}

}  // namespace varve::inline v0::http
