// Named pins as the commands show them.
#pragma once

#include <string>

#include "record_json.hpp"
#include "varve/log.hpp"

namespace varve::cli {

// Whether the pin has expired by the system clock.
bool has_expired(const NamedPin& pin);

// name, offset, lag, updated, expire_after_ms and expired.
Json json_of(const NamedPin& pin, const Log& log);

// The same as one line.
std::string to_text(const NamedPin& pin, const Log& log);

}  // namespace varve::cli
