// Opening, closing, offsets and truncation.
#include <chrono>
#include <memory>
#include <utility>

#include "c/handle.hpp"
#include "c/settings.hpp"
#include "c/status.hpp"

namespace c = varve::c;

VARVE_C_EXPORT int varve_open(const char* directory, const char* const* settings, varve_log** log) {
  return varve_open_with(directory, settings, nullptr, log);
}

VARVE_C_EXPORT int varve_open_with(const char* directory, const char* const* settings,
                                   const varve_options* options, varve_log** log) {
  if (log != nullptr) *log = nullptr;
  if (directory == nullptr || log == nullptr)
    return c::fail_null("varve_open", "directory and log");
  return c::shielded([&]() -> int {
    auto parsed =
        c::parse_settings(settings, options != nullptr ? options->options : varve::Options());
    if (!parsed) return c::fail(parsed.error());
    const varve::Access access = parsed->access;
    auto opened = varve::Log::open(directory, std::move(*parsed));
    if (!opened) return c::fail(opened.error());
    *log = new varve_log{std::move(*opened), access};
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_close(varve_log* log) {
  if (log == nullptr) return VARVE_OK;
  const std::unique_ptr<varve_log> owned(log);
  return varve_shutdown(log);
}

VARVE_C_EXPORT int varve_shutdown(varve_log* log) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] { return c::status_of(log->log.close()); });
}

VARVE_C_EXPORT int varve_sync(varve_log* log) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] { return c::status_of(log->log.sync()); });
}

VARVE_C_EXPORT uint64_t varve_start_offset(const varve_log* log) {
  return log == nullptr ? 0 : log->log.start_offset().value;
}

VARVE_C_EXPORT uint64_t varve_end_offset(const varve_log* log) {
  return log == nullptr ? 0 : log->log.end_offset().value;
}

VARVE_C_EXPORT uint64_t varve_durable_offset(const varve_log* log) {
  return log == nullptr ? 0 : log->log.durable_offset().value;
}

VARVE_C_EXPORT uint32_t varve_epoch(const varve_log* log) {
  return log == nullptr ? 0 : log->log.epoch().value;
}

VARVE_C_EXPORT int varve_find_time(const varve_log* log, int64_t timestamp_ms, uint64_t* offset) {
  if (log == nullptr || offset == nullptr) return c::fail_null(__func__, "log and offset");
  return c::shielded([&] {
    const auto found = log->log.find(varve::Timestamp(std::chrono::milliseconds(timestamp_ms)));
    if (found) *offset = found->value;
    return c::status_of(found);
  });
}

VARVE_C_EXPORT int varve_find_append_time(const varve_log* log, int64_t append_time_ms,
                                          uint64_t* offset) {
  if (log == nullptr || offset == nullptr) return c::fail_null(__func__, "log and offset");
  return c::shielded([&] {
    const auto found =
        log->log.find_append_time(varve::Timestamp(std::chrono::milliseconds(append_time_ms)));
    if (found) *offset = found->value;
    return c::status_of(found);
  });
}

VARVE_C_EXPORT int varve_truncate_prefix(varve_log* log, uint64_t new_start) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] { return c::status_of(log->log.truncate_prefix({new_start})); });
}

VARVE_C_EXPORT int varve_truncate_suffix(varve_log* log, uint64_t new_end) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] { return c::status_of(log->log.truncate_suffix({new_end})); });
}
