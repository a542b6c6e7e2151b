// Log: the settings that it stores.
#include <mutex>
#include <string_view>

#include "log/log_impl.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/detail/base/stored_settings.hpp"
#include "varve/detail/state/readers_file.hpp"

namespace varve::inline v0 {

// A log must open on a full disk too. The next commit then stores them.
Result<void> Log::Impl::store_own_settings(bool clean) {
  if (core->options.keep_settings) return {};
  const auto compaction = core->policies.compaction();
  const auto stored = versions->commit_settings(
      detail::settings_of(core->options, core->policies.retention(), compaction.get()), clean);
  return stored || stored.error() == Errc::no_space ? Result<void>() : stored;
}

// Without one of these a log may grow for ever, which a program that only visits it does not mean.
void Log::Impl::warn_of_removed_settings() const {
  if (core->options.keep_settings || core->options.replicator) return;
  using detail::StoredSettings;
  const StoredSettings none;
  const StoredSettings stored = core->current.facts()->settings;
  const StoredSettings own = detail::settings_of(core->options);
  const auto check = [&](std::string_view name, auto member) {
    if (stored.*member != none.*member && own.*member == none.*member)
      core->events.write(detail::events::setting_removed, name);
  };
  check("log_bytes_max", &StoredSettings::log_bytes_max);
  check("retention.bytes", &StoredSettings::retention_bytes);
  check("retention.age", &StoredSettings::retention_age);
  check("delete_consumed", &StoredSettings::delete_consumed);
  check("compaction", &StoredSettings::compaction);
}

detail::StoredSettings detail::stored_settings(const Log& log) {
  return LogAccess::impl(log).core->current.facts()->settings;
}

bool detail::accepts_reader_pins(const StorageBackend& storage) {
  return has_readers_file(storage).value_or(false);
}

Result<void> detail::store_settings(Log& log, const StoredSettings& settings) {
  LogImpl& impl = LogAccess::impl(log);
  VARVE_TRY(impl.check_writable());
  const std::lock_guard lock(impl.control);
  VARVE_TRY(impl.check_open());
  return impl.versions->commit_settings(settings, /*clean=*/false);
}

}  // namespace varve::inline v0
