// Log: the settings that it stores.
#include <mutex>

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
