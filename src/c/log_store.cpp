// The functions of varve/c/log_store.h.
#include "varve/log_store.hpp"

#include <cstring>
#include <utility>

#include "c/completions.hpp"
#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/status.hpp"
#include "varve/values.hpp"

namespace c = varve::c;

VARVE_C_EXPORT int varve_value_store(varve_log* log, const char* name, varve_bytes value) {
  return varve_value_store_binary(log, {name, name != nullptr ? std::strlen(name) : 0}, value);
}

VARVE_C_EXPORT int varve_value_store_binary(varve_log* log, varve_bytes name, varve_bytes value) {
  if (log == nullptr || name.data == nullptr)
    return c::fail_null("varve_value_store", "log and name");
  if (!c::is_valid(value))
    return c::fail(VARVE_ERROR_INVALID_ARGUMENT,
                   "invalid argument: the value has a size but no data");
  return c::shielded([&] {
    return c::status_of(varve::store_value(log->log, c::to_name(name), c::to_bytes(value)));
  });
}

VARVE_C_EXPORT int varve_value_load(const varve_log* log, const char* name, void* buffer,
                                    size_t capacity, size_t* size) {
  return varve_value_load_binary(log, {name, name != nullptr ? std::strlen(name) : 0}, buffer,
                                 capacity, size);
}

VARVE_C_EXPORT int varve_value_load_binary(const varve_log* log, varve_bytes name, void* buffer,
                                           size_t capacity, size_t* size) {
  if (size != nullptr) *size = 0;
  if (log == nullptr || name.data == nullptr || size == nullptr ||
      (buffer == nullptr && capacity != 0))
    return c::fail_null("varve_value_load", "log, name, buffer and size");
  return c::shielded([&]() -> int {
    const auto found = varve::load_value(log->log, c::to_name(name));
    if (!found.has_value()) return c::fail(found.error());
    if (!*found) return VARVE_NOT_FOUND;
    *size = (*found)->size();
    if (capacity != 0) (*found)->copy(static_cast<char*>(buffer), capacity);
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_sync_async(varve_log* log, varve_sync_handler done, void* context) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] {
    varve::SyncHandler handler;
    if (done != nullptr) {
      handler = [done, context](const varve::Result<void>& synced) {
        done(context, c::status_of(synced));
      };
    }
    return c::status_of(varve::sync_async(log->log, std::move(handler)));
  });
}

VARVE_C_EXPORT int varve_completions_sync(varve_completions* completions, uint64_t tag,
                                          varve_log* log) {
  if (completions == nullptr || log == nullptr)
    return c::fail_null(__func__, "completions and log");
  return c::shielded(
      [&] { return c::status_of(varve::sync_async(log->log, completions->watch_handler(tag))); });
}

VARVE_C_EXPORT int varve_restart_at(varve_log* log, uint64_t offset) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] { return c::status_of(varve::restart_at(log->log, {offset})); });
}
