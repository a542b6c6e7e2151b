// Named pins of the C API.
#include <memory>
#include <utility>
#include <vector>

#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/status.hpp"

struct varve_pins {  // NOLINT(readability-identifier-naming): c.h names it
  std::vector<varve::NamedPin> pins;
  std::vector<varve_pin> views{};  // of `pins`
};

namespace varve::inline v0::c {
namespace {

varve_pin view_of(const NamedPin& pin) {
  return {pin.name.c_str(), pin.offset.value, pin.updated.time_since_epoch().count(),
          pin.expire_after.count()};
}

int store_pins(Result<std::vector<NamedPin>> from, varve_pins** pins) {
  if (!from) return fail(from.error());
  auto list = std::make_unique<varve_pins>(varve_pins{std::move(*from)});
  list->views.reserve(list->pins.size());
  for (const NamedPin& pin : list->pins) list->views.push_back(view_of(pin));
  *pins = list.release();
  return VARVE_OK;
}

}  // namespace
}  // namespace varve::inline v0::c

namespace c = varve::c;

VARVE_C_EXPORT int varve_pin_set(varve_log* log, const char* name, uint64_t offset,
                                 int64_t expire_after_ms) {
  if (log == nullptr || name == nullptr) return c::fail_null(__func__, "log and name");
  const varve::PinOptions options{.expire_after = c::expiry_of(expire_after_ms)};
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
      const varve_pin shown = c::view_of(pin);
      visit(context, &shown);
    }
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_log_pins(const varve_log* log, varve_pins** pins) {
  if (pins != nullptr) *pins = nullptr;
  if (log == nullptr || pins == nullptr) return c::fail_null(__func__, "log and pins");
  return c::shielded([&] { return c::store_pins(log->log.pins(), pins); });
}

VARVE_C_EXPORT int varve_log_readers(const varve_log* log, varve_pins** readers) {
  if (readers != nullptr) *readers = nullptr;
  if (log == nullptr || readers == nullptr) return c::fail_null(__func__, "log and readers");
  return c::shielded([&] { return c::store_pins(log->log.readers(), readers); });
}

VARVE_C_EXPORT int varve_log_remove_reader(varve_log* log, const char* name) {
  if (log == nullptr || name == nullptr) return c::fail_null(__func__, "log and name");
  return c::shielded([&] { return c::status_of(log->log.remove_reader(name)); });
}

VARVE_C_EXPORT void varve_pins_free(varve_pins* pins) { delete pins; }

VARVE_C_EXPORT const varve_pin* varve_pins_at(const varve_pins* pins, size_t index) {
  return pins != nullptr && index < pins->views.size() ? &pins->views[index] : nullptr;
}
