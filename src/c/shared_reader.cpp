// The shared readers of the C API.
#include "varve/shared_reader.hpp"

#include <chrono>
#include <utility>

#include "c/completions.hpp"
#include "c/handle.hpp"
#include "c/readers.hpp"
#include "c/record_copy.hpp"
#include "c/status.hpp"

struct varve_shared_reader {  // NOLINT(readability-identifier-naming): c.h names it
  varve::SharedReader reader;
};

namespace c = varve::c;

VARVE_C_EXPORT int varve_shared_reader_open(varve_log* log, const char* name, uint64_t start,
                                            uint32_t flags, int64_t expire_after_ms,
                                            varve_shared_reader** reader) {
  if (reader != nullptr) *reader = nullptr;
  if (log == nullptr || name == nullptr || reader == nullptr)
    return c::fail_null(__func__, "log, name and reader");
  return c::shielded([&]() -> int {
    auto opened = c::open_named(log->log, name, start, flags, expire_after_ms);
    if (!opened) return c::fail(opened.error());
    *reader = new varve_shared_reader{varve::SharedReader(std::move(*opened))};
    return VARVE_OK;
  });
}

VARVE_C_EXPORT void varve_shared_reader_close(varve_shared_reader* reader) { delete reader; }

VARVE_C_EXPORT int varve_shared_reader_take(varve_shared_reader* reader, int64_t timeout_ms,
                                            const varve_record_view** job) {
  using std::chrono::milliseconds;
  if (job != nullptr) *job = nullptr;
  if (reader == nullptr || job == nullptr) return c::fail_null(__func__, "reader and job");
  return c::shielded([&]() -> int {
    auto taken =
        reader->reader.take(timeout_ms < 0 ? milliseconds::max() : milliseconds(timeout_ms));
    if (!taken.has_value()) return c::fail(taken.error());
    if (!*taken) return VARVE_END;
    *job = new c::RecordCopy(std::move(**taken));
    return VARVE_OK;
  });
}

VARVE_C_EXPORT void varve_job_free(const varve_record_view* job) { varve_record_free(job); }

VARVE_C_EXPORT int varve_shared_reader_done(varve_shared_reader* reader, uint64_t offset) {
  if (reader == nullptr) return c::fail_null(__func__, "reader");
  return c::shielded([&] { return c::status_of(reader->reader.done({offset})); });
}

VARVE_C_EXPORT int varve_shared_reader_skip_to(varve_shared_reader* reader, uint64_t offset) {
  if (reader == nullptr) return c::fail_null(__func__, "reader");
  return c::shielded([&] { return c::status_of(reader->reader.skip_to({offset})); });
}

VARVE_C_EXPORT void varve_shared_reader_stop(varve_shared_reader* reader) {
  if (reader != nullptr) reader->reader.stop();
}

VARVE_C_EXPORT uint64_t varve_shared_reader_dropped(const varve_shared_reader* reader) {
  return reader == nullptr ? 0 : reader->reader.dropped();
}

VARVE_C_EXPORT int varve_completions_watch_shared_reader(varve_completions* completions,
                                                         uint64_t tag,
                                                         const varve_shared_reader* reader,
                                                         varve_watch** watch) {
  if (watch != nullptr) *watch = nullptr;
  if (completions == nullptr || reader == nullptr || watch == nullptr)
    return c::fail_null(__func__, "completions, reader and watch");
  return c::shielded([&] {
    return c::store_watch(watch,
                          [&] { return reader->reader.watch(completions->watch_handler(tag)); });
  });
}
