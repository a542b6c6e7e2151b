// HttpConnection: reads requests one at a time and sends their responses or events.
#pragma once

#include <cstdint>
#include <memory>

#include "http/connection.hpp"
#include "http/exchange.hpp"
#include "http/request_parser.hpp"

namespace varve::inline v0::http {

class HttpConnection final : public Connection {
 public:
  HttpConnection(Context& context, std::shared_ptr<net::Stream> socket, const Site& site);

  void tick(SteadyClock::time_point now) override;

 private:
  enum class State : std::uint8_t { idle, head, admission, body, handler, events, closing };

  void advance() override;
  bool is_busy() const override;

  void await_request();
  void parse();
  void read_head();
  void begin_body();
  void read_body();
  void send_response();
  void send_events();

  const Site& site_;
  State state_ = State::idle;
  std::unique_ptr<RequestParser> parser_;
  std::shared_ptr<Exchange> exchange_;
  std::shared_ptr<EventStream> events_;
  std::string events_session_;  // the token that opened the stream, if any
  std::optional<std::uint64_t> session_revision_;
};

}  // namespace varve::inline v0::http
