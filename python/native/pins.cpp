// Named pins, and the positions of named readers.
#include <optional>
#include <string>
#include <vector>

#include "arguments.hpp"
#include "binding.hpp"
#include "module.hpp"

namespace varve::inline v0::python {
namespace {

void set_pin(const SharedLog& log, PyObject* name, PyObject* offset, PyObject* expire_after_ms) {
  const std::string pin = to_text(name);
  const Offset at = to_offset(offset, "offset");
  const PinOptions options{.expire_after = to_expiry(expire_after_ms)};
  without_gil([&] { log->pin(pin, at, options).value(); });
}

std::optional<Offset> find_pin(const SharedLog& log, PyObject* name) {
  const std::string pin = to_text(name);
  const auto found = without_gil([&] { return log->find_pin(pin); }).value();
  return found ? std::optional(found->offset) : std::nullopt;
}

template <Result<void> (Log::*Remove)(std::string_view)>
Result<void> remove_named(const SharedLog& log, PyObject* name) {
  const std::string pin = to_text(name);
  return without_gil([&] { return (*log.*Remove)(pin); });
}

template <Result<std::vector<NamedPin>> (Log::*List)() const>
Ref list_pins(const SharedLog& log) {
  return list_of(without_gil([&] { return (*log.*List)(); }).value(), [](const NamedPin& pin) {
    return tuple_of(to_str(pin.name), pin.offset, pin.updated.time_since_epoch().count(),
                    pin.expire_after.count());
  });
}

}  // namespace

void add_pins(PyObject* module) {
  add_function<set_pin>(module, "pin");
  add_function<find_pin>(module, "find_pin");
  add_function<remove_named<&Log::unpin>>(module, "unpin");
  add_function<remove_named<&Log::remove_reader>>(module, "remove_reader");
  add_function<list_pins<&Log::pins>>(module, "pins");
  add_function<list_pins<&Log::readers>>(module, "readers");
}

}  // namespace varve::inline v0::python
