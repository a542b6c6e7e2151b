#include "words.hpp"

#include <array>
#include <utility>

#include <fmt/format.h>

namespace varve::cli {

std::string counted(std::uint64_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string in_words(std::chrono::milliseconds duration) {
  constexpr std::array<std::pair<std::uint64_t, const char*>, 5> units{{{86'400'000, "day"},
                                                                        {3'600'000, "hour"},
                                                                        {60'000, "minute"},
                                                                        {1000, "second"},
                                                                        {1, "millisecond"}}};
  std::string words;
  auto rest = static_cast<std::uint64_t>(duration.count());
  for (const auto& [length, unit] : units) {
    if (rest >= length) words += (words.empty() ? "" : " ") + counted(rest / length, unit);
    rest %= length;
  }
  return words.empty() ? "0 seconds" : words;
}

}  // namespace varve::cli
