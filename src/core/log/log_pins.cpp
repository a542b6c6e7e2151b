// Log: named pins.
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "log/log_impl.hpp"
#include "maintenance/named_pins.hpp"
#include "maintenance/reader_pins.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/log_file.hpp"

namespace varve::inline v0 {

Result<NamedPin> Log::pin(std::string_view name, Offset offset, const PinOptions& options) {
  if (impl_->follower) {
    VARVE_TRY(impl_->check_open());
    detail::LogCore& core = *impl_->core;
    const std::lock_guard one_at_a_time(impl_->control);
    // No refresh otherwise: the offset belongs to the epoch that the caller has read.
    if (offset.value > core.visible_end(Visible::committed))
      VARVE_TRY(impl_->follower->refresh_structure());
    // The epoch first: surviving() covers the truncations up to it, and the stored pin later ones.
    const Epoch known = epoch();
    offset.value = core.truncations.surviving(offset.value);
    auto stored = detail::pin_as_reader(core, name, offset, known, options);
    return stored ? stored : detail::in_log(*core.storage, stored.error());
  }
  VARVE_TRY(impl_->begin_change(offset, Visible::committed));
  if (impl_->core->replicated && !options.this_replica_only) {
    VARVE_TRY_ASSIGN(const auto existing, find_pin(name));
    if (!existing)
      return Error(Errc::invalid_argument,
                   "a pin would not hold the records of the other replicas; use Log::open_reader, "
                   "or set PinOptions::this_replica_only");
  }
  return impl_->report_failure(impl_->editor->pins.set(name, offset, options));
}

Result<void> Log::unpin(std::string_view name) {
  VARVE_TRY(impl_->check_open());
  std::unique_ptr<StorageLock> unused;
  if (!impl_->core->replicated) {  // a replica's readers are not among its pins
    VARVE_TRY_ASSIGN(unused, impl_->core->storage->lock_reader(name));
  }
  if (impl_->editor) return impl_->report_failure(impl_->editor->pins.remove(name));
  const std::lock_guard one_at_a_time(impl_->control);
  return detail::unpin_as_reader(*impl_->core, name);
}

Result<void> detail::allow_reader_pins(Log& log) {
  const auto& impl = LogAccess::impl(log);
  VARVE_TRY(impl.check_open());
  StorageBackend& storage = *impl.core->storage;
  VARVE_TRY_ASSIGN(const bool allowed, has_readers_file(storage));
  return allowed ? Result<void>() : create_readers_file(storage);
}

// With a `name`, the pins of other readers are left out.
Result<detail::PinList> Log::Impl::list_pins(std::string_view name) const {
  VARVE_TRY(check_open());
  auto stored = editor ? editor->pins.list_all(name) : detail::list_pins_as_reader(*core, name);
  if (!stored) return detail::in_log(*core->storage, stored.error());
  return stored;
}

Result<std::vector<NamedPin>> Log::pins() const { return impl_->list_pins({}); }

Result<std::optional<NamedPin>> Log::find_pin(std::string_view name) const {
  VARVE_TRY(impl_->check_open());
  if (const auto& editor = impl_->editor; editor && !editor->pins.find_readers().value_or(true))
    return editor->pins.find(name);
  VARVE_TRY_ASSIGN(const detail::PinList all, impl_->list_pins(name));
  return detail::find_named_pin(all, name);
}

}  // namespace varve::inline v0
