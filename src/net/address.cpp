#include "net/address.hpp"

#include <charconv>

namespace varve::inline v0::net {
namespace {

constexpr std::size_t name_bytes_max = 255;

}  // namespace

HostPort split_address(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string::npos) return {address, {}};
  HostPort parts{address.substr(0, colon), address.substr(colon + 1)};
  if (parts.host.size() > 1 && parts.host.front() == '[' && parts.host.back() == ']')
    parts.host = parts.host.substr(1, parts.host.size() - 2);
  return parts;
}

std::string join_address(const std::string& host, unsigned port) {
  const bool is_ipv6 = host.find(':') != std::string::npos;
  return (is_ipv6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

Result<void> check_address(std::string_view what, const std::string& address, unsigned port_min) {
  constexpr unsigned port_max = 65535;
  const auto [host, port] = split_address(address);
  unsigned number = 0;
  const char* const end = port.data() + port.size();
  const auto read = std::from_chars(port.data(), end, number);
  const bool is_number = read.ec == std::errc() && read.ptr == end;
  if (!host.empty() && host.size() <= name_bytes_max && is_number && number >= port_min &&
      number <= port_max)
    return {};
  return Error(Errc::invalid_argument,
               std::string(what) + ": '" + address + "' is not HOST:PORT with a port from " +
                   std::to_string(port_min) + " to " + std::to_string(port_max));
}

}  // namespace varve::inline v0::net
