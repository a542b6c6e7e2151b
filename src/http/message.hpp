// HTTP requests and responses as plain data.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/text.hpp"

namespace varve::inline v0::http {

using NamedValues = std::vector<std::pair<std::string, std::string>>;

struct Request {
  // The first header of that name, which must be in lower case.
  std::optional<std::string> header(std::string_view name) const;

  std::string method{};
  std::string target{};   // the path and the query, still encoded
  NamedValues headers{};  // names in lower case
  bool keep_alive = false;
  std::string body{};
};

struct Response {
  unsigned status = 200;
  std::string body{};
  std::string_view content_type = "application/json";
};

std::optional<std::string> find_value(const NamedValues& values, std::string_view name);

using common::lower_case;
using common::split_at;

}  // namespace varve::inline v0::http
