// Readers and watches of the C API.
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "c/completions.hpp"
#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/readers.hpp"
#include "c/record_block.hpp"
#include "c/record_copy.hpp"
#include "c/start_gate.hpp"
#include "c/status.hpp"
#include "c/until.hpp"
#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/log_handle.hpp"

struct varve_reader {  // NOLINT(readability-identifier-naming): c.h names it
  varve::Reader reader;
  bool is_newest_first = false;
  varve_record_view view{};
  std::vector<varve_header> headers{};  // of `view`
  varve::c::RecordBlock block{};
};

namespace varve::inline v0::c {
namespace {

[[gnu::noinline]] int load_headers(varve_reader& self) noexcept {
  const RecordView& record = self.reader.record();
  const int status = shielded([&]() -> int {
    show_headers(record, self.headers, self.view);
    return VARVE_OK;
  });
  // Or the caller would miss the record.
  if (status != VARVE_OK) self.reader.seek(record.offset + (self.is_newest_first ? 1 : 0));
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

int fill_block(varve_reader& self) {
  Reader& reader = self.reader;
  RecordBlock& block = self.block;
  while (reader.advance()) {
    block.add(reader.record());
    if (block.full()) return VARVE_OK;
  }
  const auto status = reader.status();
  if (block.empty()) return status ? VARVE_END : fail(status.error());
  // After an error of the disk, the last records may have been copied as zeros.
  if (!status && status.error().code().category() != error_category()) return fail(status.error());
  // The next call meets the error again. Only damage and gaps have moved the reader.
  const Offset after = block.last() + (self.is_newest_first ? 0 : 1);
  if (reader.next_offset() != after || (!status && status.error() == Errc::corrupt))
    reader.seek(after);
  return VARVE_OK;
}

int open_unnamed(const Log& log, Offset from, std::optional<Offset> until, uint32_t flags,
                 varve_reader** reader) {
  constexpr uint32_t backwards = VARVE_READ_NEWEST_FIRST;
  const bool newest_first = (flags & backwards) != 0;
  const auto visible = visible_of(flags & ~backwards);
  if (!visible) return fail(visible.error());
  const ReadOptions options{until, *visible, newest_first};
  if (const auto valid = check_until(from, "from", options); !valid) return fail(valid.error());
  *reader = new varve_reader{log.reader(from, options), newest_first};
  return VARVE_OK;
}

template <class Start>
int start_watch(varve_watch_handler ready, void* context, varve_watch** watch, Start start) {
  return shielded([&] {
    const StartGate gate;
    const auto handler = [ready, context, pass = gate.waiter()](const Result<void>& result) {
      pass();
      ready(context, status_of(result));
    };
    return store_watch(watch, [&] { return start(handler); });
  });
}

}  // namespace
}  // namespace varve::inline v0::c

namespace c = varve::c;

VARVE_C_EXPORT int varve_reader_open(const varve_log* log, uint64_t from, uint32_t flags,
                                     varve_reader** reader) {
  if (reader != nullptr) *reader = nullptr;
  if (log == nullptr || reader == nullptr) return c::fail_null(__func__, "log and reader");
  return c::shielded(
      [&] { return c::open_unnamed(log->log, {from}, std::nullopt, flags, reader); });
}

VARVE_C_EXPORT int varve_reader_open_until(const varve_log* log, uint64_t from, uint64_t until,
                                           uint32_t flags, varve_reader** reader) {
  if (reader != nullptr) *reader = nullptr;
  if (log == nullptr || reader == nullptr) return c::fail_null(__func__, "log and reader");
  return c::shielded(
      [&] { return c::open_unnamed(log->log, {from}, varve::Offset{until}, flags, reader); });
}

VARVE_C_EXPORT int varve_read_one(const varve_log* log, uint64_t offset,
                                  const varve_record_view** record) {
  if (record != nullptr) *record = nullptr;
  if (log == nullptr || record == nullptr) return c::fail_null(__func__, "log and record");
  return c::shielded([&]() -> int {
    auto found = log->log.read({offset});
    if (!found) return c::fail(found.error());
    *record = new c::RecordCopy(std::move(*found));
    return VARVE_OK;
  });
}

VARVE_C_EXPORT void varve_record_free(const varve_record_view* record) {
  delete static_cast<const c::RecordCopy*>(record);
}

VARVE_C_EXPORT int varve_log_open_reader(varve_log* log, const char* name, uint64_t start,
                                         uint32_t flags, int64_t expire_after_ms,
                                         varve_reader** reader) {
  if (reader != nullptr) *reader = nullptr;
  if (log == nullptr || name == nullptr || reader == nullptr)
    return c::fail_null(__func__, "log, name and reader");
  return c::shielded([&]() -> int {
    auto opened = c::open_named(log->log, name, start, flags, expire_after_ms);
    if (!opened) return c::fail(opened.error());
    *reader = new varve_reader{std::move(*opened)};
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_reader_commit(varve_reader* reader) {
  if (reader == nullptr) return c::fail_null(__func__, "reader");
  return c::shielded([&] { return c::status_of(reader->reader.commit()); });
}

VARVE_C_EXPORT int varve_reader_commit_at(varve_reader* reader, uint64_t offset) {
  if (reader == nullptr) return c::fail_null(__func__, "reader");
  return c::shielded([&] { return c::status_of(reader->reader.commit({offset})); });
}

VARVE_C_EXPORT uint64_t varve_reader_dropped(const varve_reader* reader) {
  return reader == nullptr ? 0 : reader->reader.dropped();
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

VARVE_C_EXPORT int varve_reader_next_block(varve_reader* reader, size_t count_max, size_t bytes_max,
                                           const varve_record_block** block) {
  if (block != nullptr) *block = nullptr;
  if (reader == nullptr || block == nullptr) return c::fail_null(__func__, "reader and block");
  if (count_max == 0)
    return c::fail(VARVE_ERROR_INVALID_ARGUMENT, "invalid argument: count_max must be at least 1");
  const varve::Offset from = reader->reader.next_offset();
  reader->block.reset(count_max, bytes_max);
  const int status = c::shielded([&] { return c::fill_block(*reader); });
  if (status == VARVE_OK) *block = &reader->block.view();
  if (status < 0 || status == VARVE_ERROR_INTERNAL) reader->reader.seek(from);
  return status;
}

VARVE_C_EXPORT int varve_wait_readable(const varve_log* log, uint64_t offset, uint32_t flags,
                                       int64_t timeout_ms) {
  using std::chrono::milliseconds;
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&]() -> int {
    const auto visible = c::visible_of(flags);
    if (!visible) return c::fail(visible.error());
    const auto ready = varve::detail::wait_to_read(
        log->log, {offset}, {.visible = *visible},
        timeout_ms < 0 ? milliseconds::max() : milliseconds(timeout_ms));
    if (!ready.has_value()) return c::fail(ready.error());
    return *ready ? VARVE_OK : VARVE_END;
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

VARVE_C_EXPORT int varve_reader_at_batch_end(const varve_reader* reader) {
  return reader != nullptr && reader->reader.at_batch_end() ? 1 : 0;
}

VARVE_C_EXPORT int varve_reader_at_end(const varve_reader* reader) {
  return reader != nullptr && reader->reader.at_end() ? 1 : 0;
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

VARVE_C_EXPORT int varve_completions_watch_reader(varve_completions* completions, uint64_t tag,
                                                  const varve_reader* reader, varve_watch** watch) {
  if (watch != nullptr) *watch = nullptr;
  if (completions == nullptr || reader == nullptr || watch == nullptr)
    return c::fail_null(__func__, "completions, reader and watch");
  return c::shielded([&] {
    return c::store_watch(watch,
                          [&] { return reader->reader.watch(completions->watch_handler(tag)); });
  });
}

VARVE_C_EXPORT int varve_completions_watch_room(varve_completions* completions, uint64_t tag,
                                                const varve_log* log, varve_watch** watch) {
  if (watch != nullptr) *watch = nullptr;
  if (completions == nullptr || log == nullptr || watch == nullptr)
    return c::fail_null(__func__, "completions, log and watch");
  return c::shielded([&] {
    return c::store_watch(watch,
                          [&] { return log->log.watch_room(completions->watch_handler(tag)); });
  });
}

VARVE_C_EXPORT void varve_watch_close(varve_watch* watch) { delete watch; }
