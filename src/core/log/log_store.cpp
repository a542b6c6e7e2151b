// The functions of varve/log_store.hpp and detail/base/log_space.hpp.
#include "varve/log_store.hpp"

#include <string>

#include "log/log_impl.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"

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

Result<bool> truncate_and_erase(Log& log, Offset new_end) {
  auto& impl = detail::LogAccess::impl(log);
  VARVE_TRY(impl.begin_change());
  if (impl.replica) return detail::check_new_end(*impl.core, new_end.value).error();
  auto erased = impl.report_failure(impl.editor->truncate_and_erase(new_end));
  return erased.has_value() ? erased : detail::in_log(*impl.core->storage, erased.error());
}

std::vector<detail::SpaceUse> detail::disk_account(const Log& log) {
  return LogAccess::impl(log).core->space.account();
}

void detail::erase_trimmed_records(Log& log) { LogAccess::impl(log).core->space.erase_heads(); }

}  // namespace varve::inline v0
