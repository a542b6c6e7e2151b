// Small durable values that are stored with a log, such as the vote of a consensus protocol.
//
// They are independent of the records: no truncation, retention or checkpoint changes them, and
// storing one syncs no record. Snapshots and raft::import_log copy them, verify() checks them, and
// Options::cipher encrypts them with their names. Each replica has its own. Any thread may call
// these functions.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "varve/export.hpp"
#include "varve/log.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

// The limit for all names and values of a log together. Each value counts for 5 bytes more.
inline constexpr std::size_t values_bytes_max = 1u << 20;

// Durably replaces the value of `name`, which has 1 to 255 bytes; nullopt removes it. After a crash
// the log has the earlier value or the new one.
//
// Writes all values of the log, with one sync and without new disk space. The first call, and one
// after which the values have doubled in size, takes up to four syncs and a new file of at least
// 16 KiB.
//
// Errors that change nothing: Errc::invalid_argument (the name, or values_bytes_max), Errc::closed,
// Errc::read_only, or those of load_value(). After Errc::no_space, Errc::failed or an error of the
// system, the next open finds either value.
VARVE_EXPORT Result<void> store_value(Log& log, std::string_view name,
                                      std::optional<AnyBytes> value);

// Returns a copy of the value, or nullopt if there is none. The writer gets only durable values. A
// read-only log reads the file on each call, and can see a value before its sync has finished.
//
// Errors: Errc::corrupt (their file is damaged or missing; see salvage.hpp),
// Errc::unsupported_format (also if the key is missing), Errc::closed, Errc::failed, or the system's.
VARVE_EXPORT Result<std::optional<std::string>> load_value(const Log& log, std::string_view name);

// Values by their names.
using ValueMap = std::map<std::string, std::string, std::less<>>;

// Like load_value(), but returns copies of all values.
VARVE_EXPORT Result<ValueMap> load_values(const Log& log);

}  // namespace varve::inline v0
