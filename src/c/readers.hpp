// What the readers and the shared readers of the C API have in common.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "c/convert.hpp"
#include "c/status.hpp"
#include "varve/log.hpp"

struct varve_watch {  // NOLINT(readability-identifier-naming): c.h names it
  varve::Watch watch;
};

namespace varve::inline v0::c {

inline Result<Reader> open_named(Log& log, const char* name, uint64_t start, uint32_t flags,
                                 int64_t expire_after_ms) {
  constexpr uint32_t commit_os = VARVE_COMMIT_OS;
  if ((flags & ~commit_os) > VARVE_READ_DURABLE)
    return Error(Errc::invalid_argument,
                 "flags may have only VARVE_READ_DURABLE and VARVE_COMMIT_OS");
  NamedReaderOptions options{.expire_after = expiry_of(expire_after_ms),
                             .ack = (flags & commit_os) != 0 ? Ack::os : Ack::disk};
  if ((flags & VARVE_READ_DURABLE) != 0) options.visible = Visible::durable;
  if (start != VARVE_FROM_START) options.start = Offset{start};
  return log.open_reader(name, options);
}

template <class Start>
int store_watch(varve_watch** watch, Start start) {
  auto handle = std::make_unique<varve_watch>();
  auto started = start();
  if (!started) return fail(started.error());
  handle->watch = std::move(*started);
  *watch = handle.release();
  return VARVE_OK;
}

}  // namespace varve::inline v0::c
