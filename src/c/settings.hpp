// The "name=value" settings of logs, journals and backups.
#pragma once

#include "varve/journal.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/snapshot.hpp"

namespace varve::inline v0::c {

// `settings` is null or ends with a null pointer. Log::open checks the ranges of the values.
Result<Options> parse_settings(const char* const* settings, Options options);
Result<JournalOptions> parse_journal_settings(const char* const* settings);
Result<SnapshotOptions> parse_backup_settings(const char* const* settings);
Result<RestoreOptions> parse_restore_settings(const char* const* settings);

}  // namespace varve::inline v0::c
