// Values that have more than one reading, such as "6M". These are pure functions. A reading is
// another spelling of the value, which the parsers of parse.hpp take.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "varve/types.hpp"

namespace varve::cli {

struct Reading {
  std::string spelling{};  // "6mo"
  std::string meaning{};   // "180 days"
};

struct Readings {
  // Empty if the value is unambiguous or invalid. The first applies unless the user chooses.
  std::vector<Reading> all{};
  // The first is the usual one, as minutes are for "30m", so it needs no warning.
  bool conventional = true;

  // The spelling of the first reading, or `text` if there is none.
  std::string preferred(std::string_view text) const;
  // Names the first reading and how to write the others. Requires a reading.
  std::string explain(std::string_view text) const;
};

enum class DurationUse : std::uint8_t {
  retention,  // how long data is kept: "6M" is months, which keeps more
  other,      // "6M" is minutes
};

// The use of a topic setting that ends in ".ms".
DurationUse use_of_topic_setting(std::string_view name);

// "6m" and "1y6M" may have minutes or months. "1h30M" and "1440M" have minutes.
Readings duration_readings(std::string_view text, DurationUse use);

// The same for a flag that says how long data is kept, where a number alone is seconds.
Readings retention_readings(std::string_view text);

// "-1M" may be a count or a time, "6M ago" either of two times, and "20240229" an offset or a date.
Readings place_readings(std::string_view text, Timestamp now);

// "1 record", "2 records".
std::string counted(std::uint64_t count, std::string_view noun);

// "1 hour 30 minutes". `duration` is not negative.
std::string in_words(std::chrono::milliseconds duration);

}  // namespace varve::cli
