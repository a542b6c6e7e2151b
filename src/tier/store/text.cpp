#include "tier/store/text.hpp"

#include <algorithm>
#include <ctime>
#include <random>

#include <fmt/format.h>

namespace varve::inline v0::tier {

bool has_only(std::string_view value, std::string_view others) {
  return std::all_of(value.begin(), value.end(), [&](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           others.find(c) != std::string_view::npos;
  });
}

std::string printable(std::string_view value) {
  std::string shown(value.substr(0, 300));
  for (char& c : shown)
    if (c < ' ' || c > '~') c = '?';
  return shown;
}

std::string percent_encoded(std::string_view value, std::string_view kept) {
  std::string encoded;
  for (const char c : value) {
    if (has_only({&c, 1}, "-._~") || kept.find(c) != std::string_view::npos)
      encoded += c;
    else
      encoded += fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return encoded;
}

std::optional<std::chrono::system_clock::time_point> parse_utc(std::string_view value) {
  std::tm parts{};
  if (::strptime(std::string(value).c_str(), "%Y-%m-%dT%H:%M:%S", &parts) == nullptr)
    return std::nullopt;
  parts.tm_year = std::clamp(parts.tm_year, 70, 300);  // the clock counts nanoseconds
  return std::chrono::system_clock::from_time_t(::timegm(&parts));
}

std::uint64_t random_number() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>()(device);
}

}  // namespace varve::inline v0::tier
