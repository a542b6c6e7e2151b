// The thread hook and the signal handler of the C API.
#include "varve/embedding.hpp"

#include <string>

#include "c/status.hpp"

namespace c = varve::c;

VARVE_C_EXPORT int varve_set_thread_hook(varve_thread_hook hook, void* context) {
  return c::shielded([&]() -> int {
    const auto call = [=](std::string_view name) { hook(context, std::string(name).c_str()); };
    varve::set_thread_hook(hook != nullptr ? varve::ThreadHook(call) : nullptr);
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_restore_sigbus_handler() {
  return c::shielded([] { return c::status_of(varve::restore_sigbus_handler()); });
}
