#include "c/settings.hpp"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <limits>
#include <locale>
#include <memory>
#include <optional>
#include <span>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

#include "c/modules.hpp"
#include "common/text.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::c {
namespace {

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

  // libc++ has no from_chars for it.
  Result<void> to(double& out) const {
    std::istringstream in{std::string(text)};
    in.imbue(std::locale::classic());
    if (in >> out && in.eof()) return {};
    return expected("a decimal number such as 0.5");
  }

  Result<void> to(bool& out) const {
    out = text == "true" || text == "True" || text == "1";
    if (out || text == "false" || text == "False" || text == "0") return {};
    return expected("true or false");
  }

  Result<void> to(std::optional<Compaction>& out) const {
    bool enabled = false;
    VARVE_TRY(to(enabled));
    out = enabled ? std::optional(out.value_or(Compaction())) : std::nullopt;
    return {};
  }

  Result<void> to(Compression& out) const {
    out = {};
    if (text == "none") return {};
    if (modules().parse_compression == nullptr) return missing_module("compression", "COMPRESS");
    VARVE_TRY_ASSIGN(out, modules().parse_compression(text));
    return {};
  }

  Result<void> to(std::shared_ptr<const Cipher>& out) const {
    if (modules().load_key_file == nullptr) return missing_module("encryption", "ENCRYPT");
    VARVE_TRY_ASSIGN(out, modules().load_key_file(text));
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

template <class Target>
struct Setting {
  std::string_view name;
  Result<void> (*apply)(Value, Target&);
};

// Sets a field of the policy, which turns compaction on.
template <auto Field>
Result<void> set_compaction(Value value, Options& options) {
  Compaction& policy = options.compaction ? *options.compaction : options.compaction.emplace();
  return value.to(policy.*Field);
}

constexpr Setting<Options> log_settings[] = {
    {"access", [](Value v, Options& o) { return v.to(o.access); }},
    {"async_bytes_max", [](Value v, Options& o) { return v.to(o.async_bytes_max); }},
    {"backlog_bytes_max", [](Value v, Options& o) { return v.to(o.backlog_bytes_max); }},
    {"batch_bytes_max", [](Value v, Options& o) { return v.to(o.batch_bytes_max); }},
    {"checkpoint_reserve_bytes",
     [](Value v, Options& o) { return v.to(o.checkpoint_reserve_bytes); }},
    {"compaction", [](Value v, Options& o) { return v.to(o.compaction); }},
    {"compaction.bytes_per_second", set_compaction<&Compaction::bytes_per_second>},
    {"compaction.delete_retention_ms", set_compaction<&Compaction::delete_retention>},
    {"compaction.expire_when_idle", set_compaction<&Compaction::expire_when_idle>},
    {"compaction.join_segments", set_compaction<&Compaction::join_segments>},
    {"compaction.key_map_bytes", set_compaction<&Compaction::key_map_bytes>},
    {"compaction.max_lag_ms", set_compaction<&Compaction::max_lag>},
    {"compaction.min_dirty_ratio", set_compaction<&Compaction::min_dirty_ratio>},
    {"compaction.min_lag_ms", set_compaction<&Compaction::min_lag>},
    {"compaction.remove_keyless", set_compaction<&Compaction::remove_keyless>},
    {"compression", [](Value v, Options& o) { return v.to(o.compression); }},
    {"create", [](Value v, Options& o) { return v.to(o.create); }},
    {"delete_consumed", [](Value v, Options& o) { return v.to(o.delete_consumed); }},
    {"drop_oldest", [](Value v, Options& o) { return v.to(o.drop_oldest); }},
    {"file_mode", [](Value v, Options& o) { return v.to(o.file_mode, 8); }},
    {"first_offset", [](Value v, Options& o) { return v.to(o.first_offset.value); }},
    {"index_interval_bytes", [](Value v, Options& o) { return v.to(o.index_interval_bytes); }},
    {"keep_batch_ends", [](Value v, Options& o) { return v.to(o.keep_batch_ends); }},
    {"keep_settings", [](Value v, Options& o) { return v.to(o.keep_settings); }},
    {"key_file", [](Value v, Options& o) { return v.to(o.cipher); }},
    {"log_bytes_max", [](Value v, Options& o) { return v.to(o.log_bytes_max); }},
    {"open_timeout_ms", [](Value v, Options& o) { return v.to(o.open_timeout); }},
    {"page_cache_bytes", [](Value v, Options& o) { return v.to(o.page_cache_bytes); }},
    {"reader_pins", [](Value v, Options& o) { return v.to(o.reader_pins); }},
    {"recovery", [](Value v, Options& o) { return v.to(o.recovery); }},
    {"reserve_bytes", [](Value v, Options& o) { return v.to(o.reserve_bytes); }},
    {"reuse_segments", [](Value v, Options& o) { return v.to(o.reuse_segments.emplace()); }},
    {"retention.age_ms", [](Value v, Options& o) { return v.to(o.retention.age); }},
    {"retention.bytes", [](Value v, Options& o) { return v.to(o.retention.bytes); }},
    {"segment_age_ms", [](Value v, Options& o) { return v.to(o.segment_age); }},
    {"segment_bytes", [](Value v, Options& o) { return v.to(o.segment_bytes); }},
    {"sync.every_bytes", [](Value v, Options& o) { return v.to(o.sync.every_bytes); }},
    {"sync.every_ms", [](Value v, Options& o) { return v.to(o.sync.every); }},
};

constexpr Setting<JournalOptions> journal_settings[] = {
    {"direct_io", [](Value v, JournalOptions& o) { return v.to(o.direct_io); }},
    {"file_mode", [](Value v, JournalOptions& o) { return v.to(o.file_mode, 8); }},
    {"flush_bytes_max", [](Value v, JournalOptions& o) { return v.to(o.flush_bytes_max); }},
    {"write_back_age_ms", [](Value v, JournalOptions& o) { return v.to(o.write_back_age); }},
    {"write_back_bytes", [](Value v, JournalOptions& o) { return v.to(o.write_back_bytes); }},
};

constexpr Setting<SnapshotOptions> backup_settings[] = {
    {"file_mode", [](Value v, SnapshotOptions& o) { return v.to(o.file_mode, 8); }},
    {"share", [](Value v, SnapshotOptions& o) { return v.to(o.share); }},
    {"time_percent", [](Value v, SnapshotOptions& o) { return v.to(o.time_percent); }},
};

constexpr Setting<RestoreOptions> restore_settings[] = {
    {"file_mode", [](Value v, RestoreOptions& o) { return v.to(o.file_mode, 8); }},
};

template <class Target>
Result<void> apply_setting(std::string_view text, std::span<const Setting<Target>> known,
                           Target& options) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos)
    return Error(Errc::invalid_argument,
                 "write the setting '" + std::string(text) + "' as name=value");
  const Value value{common::trimmed(text.substr(0, equals)),
                    common::trimmed(text.substr(equals + 1))};
  for (const auto& setting : known)
    if (setting.name == value.name) return setting.apply(value, options);

