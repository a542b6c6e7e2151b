// Quantities in words, for messages.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace varve::cli {

// "1 record", "2 records".
std::string counted(std::uint64_t count, std::string_view noun);

// "1 hour 30 minutes". `duration` is not negative.
std::string in_words(std::chrono::milliseconds duration);

}  // namespace varve::cli
