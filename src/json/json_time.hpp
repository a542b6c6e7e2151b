// The forms that a time has in JSON. All functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::json_form {

// Strict RFC 3339, "2024-02-29T12:30:00.250+01:00", or a date alone, which is its midnight in UTC.
// Fractions of a millisecond are cut off.
Result<Timestamp> parse_rfc3339(std::string_view text);

// Whether the time is in the years 0 to 9999.
bool fits_rfc3339(Timestamp time);

// Appends such a time, as in 2024-02-29T11:30:00.250Z.
void write_rfc3339(std::string& out, Timestamp time);

// The same text; nullopt for any other time.
std::optional<std::string> format_rfc3339(Timestamp time);

// A number of milliseconds since 1970. Fails with Errc::invalid_argument if its size suggests
// another unit: it must have 12 or 13 digits, or at most 7. The context follows a field's name.
Result<Timestamp> time_of_number(std::int64_t milliseconds);

}  // namespace varve::inline v0::json_form
