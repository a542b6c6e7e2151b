// Readers of the C API.
#include <chrono>
#include <optional>
#include <vector>

#include "c/handle.hpp"
#include "c/status.hpp"
#include "varve/detail/base/deadline.hpp"

struct varve_reader {  // NOLINT(readability-identifier-naming): c.h names it
  varve::Reader reader;
  varve_record_view view{};
  std::vector<varve_header> headers{};  // of `view`
};

namespace varve::inline v0::c {
namespace {

// What a reader returns points into a frame, so the data of an empty value is not null.
varve_bytes from_bytes(const std::optional<Bytes>& from) {
  return from ? varve_bytes{from->data(), from->size()} : varve_bytes{};
}

[[gnu::noinline]] int show_headers(varve_reader& self) noexcept {
  const RecordView& record = self.reader.record();
  const int status = shielded([&]() -> int {
    self.headers.clear();
    for (const Header& header : record.headers)
      self.headers.push_back({{header.name.data(), header.name.size()}, from_bytes(header.value)});
    return VARVE_OK;
  });
  if (status != VARVE_OK) self.reader.seek(record.offset);  // or the caller would miss the record
  self.view.headers = self.headers.data();
  self.view.header_count = self.headers.size();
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

}  // namespace
}  // namespace varve::inline v0::c

namespace c = varve::c;

VARVE_C_EXPORT int varve_reader_open(const varve_log* log, uint64_t from, uint32_t flags,
                                     varve_reader** reader) {
  if (reader != nullptr) *reader = nullptr;
  if (log == nullptr || reader == nullptr) return c::fail_null(__func__, "log and reader");
  if (flags > VARVE_READ_DURABLE)
    return c::fail(VARVE_ERROR_INVALID_ARGUMENT,
                   "invalid argument: flags must be 0 or VARVE_READ_DURABLE");
  return c::shielded([&]() -> int {
    const auto visible = flags != 0 ? varve::Visible::durable : varve::Visible::committed;
    *reader = new varve_reader{log->log.reader({from}, {.visible = visible})};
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
    view.offset = from.offset.value;
    view.key = c::from_bytes(from.key);
    view.value = c::from_bytes(from.value);
    view.header_count = 0;
    view.timestamp_ms = from.timestamp.time_since_epoch().count();
    view.append_time_ms = from.append_time.time_since_epoch().count();
    view.epoch = from.epoch.value;
    if (!from.headers.empty()) [[unlikely]] {
      if (const int status = c::show_headers(*reader)) return status;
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
