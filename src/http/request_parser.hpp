// RequestParser: reads one HTTP/1.1 request. Its source is the only file that includes Boost.Beast.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "http/message.hpp"

namespace varve::inline v0::http {

class RequestParser {
 public:
  static constexpr std::size_t header_bytes_max = 32 << 10;

  explicit RequestParser(std::size_t body_bytes_max);
  RequestParser(const RequestParser&) = delete;
  RequestParser& operator=(const RequestParser&) = delete;
  ~RequestParser();

  // Returns how many bytes it has used; pass the others again with what arrives next. It stops
  // after the headers, so that the request can be refused before its body is read. Throws a Failure.
  std::size_t feed(std::string_view input);

  bool has_head() const;
  bool is_done() const;
  Request head() const;
  std::string take_body();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

std::string_view reason_phrase(unsigned status);

}  // namespace varve::inline v0::http
