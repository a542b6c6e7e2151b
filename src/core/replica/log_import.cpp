#include "varve/detail/base/log_import.hpp"

#include <utility>

#include "log/log_impl.hpp"
#include "maintenance/pin_file.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/system_error.hpp"

namespace varve::inline v0::detail {

Epoch epoch_to_continue(const Log& source, const Options& options) {
  if (options.epoch == CopyEpoch::next) return source.epoch();
  return {epoch_of_copy(source.epoch().value, random_bits(options.environment.get()))};
}

Result<bool> is_reader_position(const Log& source, std::string_view name) {
  const auto status = LogAccess::impl(source).core->storage->stat(reader_pin_file(name));
  if (!status && !is_missing(status.error())) return status.error();
  return status.has_value();
}

Result<void> import_values(const Log& source, Log& target) {
  const LogCore& core = *LogAccess::impl(source).core;
  auto packed = read_values(*core.storage, core.log);
  if (!packed) return in_log(*core.storage, packed.error());
  if (!packed->exists()) return {};
  return LogAccess::impl(target).import_values(*std::move(packed));
}

}  // namespace varve::inline v0::detail
