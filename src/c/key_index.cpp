// The functions of varve/c/key_index.h.
#include "varve/key_index.hpp"

#include <optional>
#include <span>
#include <utility>

#include "c/append.hpp"
#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/record_copy.hpp"
#include "c/status.hpp"

namespace varve::inline v0::c {
namespace {

KeyIndex* key_index_of(varve_key_index* handle) { return reinterpret_cast<KeyIndex*>(handle); }

int refuse_key() {
  return fail(VARVE_ERROR_INVALID_ARGUMENT, "invalid argument: the key has a size but no data");
}

}  // namespace
}  // namespace varve::inline v0::c

namespace c = varve::c;

VARVE_C_EXPORT int varve_key_index_open(varve_log* log, varve_key_index** index) {
  if (index != nullptr) *index = nullptr;
  if (log == nullptr || index == nullptr) return c::fail_null(__func__, "log and index");
  return c::shielded([&]() -> int {
    *index = reinterpret_cast<varve_key_index*>(new varve::KeyIndex(log->log));
    return VARVE_OK;
  });
}

VARVE_C_EXPORT void varve_key_index_close(varve_key_index* index) { delete c::key_index_of(index); }

VARVE_C_EXPORT int varve_key_index_find(varve_key_index* index, varve_bytes key,
                                        const varve_record_view** record) {
  if (record != nullptr) *record = nullptr;
  if (index == nullptr || record == nullptr) return c::fail_null(__func__, "index and record");
  if (!c::is_valid(key)) return c::refuse_key();
  return c::shielded([&]() -> int {
    auto found = c::key_index_of(index)->find(c::to_name(key));
    if (!found.has_value()) return c::fail(found.error());
    if (!*found) return VARVE_END;
    *record = new c::RecordCopy(std::move(**found));
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_key_index_records(varve_key_index* index, varve_record_handler handle,
                                           void* context) {
  if (index == nullptr || handle == nullptr) return c::fail_null(__func__, "index and handle");
  return c::shielded([&]() -> int {
    auto listing = c::key_index_of(index)->records();
    if (!listing) return c::fail(listing.error());
    int status = VARVE_OK;
    while (status == VARVE_OK) {
      auto next = listing->next();
      if (!next.has_value()) return c::fail(next.error());
      if (!*next) break;
      const c::RecordCopy record(std::move(**next));
      status = handle(context, &record);
    }
    return status == VARVE_END ? VARVE_OK : c::status_of(c::result_of(status, "record"));
  });
}

VARVE_C_EXPORT int varve_key_index_append_if(varve_key_index* index, varve_bytes key,
                                             const varve_record_view* latest,
                                             const varve_record* records, size_t count,
                                             const varve_append_options* options,
                                             uint64_t* first_offset) {
  if (index == nullptr || records == nullptr) return c::fail_null(__func__, "index and records");
  if (!c::is_valid(key)) return c::refuse_key();
  return c::shielded([&] {
    std::optional<varve::OwnedRecord> seen;
    if (latest != nullptr) seen = {.offset = {latest->offset}, .epoch = {latest->epoch}};
    const auto append = [&](std::span<const varve::Record> batch, const varve::AppendOptions& how) {
      return c::key_index_of(index)->append_if(c::to_name(key), seen, batch, how);
    };
    return c::append_through(append, {records, count}, options, first_offset);
  });
}
