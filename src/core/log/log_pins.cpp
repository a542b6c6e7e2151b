// Log: named pins.
#include <optional>
#include <utility>
#include <vector>

#include "log/log_impl.hpp"
#include "maintenance/named_pins.hpp"
#include "varve/detail/base/log_error.hpp"

namespace varve::inline v0 {

Result<NamedPin> Log::pin(std::string_view name, Offset offset, const PinOptions& options) {
  VARVE_TRY(impl_->begin_change(offset, Visible::committed));
  return impl_->report_failure(impl_->chores->pin(name, offset, options));
}

Result<void> Log::unpin(std::string_view name) {
  VARVE_TRY(impl_->check_writable());
  return impl_->report_failure(impl_->chores->unpin(name));
}

Result<std::vector<NamedPin>> Log::pins() const {
  VARVE_TRY(impl_->check_open());
  if (impl_->chores) return impl_->chores->named_pins().list();
  const detail::LogCore& core = *impl_->core;
  auto stored = detail::read_pins(*core.storage, core.log);
  if (!stored) return detail::in_log(*core.storage, stored.error());
  return stored;
}

Result<std::optional<NamedPin>> Log::find_pin(std::string_view name) const {
  VARVE_TRY(impl_->check_open());
  if (impl_->chores) return impl_->chores->named_pins().find(name);
  VARVE_TRY_ASSIGN(const detail::PinList all, pins());
  return detail::find_named_pin(all, name);
}

}  // namespace varve::inline v0
