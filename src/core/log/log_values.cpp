// The functions of varve/values.hpp.
#include <mutex>
#include <string>
#include <utility>

#include "log/log_impl.hpp"
#include "maintenance/value_file.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/values.hpp"

namespace varve::inline v0 {

using namespace detail;

namespace {

constexpr std::size_t value_name_bytes_max = 255;

std::optional<std::string> find_value(const ValueMap& values, std::string_view name) {
  const auto found = values.find(name);
  return found == values.end() ? std::nullopt : std::optional(found->second);
}

// Returns use(file, values) for a writer, and fails the log if the file has failed.
template <class T, class Use>
Result<T> with_values(const Log& log, const Use& use) {
  auto& impl = LogAccess::impl(log);
  LogCore& core = *impl.core;
  const auto locked = [&]() -> Result<T> {
    const std::lock_guard lock(impl.values_mutex);
    VARVE_TRY(impl.appender->check_open());
    ValueFile& file = impl.values ? *impl.values : impl.values.emplace(*core.storage, core.log);
    const auto values = file.load();
    Result<T> result = values ? use(file, **values) : values.error();
    if (result.has_value()) return result;
    if (!file.has_failed()) return in_log(*core.storage, result.error());
    core.fail(result.error());
    return core.failure.answer();
  };
  return impl.report_failure(locked());
}

}  // namespace

Result<void> store_value(Log& log, std::string_view name, std::optional<Bytes> value) {
  VARVE_TRY(LogAccess::impl(log).check_writable());
  if (name.empty() || name.size() > value_name_bytes_max)
    return Error(Errc::invalid_argument, "the name of a value must have 1 to 255 bytes, not " +
                                             std::to_string(name.size()));
  return with_values<void>(log, [&](ValueFile& file, ValueMap values) {
    if (value)
      values[std::string(name)] = text(*value);
    else
      values.erase(std::string(name));
    return file.store(std::move(values));
  });
}

Result<std::optional<std::string>> load_value(const Log& log, std::string_view name) {
  using Found = std::optional<std::string>;
  const auto& impl = LogAccess::impl(log);
  VARVE_TRY(impl.check_open());
  if (impl.appender)
    return with_values<Found>(log, [&](const ValueFile&, const ValueMap& values) {
      return Result<Found>(find_value(values, name));
    });
  const auto values = read_values(*impl.core->storage, impl.core->log);
  if (!values) return in_log(*impl.core->storage, values.error());
  return find_value(*values, name);
}

}  // namespace varve::inline v0
