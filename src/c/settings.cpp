#include "c/settings.hpp"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::c {
namespace {

std::string_view trimmed(std::string_view text) {
  constexpr std::string_view space = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(space), text.size()));
  return text.substr(0, text.find_last_not_of(space) + 1);
}

// The value of one setting. Its members convert it, or return an error that names the setting.
struct Value {
  std::string_view name;
  std::string_view text;

  Error expected(const std::string& what) const {
    return {Errc::invalid_argument, "the setting " + std::string(name) + " must be " + what +
                                        ", not '" + std::string(text) + "'"};
  }

  template <class Number>
  Result<void> to(Number& out, int base = 10) const {
    const char* const end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data(), end, out, base);
    if (error == std::errc() && stop == end && !text.starts_with('-')) return {};
    if (base == 8) return expected("an octal mode such as 0640");
    return expected("a whole number without a unit, from 0 to " +
                    std::to_string(std::numeric_limits<Number>::max()));
  }

  template <class Number>
  Result<void> to(std::optional<Number>& out, int base = 10) const {
    return to(out.emplace(), base);
  }

  Result<void> to(std::chrono::milliseconds& out) const {
    std::chrono::milliseconds::rep count = 0;
    VARVE_TRY(to(count));
    out = std::chrono::milliseconds(count);
    return {};
  }

  Result<void> to(bool& out) const {
    out = text == "true" || text == "True" || text == "1";
    if (out || text == "false" || text == "False" || text == "0") return {};
    return expected("true or false");
  }

  Result<void> to(std::optional<Compaction>& out) const {
    bool enabled = false;
    VARVE_TRY(to(enabled));
    out.reset();
    if (enabled) out.emplace();
    return {};
  }

  Result<void> to(Access& out) const {
    if (text != "read_write" && text != "read_only") return expected("read_write or read_only");
    out = text == "read_write" ? Access::read_write : Access::read_only;
    return {};
  }

  Result<void> to(Recovery& out) const {
    if (text != "drop_torn_tail" && text != "fail_on_any_damage")
      return expected("drop_torn_tail or fail_on_any_damage");
    out = text == "drop_torn_tail" ? Recovery::drop_torn_tail : Recovery::fail_on_any_damage;
    return {};
  }
};

struct Setting {
  std::string_view name;
  Result<void> (*apply)(Value, Options&);
};

constexpr Setting known_settings[] = {
    {"access", [](Value v, Options& o) { return v.to(o.access); }},
    {"backlog_bytes_max", [](Value v, Options& o) { return v.to(o.backlog_bytes_max); }},
    {"batch_bytes_max", [](Value v, Options& o) { return v.to(o.batch_bytes_max); }},
    {"compaction", [](Value v, Options& o) { return v.to(o.compaction); }},
    {"create", [](Value v, Options& o) { return v.to(o.create); }},
    {"file_mode", [](Value v, Options& o) { return v.to(o.file_mode, 8); }},
    {"first_offset", [](Value v, Options& o) { return v.to(o.first_offset.value); }},
    {"index_interval_bytes", [](Value v, Options& o) { return v.to(o.index_interval_bytes); }},
    {"page_cache_bytes", [](Value v, Options& o) { return v.to(o.page_cache_bytes); }},
    {"recovery", [](Value v, Options& o) { return v.to(o.recovery); }},
    {"reserve_bytes", [](Value v, Options& o) { return v.to(o.reserve_bytes); }},
    {"retention.age_ms", [](Value v, Options& o) { return v.to(o.retention.age); }},
    {"retention.bytes", [](Value v, Options& o) { return v.to(o.retention.bytes); }},
    {"segment_age_ms", [](Value v, Options& o) { return v.to(o.segment_age); }},
    {"segment_bytes", [](Value v, Options& o) { return v.to(o.segment_bytes); }},
    {"sync.every_bytes", [](Value v, Options& o) { return v.to(o.sync.every_bytes); }},
    {"sync.every_ms", [](Value v, Options& o) { return v.to(o.sync.every); }},
};

Result<void> apply_setting(std::string_view text, Options& options) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos)
    return Error(Errc::invalid_argument,
                 "write the setting '" + std::string(text) + "' as name=value");
  const Value value{trimmed(text.substr(0, equals)), trimmed(text.substr(equals + 1))};
  for (const Setting& setting : known_settings)
    if (setting.name == value.name) return setting.apply(value, options);

  std::string message = "unknown setting '" + std::string(value.name) + "'; use one of:";
  for (const Setting& setting : known_settings) message.append(" ").append(setting.name);
  return Error(Errc::invalid_argument, message);
}

}  // namespace

Result<Options> parse_settings(const char* const* settings) {
  Options options;
  for (; settings != nullptr && *settings != nullptr; ++settings)
    VARVE_TRY(apply_setting(*settings, options));
  return options;
}

}  // namespace varve::inline v0::c
