// The use and retirement of encryption keys.
#include "c/keys.hpp"

#include "c/handle.hpp"
#include "c/status.hpp"

namespace c = varve::c;

VARVE_C_EXPORT int varve_key_usage(const varve_log* log, uint32_t id, uint64_t* uses) {
  if (log == nullptr || uses == nullptr) return c::fail_null(__func__, "log and uses");
  return c::shielded([&] {
    const auto counted = c::uses_of_key(log->log, id);
    if (counted) *uses = *counted;
    return c::status_of(counted);
  });
}

VARVE_C_EXPORT int varve_key_retire(varve_log* log, uint32_t id) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] { return c::status_of(log->log.retire_key(id)); });
}
