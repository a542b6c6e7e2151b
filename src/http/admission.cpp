#include "http/admission.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/base64.hpp"
#include "http/routes.hpp"
#include "http/session_cookie.hpp"

namespace varve::inline v0::http {
namespace {

bool is_listed(const std::vector<std::string>& list, std::string_view item) {
  return std::find(list.begin(), list.end(), item) != list.end();
}

// A target may be a whole URL, whose authority then replaces Host (RFC 9112, section 3.2.2).
void reduce_absolute_target(Request& request) {
  std::string& target = request.target;
  const std::string scheme = lower_case(std::string_view(target).substr(0, 8));
  if (!scheme.starts_with("http://") && scheme != "https://") return;
  const std::size_t begin = target.find('/') + 2;
  const std::size_t end = std::min(target.find_first_of("/?", begin), target.size());
  std::string authority = target.substr(begin, end - begin);
  if (authority.empty() || authority[0] == ':' ||
      authority.find_first_of("@#") != std::string::npos)
    throw Failure(400, "invalid_http", "the URL must have a host, and no user name or fragment");
  std::erase_if(request.headers, [](const auto& header) { return header.first == "host"; });
  request.headers.emplace_back("host", std::move(authority));
  target.erase(0, end);
  if (!target.starts_with('/')) target.insert(target.begin(), '/');
}

// A password does not replace a required certificate.
void check_certificate(Exchange& exchange) {
  if (!exchange.caller.lacks_certificate()) return;
  exchange.request.keep_alive = false;
  exchange.context().report(LogLevel::warn, "http_connection_refused",
                            {{"listener", exchange.context().listener},
                             {"peer", exchange.caller.principal.host},
                             {"reason", "the client presented no certificate"}});
  throw Failure(403, "certificate_required",
                "present a client certificate, as in curl --cert FILE --key FILE");
}

// A page on another site can point its own name at this server, and would then count as the same
// origin. It cannot do that with an IP address or with localhost.
void check_host(const Exchange& exchange) {
  const std::string authority = lower_case(exchange.request.header("host").value_or("localhost"));
  const std::string host = authority.substr(0, authority.find(':'));
  const Site& site = exchange.site;
  if (host.starts_with('[') || host.find_first_not_of("0123456789.") == std::string::npos ||
      host == "localhost" || is_listed(site.hosts, host) || is_listed(site.hosts, "*") ||
      (site.accepts_short_hosts && host.find('.') == std::string::npos))
    return;
  throw Failure(403, "unknown_host",
                fmt::format("this server is not {}; add the name to http.hosts", in_quotes(host)),
                "Host");
}

// Browsers send a page's requests to any site, with the user's credentials.
void check_origin(Exchange& exchange) {
  const Request& request = exchange.request;
  const std::string origin = lower_case(request.header("origin").value_or(""));
  if (is_listed(exchange.site.origins, origin)) {
    exchange.response_headers.emplace_back("Access-Control-Allow-Origin", origin);
    exchange.response_headers.emplace_back("Access-Control-Allow-Credentials", "true");
    return;
  }
  if (origin.empty()) {
    // Images and scripts are requested without an Origin. A link to the console is fine.
    const std::string from = request.header("sec-fetch-site").value_or("none");
    if (from == "none" || from == "same-origin" || exchange.name == "get_console") return;
  } else {
    const std::string host = lower_case(request.header("host").value_or(""));
    const bool encrypted = exchange.context().security.tls.has_value();
    if (origin == "https://" + host || (!encrypted && origin == "http://" + host)) return;
  }
  throw Failure(403, "foreign_origin",
                "a page from another origin may not use this server; add it to http.origins",
                "Origin");
}

void check_encodings(const Request& request) {
  if (lower_case(request.header("content-encoding").value_or("identity")) != "identity")
    throw Failure(415, "unsupported_encoding", "send the body uncompressed", "Content-Encoding");
  if (lower_case(request.header("transfer-encoding").value_or("chunked")) != "chunked")
    throw Failure(400, "invalid_http", "only chunked is supported", "Transfer-Encoding");
}

void answer_preflight(Exchange& exchange) {
  NamedValues& headers = exchange.response_headers;
  headers.emplace_back("Access-Control-Allow-Methods", "GET, POST, DELETE");
  headers.emplace_back("Access-Control-Allow-Headers",
                       "Authorization, Content-Type, Last-Event-ID, traceparent, tracestate");
  headers.emplace_back("Access-Control-Max-Age", "600");
  exchange.respond(Response{204});
}

void log_in_with_basic(Exchange& exchange) {
  constexpr std::string_view scheme = "basic ";
  const std::string given = exchange.request.header("authorization").value_or("");
  const std::string pair =
      lower_case(given).starts_with(scheme)
          ? common::from_lenient_base64(given.substr(scheme.size())).value_or("")
          : "";
  const std::size_t colon = pair.find(':');
  if (colon == std::string::npos)
    throw Failure(401, "unauthenticated", "log in with HTTP Basic, as in curl -u USER:PASSWORD");
  exchange.log_in(pair.substr(0, colon), pair.substr(colon + 1), [&exchange] { exchange.admit(); });
}

}  // namespace

void begin_request(Exchange& exchange, const std::function<void()>& refuse) {
  if (refuse) exchange.request.keep_alive = false;
  reduce_absolute_target(exchange.request);
  const bool preflight = exchange.request.method == "OPTIONS";
  const Route* const route = preflight ? nullptr : &match_route(exchange);
  if (route != nullptr && route->is_probe) return exchange.admit();
  if (refuse) refuse();
  check_certificate(exchange);
  exchange.topic_name = find_value(exchange.variables, "topic").value_or("");
  exchange.topic_id = exchange.parameter("topic_id");
  exchange.traceparent = exchange.request.header("traceparent").value_or("");
  exchange.spend_rate();
  check_host(exchange);
  check_origin(exchange);
  if (route == nullptr) return answer_preflight(exchange);
  check_encodings(exchange.request);
  if (exchange.caller.needs_login() && !admit_by_session(exchange, route->is_public))
    return log_in_with_basic(exchange);
  exchange.admit();
}

}  // namespace varve::inline v0::http
