// Validation of ServerOptions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "varve/kafka/server.hpp"

namespace varve::inline v0::kafka {

struct AdvertisedAddress {
  std::string host{};                   // empty: the address that each client reached
  std::optional<std::uint16_t> port{};  // nothing: the listener's
};

// Errors: Errc::invalid_argument, naming the setting.
Result<AdvertisedAddress> advertised_address(const ServerOptions& options,
                                             bool listens_on_wildcard);

}  // namespace varve::inline v0::kafka
