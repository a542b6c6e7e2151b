// The use and retirement of encryption keys.
#include "c/handle.hpp"
#include "c/status.hpp"

namespace c = varve::c;

VARVE_C_EXPORT int varve_key_usage(const varve_log* log, uint32_t id, uint64_t* uses) {
  if (log == nullptr || uses == nullptr) return c::fail_null(__func__, "log and uses");
  return c::shielded([&]() -> int {
    const auto all = log->log.key_usage();
    if (!all) return c::fail(all.error());
    *uses = 0;
    for (const varve::KeyUsage& usage : *all)
      if (usage.key.id == id)
        *uses += usage.records + (usage.checkpoint ? 1 : 0) + (usage.values ? 1 : 0);
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_key_retire(varve_log* log, uint32_t id) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] { return c::status_of(log->log.retire_key(id)); });
}