  std::string message = "unknown setting '" + std::string(value.name) + "'; use one of:";
  for (const auto& setting : known) message.append(" ").append(setting.name);
  return Error(Errc::invalid_argument, message);
}

template <class Target>
Result<Target> apply_settings(const char* const* settings, std::span<const Setting<Target>> known,
                              Target options = {}) {
  for (; settings != nullptr && *settings != nullptr; ++settings)
    VARVE_TRY(apply_setting<Target>(*settings, known, options));
  return options;
}

}  // namespace

Result<Options> parse_settings(const char* const* settings, Options options) {
  const std::shared_ptr<const Cipher> keys = options.cipher;
  VARVE_TRY_ASSIGN(options, apply_settings<Options>(settings, log_settings, std::move(options)));
  if (keys && options.cipher != keys)
    return Error(Errc::invalid_argument, "pass either keys or the setting key_file, not both");
  if (modules().all_codecs != nullptr) options.codecs = modules().all_codecs();
  return options;
}

Result<JournalOptions> parse_journal_settings(const char* const* settings) {
  return apply_settings<JournalOptions>(settings, journal_settings);
}

Result<SnapshotOptions> parse_backup_settings(const char* const* settings) {
  return apply_settings<SnapshotOptions>(settings, backup_settings);
}

Result<RestoreOptions> parse_restore_settings(const char* const* settings) {
  return apply_settings<RestoreOptions>(settings, restore_settings);
}

}  // namespace varve::inline v0::c
