// Makes the repair of a segment durable.
#pragma once

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/state/log_core.hpp"

namespace varve::inline v0::detail {

// An error fails the log. The cache then shows intact frames that the disk lacks, so nothing would
// repair them again.
inline Result<void> sync_repair(LogCore& core, StorageFile& file) {
  const auto synced = keep_failure([&] { return file.sync(); });
  if (synced) return {};
  file.drop_cache();
  core.fail(synced.error());
  return core.failure.answer();
}

}  // namespace varve::inline v0::detail
