// Readers and watches of the C API.
#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/start_gate.hpp"
#include "c/status.hpp"
#include "varve/detail/base/deadline.hpp"

struct varve_reader {  // NOLINT(readability-identifier-naming): c.h names it
  varve::Reader reader;
  varve_record_view view{};
  std::vector<varve_header> headers{};  // of `view`
};

struct varve_watch {  // NOLINT(readability-identifier-naming): c.h names it
  varve::Watch watch;
};

namespace varve::inline v0::c {
namespace {

[[gnu::noinline]] int load_headers(varve_reader& self) noexcept {
  const RecordView& record = self.reader.record();
  const int status = shielded([&]() -> int {
    show_headers(record, self.headers, self.view);
    return VARVE_OK;
  });
  if (status != VARVE_OK) self.reader.seek(record.offset);  // or the caller would miss the record
  return status;
}

// Waits until the reader has moved to a record.
[[gnu::noinline]] int await_record(Reader& reader, int64_t timeout_ms) {
  using std::chrono::milliseconds;
  if (const auto status = reader.status(); !status) return fail(status.error());
  if (timeout_ms == 0) return VARVE_END;
  const detail::Deadline deadline =
      timeout_ms < 0 ? std::nullopt : detail::deadline_after(milliseconds(timeout_ms));
  // More than once if the new offsets have no records.
  for (;;) {
    const auto ready = reader.wait(
        deadline ? std::chrono::ceil<milliseconds>(*deadline - std::chrono::steady_clock::now())
                 : milliseconds::max());
    if (!ready.has_value()) return fail(ready.error());
    if (!*ready) return VARVE_END;
    if (reader.advance()) return VARVE_OK;
    if (const auto status = reader.status(); !status) return fail(status.error());
  }
}

template <class Start>
int start_watch(varve_watch_handler ready, void* context, varve_watch** watch, Start start) {
  return shielded([&]() -> int {
    auto handle = std::make_unique<varve_watch>();
    const StartGate gate;
    auto started = start([ready, context, pass = gate.waiter()](const Result<void>& result) {
      pass();
      ready(context, status_of(result));
    });
    if (!started) return fail(started.error());
    handle->watch = std::move(*started);
    *watch = handle.release();
    return VARVE_OK;
  });
}

}  // namespace
}  // namespace varve::inline v0::c

namespace c = varve::c;

VARVE_C_EXPORT int varve_reader_open(const varve_log* log, uint64_t from, uint32_t flags,
                                     varve_reader** reader) {
  if (reader != nullptr) *reader = nullptr;
  if (log == nullptr || reader == nullptr) return c::fail_null(__func__, "log and reader");
  return c::shielded([&]() -> int {
    const auto visible = c::visible_of(flags);
    if (!visible) return c::fail(visible.error());
    *reader = new varve_reader{log->log.reader({from}, {.visible = *visible})};
    return VARVE_OK;
  });
}

VARVE_C_EXPORT void varve_reader_close(varve_reader* reader) { delete reader; }

VARVE_C_EXPORT int varve_reader_next(varve_reader* reader, int64_t timeout_ms,
                                     const varve_record_view** record) {
  if (record != nullptr) *record = nullptr;
  if (reader == nullptr || record == nullptr) return c::fail_null(__func__, "reader and record");
  return c::shielded([&]() -> int {
    if (!reader->reader.advance()) [[unlikely]] {
      if (const int status = c::await_record(reader->reader, timeout_ms)) return status;
    }
    const varve::RecordView& from = reader->reader.record();
    varve_record_view& view = reader->view;
    c::show(from, view);
    if (!from.headers.empty()) [[unlikely]] {
      if (const int status = c::load_headers(*reader)) return status;
    }
    *record = &view;
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_reader_seek(varve_reader* reader, uint64_t offset) {
  if (reader == nullptr) return c::fail_null(__func__, "reader");
  reader->reader.seek({offset});
  return VARVE_OK;
}

VARVE_C_EXPORT uint64_t varve_reader_offset(const varve_reader* reader) {
  return reader == nullptr ? 0 : reader->reader.next_offset().value;
}

VARVE_C_EXPORT int varve_reader_watch(const varve_reader* reader, varve_watch_handler ready,
                                      void* context, varve_watch** watch) {
  if (watch != nullptr) *watch = nullptr;
  if (reader == nullptr || ready == nullptr || watch == nullptr)
    return c::fail_null(__func__, "reader, ready and watch");
  return c::start_watch(ready, context, watch, [&](const varve::WatchHandler& handler) {
    return reader->reader.watch(handler);
  });
}

VARVE_C_EXPORT int varve_watch_room(const varve_log* log, varve_watch_handler ready, void* context,
                                    varve_watch** watch) {
  if (watch != nullptr) *watch = nullptr;
  if (log == nullptr || ready == nullptr || watch == nullptr)
    return c::fail_null(__func__, "log, ready and watch");
  return c::start_watch(ready, context, watch, [&](const varve::WatchHandler& handler) {
    return log->log.watch_room(handler);
  });
}

VARVE_C_EXPORT void varve_watch_close(varve_watch* watch) { delete watch; }
