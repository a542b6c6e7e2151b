#include "readings.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "json.hpp"
#include "parse.hpp"

namespace varve::cli {
namespace {

// A longer time is not offered as a second reading.
constexpr std::chrono::days plausible_age_max{3650};
// The exception is a retention that is written like months, as in "180M".
constexpr std::chrono::days plausible_months_max{30 * 365};

// The index of the unit "m" in a valid duration, if it stands where months would: after nothing but
// years, and before nothing but weeks and days.
std::optional<std::size_t> find_month_letter(std::string_view lower) {
  constexpr std::string_view not_unit = "0123456789.,_ ";
  std::optional<std::size_t> found;
  for (std::size_t at = 0; (at = lower.find_first_not_of(not_unit, at)) != std::string::npos;) {
    const std::string_view unit = lower.substr(at, lower.find_first_of(not_unit, at) - at);
    if (unit == "m" && !found)
      found = at;
    else if (found ? unit.front() != 'w' && unit.front() != 'd' : unit.front() != 'y')
      return std::nullopt;
    at += unit.size();
  }
  return found;
}

void add_if_plausible(Readings& readings, const std::string& spelling) {
  const auto duration = parse_duration(spelling);
  if (duration && *duration >= std::chrono::seconds(1) && *duration <= plausible_age_max)
    readings.all.push_back({spelling, in_words(*duration)});
}

Readings if_several(Readings readings) {
  return readings.all.size() > 1 ? std::move(readings) : Readings{};
}

Readings offset_readings(const std::string& digits, Timestamp now) {
  const auto time = parse_time(digits, now);
  if (!time || time->time > now || time->time < now - plausible_age_max) return {};
  return {{{digits, "offset " + digits}, {"@" + digits, to_text(time->time)}}};
}

// `amount` is what follows "-" or precedes "ago".
Readings relative_readings(std::string_view amount, bool may_be_count) {
  Readings readings = duration_readings(amount, DurationUse::retention);
  const std::string lower = normalized(amount);
  const auto count = parse_count(amount, 1, offset_max.value);
  const bool millions = may_be_count && count.has_value() && lower.ends_with('m');
  if (millions && readings.all.empty()) add_if_plausible(readings, lower + "in");
  for (Reading& reading : readings.all) {
    reading.spelling.insert(0, "-");
    reading.meaning += " ago";
  }
  if (!millions) return readings;
  readings.conventional = amount.find('M') == std::string_view::npos;
  readings.all.insert(readings.conventional ? readings.all.end() : readings.all.begin(),
                      Reading{fmt::format("-{}", *count), "the last " + counted(*count, "record")});
  return if_several(std::move(readings));
}

}  // namespace

std::string Readings::preferred(std::string_view text) const {
  return all.empty() ? std::string(text) : all.front().spelling;
}

std::string Readings::explain(std::string_view text) const {
  std::string words = fmt::format("'{}' is read as {}; write {} for that", text,
                                  all.front().meaning, all.front().spelling);
  for (std::size_t i = 1; i < all.size(); ++i)
    words += fmt::format(", or {} for {}", all[i].spelling, all[i].meaning);
  return words;
}

DurationUse use_of_topic_setting(std::string_view name) {
  // It deletes only copies of archived records, and months of them would fill the disk.
  if (name == "local.retention.ms") return DurationUse::other;
  return name.ends_with("retention.ms") ? DurationUse::retention : DurationUse::other;
}

Readings duration_readings(std::string_view text, DurationUse use) {
  const std::string lower = normalized(text);
  const auto letter = parse_duration(lower, {}) ? find_month_letter(lower) : std::nullopt;
  if (!letter) return {};
  // Nobody adds minutes to years, or writes them before days.
  const bool alone = lower.find_first_of("ywd") == std::string::npos;
  Readings readings{.conventional = alone && text.find('M') == std::string_view::npos};
  for (const char* unit : {"min", "mo"})
    add_if_plausible(readings, std::string(lower).replace(*letter, 1, unit));
  if (!readings.conventional && use == DurationUse::retention) {
    std::reverse(readings.all.begin(), readings.all.end());
    const std::string months = std::string(lower).replace(*letter, 1, "mo");
    const auto length = parse_duration(months);
    if (length && *length > plausible_age_max && *length <= plausible_months_max)
      readings.all.push_back({months, in_words(*length)});
  }
  return if_several(std::move(readings));
}

Readings retention_readings(std::string_view text) {
  const auto seconds = parse_duration(text);
  if (!seconds || parse_duration(text, {})) return duration_readings(text, DurationUse::retention);
  const std::string number = normalized(text);
  Readings readings{{{number + "s", in_words(*seconds)}}};
  for (const char* unit : {"d", "ms"}) add_if_plausible(readings, number + unit);
  return if_several(std::move(readings));
}

Readings place_readings(std::string_view text, Timestamp now) {
  if (!parse_place(text, now)) return {};
  const std::string lower = normalized(text);
  if (parse_offset(lower)) return offset_readings(lower, now);
  text.remove_prefix(text.find_first_not_of("@ \t\r\n"));
  if (text.starts_with('-')) return relative_readings(text.substr(1), lower.starts_with('-'));
  if (!lower.ends_with("ago")) return {};
  return relative_readings(text.substr(0, text.find_last_of("aA")), /*may_be_count=*/false);
}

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
