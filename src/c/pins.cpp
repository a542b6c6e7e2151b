// Named pins of the C API.
#include <chrono>

#include "c/handle.hpp"
#include "c/status.hpp"

namespace c = varve::c;

VARVE_C_EXPORT int varve_pin_set(varve_log* log, const char* name, uint64_t offset,
                                 int64_t expire_after_ms) {
  if (log == nullptr || name == nullptr) return c::fail_null(__func__, "log and name");
  varve::PinOptions options;
  if (expire_after_ms != VARVE_PIN_KEEP_EXPIRY)
    options.expire_after = std::chrono::milliseconds(expire_after_ms);
  return c::shielded([&] { return c::status_of(log->log.pin(name, {offset}, options)); });
}

VARVE_C_EXPORT int varve_pin_get(const varve_log* log, const char* name, uint64_t* offset) {
  if (log == nullptr || name == nullptr || offset == nullptr)
    return c::fail_null(__func__, "log, name and offset");
  return c::shielded([&]() -> int {
    const auto found = log->log.find_pin(name);
    if (!found.has_value()) return c::fail(found.error());
    if (!*found) return VARVE_NOT_FOUND;
    *offset = (*found)->offset.value;
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_pin_remove(varve_log* log, const char* name) {
  if (log == nullptr || name == nullptr) return c::fail_null(__func__, "log and name");
  return c::shielded([&] { return c::status_of(log->log.unpin(name)); });
}

VARVE_C_EXPORT int varve_pin_list(const varve_log* log, varve_pin_visitor visit, void* context) {
  if (log == nullptr || visit == nullptr) return c::fail_null(__func__, "log and visit");
  return c::shielded([&]() -> int {
    const auto pins = log->log.pins();
    if (!pins) return c::fail(pins.error());
    for (const varve::NamedPin& pin : *pins) {
      const varve_pin shown{pin.name.c_str(), pin.offset.value,
                            pin.updated.time_since_epoch().count(), pin.expire_after.count()};
      visit(context, &shown);
    }
    return VARVE_OK;
  });
}
