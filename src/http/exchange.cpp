#include "http/exchange.hpp"

#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "http/fields.hpp"
#include "http/request_parser.hpp"

namespace varve::inline v0::http {
namespace {

// A node that is starting or stopping may not know a topic, a user or an ACL that exists.
bool may_lack_metadata(const Call& call, const Failure& failure) {
  if (failure.status != 401 && failure.status != 404 && failure.code != "access_denied")
    return false;
  return call.service().is_closed() || !call.has_metadata();
}

}  // namespace

Exchange::Exchange(Context& shared, const Site& settings, auth::Principal who,
                   std::function<void()> wake)
    : Call(shared, std::move(who)), site(settings), wake_(std::move(wake)) {}

void Exchange::respond(Response response) {
  if (is_finished()) return;
  const std::string content = response.status == 204
                                  ? std::string()
                                  : fmt::format("Content-Type: {}\r\nContent-Length: {}\r\n",
                                                response.content_type, response.body.size());
  if (request.method == "HEAD") response.body.clear();
  output = Output{head_of(response.status, content), std::move(response.body)};
  finish(response.status, output->head.size() + output->body.size());
  wake_();
}

void Exchange::respond(unsigned status, const Json& body) {
  respond(Response{status, to_line(body)});
}

// The stream ends with the connection. The second header keeps nginx from buffering it.
void Exchange::respond(std::shared_ptr<EventStream> events) {
  request.keep_alive = false;
  if (request.method == "HEAD") events = nullptr;
  output = Output{head_of(200, "Content-Type: text/event-stream\r\nX-Accel-Buffering: no\r\n"), "",
                  std::move(events)};
  finish(200, output->head.size());
  wake_();
}

// EventSource reconnects after status 200, and gives up after any other. The id is repeated for
// clients that would forget it at an event without one.
void Exchange::end_event_stream(const Failure& failure) {
  if (is_finished()) return;
  request.keep_alive = false;
  const auto id = request.header("last-event-id");
  output = Output{head_of(200, "Content-Type: text/event-stream\r\n"),
                  (id ? fmt::format("id: {}\n", *id) : "") + failure_event(failure)};
  finish(failure.status, output->head.size() + output->body.size());
  wake_();
}

void Exchange::fail(const Failure& failure) {
  if (request.method == "GET" && (name == "tail_topic" || name == "tail_partition")) {
    if (is_temporary(failure)) return end_event_stream(failure);
    if (may_lack_metadata(*this, failure))
      return end_event_stream(
          {503, "broker_not_available",
           "this node is stopping or has not joined its cluster yet; retry later"});
  }
  if (failure.status == 401) response_headers.emplace_back("WWW-Authenticate", challenge);
  if (failure.status == 429 || failure.status == 503)
    response_headers.emplace_back("Retry-After", "1");
  respond(failure.status, failure.to_json());
}

void Exchange::admit() {
  admitted = true;
  wake_();
}

std::optional<std::int64_t> Exchange::number(std::string_view key, std::int64_t min,
                                             std::int64_t max) const {
  const auto given = parameter(key);
  if (!given) return std::nullopt;
  const auto value = to_integer(*given);
  if (value && *value >= min && *value <= max) return value;
  throw invalid_field(key, fmt::format("must be a whole number from {} to {}", min, max));
}

std::string Exchange::head_of(unsigned status, const std::string& content_headers) {
  request.keep_alive = request.keep_alive && is_read && !context().stopping;
  std::string head = fmt::format(
      "HTTP/1.1 {} {}\r\n{}{}Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"
      "Content-Security-Policy: default-src 'self'; frame-ancestors 'none'\r\n",
      status, reason_phrase(status), content_headers,
      request.keep_alive ? "" : "Connection: close\r\n");
  for (const auto& [key, value] : response_headers) head += fmt::format("{}: {}\r\n", key, value);
  return head + "\r\n";
}

}  // namespace varve::inline v0::http
