#include "kafka/settings.hpp"

#include <fmt/format.h>

#include "kafka/frame_reader.hpp"
#include "net/address.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::kafka {

Result<void> check_limits(const Limits& limits) {
  const auto refuse = [](std::string_view name, std::string_view rule) {
    return Error(Errc::invalid_argument, fmt::format("{} must be {}", name, rule));
  };
  constexpr std::size_t memory_min = std::size_t{1} << 20;
  if (limits.connections_max == 0) return refuse("connections_max", "at least 1");
  if (limits.request_bytes_max < FrameReader::small_frame_bytes_max ||
      limits.request_bytes_max > std::size_t{1} << 30)
    return refuse("request_bytes_max", "between 8 KiB and 1 GiB");
  if (limits.request_memory_bytes < memory_min)
    return refuse("request_memory_bytes", "at least 1 MiB");
  if (limits.response_memory_bytes < memory_min)
    return refuse("response_memory_bytes", "at least 1 MiB");
  if (limits.login_timeout.count() <= 0) return refuse("login_timeout", "positive");
  if (limits.transfer_timeout.count() <= 0) return refuse("transfer_timeout", "positive");
  if (limits.idle_timeout.count() <= 0) return refuse("idle_timeout", "positive");
  if (limits.replication_factor_max == 0) return refuse("replication_factor_max", "at least 1");
  return {};
}

Result<AdvertisedAddress> advertised_address(const ServerOptions& options,
                                             bool listens_on_wildcard) {
  const std::string& text = options.advertise;
  if (text.empty())
    return AdvertisedAddress{listens_on_wildcard ? "" : net::split_address(options.listen).host};
  if (text.find("://") != std::string::npos)
    return Error(Errc::invalid_argument, "advertise takes HOST:PORT, without a scheme: " + text);

  const bool has_port = text.find(':') != std::string::npos && !text.ends_with(']');
  const std::string complete = has_port ? text : text + ":1";
  VARVE_TRY(net::check_address("advertise", complete));
  const net::HostPort parts = net::split_address(complete);
  if (parts.host == "0.0.0.0" || parts.host == "::")
    return Error(Errc::invalid_argument,
                 "advertise must be an address that clients can connect to, not " + parts.host);
  AdvertisedAddress address{parts.host};
  if (has_port) address.port = static_cast<std::uint16_t>(std::stoi(parts.port));
  return address;
}

}  // namespace varve::inline v0::kafka
