#include "c/modules.hpp"

#ifdef VARVE_C_PLUGIN
#include <dlfcn.h>
#endif

namespace varve::inline v0::c {

const Modules& modules() {
#ifdef VARVE_C_PLUGIN
  static const Modules loaded = [] {
    void* const plugin = ::dlopen(VARVE_C_PLUGIN, RTLD_NOW | RTLD_LOCAL);
    const void* table = plugin != nullptr ? ::dlsym(plugin, "varve_c_module_table") : nullptr;
    return table != nullptr ? *static_cast<const Modules*>(table) : Modules();
  }();
  return loaded;
#else
  return varve_c_module_table;
#endif
}

Error missing_module(const std::string& feature, const std::string& option) {
  std::string message =
      feature + " is not available; build varve with VARVE_WITH_" + option + "=ON";
#ifdef VARVE_C_PLUGIN
  message += ", or install the libvarve-modules package that has " VARVE_C_PLUGIN;
#endif
  return {Errc::invalid_argument, message};
}

}  // namespace varve::inline v0::c
