#include "http/request_parser.hpp"

// See cmake/VarveRenames.cmake. Boost names its user configuration by a macro, which would change.
#define BOOST_NO_USER_CONFIG  // NOLINT(readability-identifier-naming): Boost reads it
#define boost varve_boost     // NOLINT(readability-identifier-naming): it replaces a namespace

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <utility>

#include <fmt/format.h>

#include "http/failure.hpp"

namespace varve::inline v0::http {
namespace {

namespace beast = boost::beast;

Failure headers_too_large() {
  return {431, "headers_too_large",
          fmt::format("the headers exceed {} bytes", RequestParser::header_bytes_max)};
}

}  // namespace

struct RequestParser::Impl {
  beast::http::request_parser<beast::http::string_body> parser;
  std::size_t body_bytes_max = 0;
  std::size_t head_bytes = 0;
};

RequestParser::RequestParser(std::size_t body_bytes_max) : impl_(std::make_unique<Impl>()) {
  impl_->body_bytes_max = body_bytes_max;
  impl_->parser.body_limit(body_bytes_max);
  impl_->parser.header_limit(header_bytes_max);
}

RequestParser::~RequestParser() = default;

std::size_t RequestParser::feed(std::string_view input) {
  if (input.empty() || is_done()) return 0;
  const bool in_body = has_head();
  beast::error_code error;
  impl_->parser.eager(in_body);
  const std::size_t used =
      impl_->parser.put(boost::asio::const_buffer(input.data(), input.size()), error);
  const bool incomplete = error == beast::http::error::need_more;
  if (!in_body) impl_->head_bytes += used;
  // Beast limits neither chunk headers nor trailers.
  if (error == beast::http::error::header_limit || impl_->head_bytes > header_bytes_max ||
      (incomplete && input.size() - used > header_bytes_max))
    throw headers_too_large();
  if (error == beast::http::error::body_limit)
    throw Failure(413, "request_too_large",
                  fmt::format("the body exceeds {} bytes; send several requests, or raise "
                              "http.request_bytes_max",
                              impl_->body_bytes_max));
  if (error && !incomplete) throw Failure(400, "invalid_http", "not HTTP/1.1: " + error.message());
  return used;
}

bool RequestParser::has_head() const { return impl_->parser.is_header_done(); }

bool RequestParser::is_done() const { return impl_->parser.is_done(); }

Request RequestParser::head() const {
  const auto& message = impl_->parser.get();
  Request request{.method = std::string(message.method_string()),
                  .target = std::string(message.target()),
                  .keep_alive = message.version() >= 11 && impl_->parser.keep_alive()};
  for (const auto& field : message)
    request.headers.emplace_back(lower_case(std::string(field.name_string())),
                                 std::string(field.value()));
  return request;
}

std::string RequestParser::take_body() { return std::move(impl_->parser.get().body()); }

std::string_view reason_phrase(unsigned status) {
  const auto phrase = beast::http::obsolete_reason(beast::http::int_to_status(status));
  return {phrase.data(), phrase.size()};
}

}  // namespace varve::inline v0::http
