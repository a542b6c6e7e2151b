// restart_at() of varve/log_store.hpp, and the functions of detail/base/log_space.hpp.
#include "varve/log_store.hpp"

#include <string>

#include "log/log_impl.hpp"
#include "varve/detail/base/log_error.hpp"

namespace varve::inline v0 {

Result<void> restart_at(Log& log, Offset offset) {
  auto& impl = detail::LogAccess::impl(log);
  VARVE_TRY(impl.begin_change());
  if (impl.replica)
    return Error(Errc::invalid_argument,
                 "cannot restart a replicated log; its replicator decides where it ends");
  if (offset > offset_max)
    return Error(
        Errc::offset_out_of_range,
        "cannot restart at offset " + std::to_string(offset.value) + "; the limit is 2^63");
  auto restarted = impl.report_failure(impl.editor->restart_at(offset));
  return restarted ? restarted : detail::in_log(*impl.core->storage, restarted.error());
}

std::vector<detail::SpaceUse> detail::disk_account(const Log& log) {
  return LogAccess::impl(log).core->space.account();
}

void detail::erase_trimmed_records(Log& log) { LogAccess::impl(log).core->space.erase_heads(); }

}  // namespace varve::inline v0
