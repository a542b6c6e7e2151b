#include "http/message.hpp"

namespace varve::inline v0::http {

std::optional<std::string> Request::header(std::string_view name) const {
  return find_value(headers, name);
}

std::optional<std::string> find_value(const NamedValues& values, std::string_view name) {
  for (const auto& [key, value] : values)
    if (key == name) return value;
  return std::nullopt;
}

}  // namespace varve::inline v0::http
