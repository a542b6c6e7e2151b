// Checkpoints of the C API.
#include <string>
#include <utility>

#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/status.hpp"
#include "varve/detail/base/guard.hpp"

struct varve_checkpoint_writer {  // NOLINT(readability-identifier-naming): c.h names it
  varve::CheckpointWriter& writer;
  // Of the first failed write. A handler that ignores it must not store a state with a hole.
  int status = VARVE_OK;
  std::string message{};  // the handler may take the thread's, or cause another error
};

namespace c = varve::c;

VARVE_C_EXPORT int varve_checkpoint_write(varve_checkpoint_writer* writer, varve_bytes piece) {
  if (writer == nullptr) return c::fail_null(__func__, "writer");
  if (writer->status != VARVE_OK) return c::fail(writer->status, writer->message);
  writer->status = c::shielded([&] {
    if (!c::is_valid(piece))
      return c::fail(VARVE_ERROR_INVALID_ARGUMENT,
                     "invalid argument: the state has a size but no data");
    return c::status_of(writer->writer.write(c::to_bytes(piece).value_or(varve::Bytes())));
  });
  if (writer->status != VARVE_OK)
    (void)varve::detail::guarded([&] { writer->message = varve_last_error(); });
  return writer->status;
}

VARVE_C_EXPORT int varve_checkpoint_save(varve_log* log, uint64_t offset, uint64_t keep_from,
                                         varve_save_handler save, void* context) {
  if (log == nullptr || save == nullptr) return c::fail_null(__func__, "log and save");
  varve::CheckpointOptions options;
  if (keep_from != VARVE_KEEP_NONE) options.keep_from = varve::Offset{keep_from};
  return c::shielded([&] {
    int written = VARVE_OK;
    std::string message;
    const auto write = [&](varve::CheckpointWriter& to) {
      varve_checkpoint_writer writer{to};
      const int returned = save(context, &writer);
      written = writer.status;
      message = std::move(writer.message);
      return c::result_of(written != VARVE_OK ? written : returned, "save");
    };
    const auto stored = log->log.checkpoint({offset}, write, options);
    return written != VARVE_OK ? c::fail(written, message) : c::status_of(stored);
  });
}

VARVE_C_EXPORT int varve_checkpoint_set(varve_log* log, uint64_t offset, uint64_t keep_from,
                                        varve_bytes state) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  const auto save = [](void* whole, varve_checkpoint_writer* writer) {
    return varve_checkpoint_write(writer, *static_cast<varve_bytes*>(whole));
  };
  return varve_checkpoint_save(log, offset, keep_from, save, &state);
}

VARVE_C_EXPORT int varve_checkpoint_remove(varve_log* log) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] { return c::status_of(log->log.remove_checkpoint()); });
}

VARVE_C_EXPORT int varve_checkpoint_open(const varve_log* log, varve_checkpoint** checkpoint) {
  if (checkpoint != nullptr) *checkpoint = nullptr;
  if (log == nullptr || checkpoint == nullptr) return c::fail_null(__func__, "log and checkpoint");
  return c::shielded([&]() -> int {
    auto found = log->log.last_checkpoint();
    if (!found.has_value()) return c::fail(found.error());
    if (!*found) return VARVE_NOT_FOUND;
    *checkpoint = new varve_checkpoint{std::move(**found)};
    return VARVE_OK;
  });
}

VARVE_C_EXPORT void varve_checkpoint_close(varve_checkpoint* checkpoint) { delete checkpoint; }

VARVE_C_EXPORT uint64_t varve_checkpoint_offset(const varve_checkpoint* checkpoint) {
  return checkpoint == nullptr ? 0 : checkpoint->reader.info().offset.value;
}

VARVE_C_EXPORT uint64_t varve_checkpoint_bytes(const varve_checkpoint* checkpoint) {
  return checkpoint == nullptr ? 0 : checkpoint->reader.info().bytes;
}

VARVE_C_EXPORT int varve_checkpoint_next(varve_checkpoint* checkpoint, varve_bytes* piece) {
  if (piece != nullptr) *piece = {};
  if (checkpoint == nullptr || piece == nullptr)
    return c::fail_null(__func__, "checkpoint and piece");
  if (checkpoint->failure) return c::fail(*checkpoint->failure);
  return c::shielded([&]() -> int {
    const auto next = checkpoint->reader.next();
    if (!next) return c::fail(checkpoint->failure.emplace(next.error()));
    if (next->empty()) return VARVE_END;
    *piece = c::from_bytes(*next);
    return VARVE_OK;
  });
}
