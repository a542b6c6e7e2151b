// The broker's end of a BackupChannel, for gateways.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

// The backup that a request belongs to; nullopt if it is malformed or empty.
VARVE_EXPORT std::optional<std::uint64_t> backup_id_of(std::string_view request);

// As answer_backup(), without blocking. `service` must forward requests to other nodes.
VARVE_EXPORT void relay_backup(Service& service, std::string_view request,
                               Done<Result<std::string>> done);

}  // namespace varve::inline v0::stream
