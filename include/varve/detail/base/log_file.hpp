// Lets a module ask about and shorten a log's files without knowing the format.
#pragma once

#include <string_view>

#include "varve/export.hpp"
#include "varve/storage.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {
class Log;
}  // namespace varve::inline v0

namespace varve::inline v0::detail {

VARVE_EXPORT bool is_log_file(std::string_view name);

// False if both copies of the manifest are missing; true after any other error.
VARVE_EXPORT bool may_hold_log(const StorageBackend& storage);

// Whether opening the closed log may have to replay a journal. Blocks.
VARVE_EXPORT bool may_need_journal(StorageBackend& storage);

// Makes MANIFEST of a snapshot of a range of offsets what an archive's object holds: a manifest of
// version 1, which the nodes of every release read. Blocks.
VARVE_EXPORT Result<void> pack_manifest(StorageBackend& part);

// Turns on Options::reader_pins from a read-only log. A running writer notices that before its next
// deletion.
VARVE_EXPORT Result<void> allow_reader_pins(Log& log);

// Deletes the sealed segments of a closed log or replica that end at or before `offset`, except for
// its last segment. It needs space only for a manifest, and may be repeated. Blocks.
VARVE_EXPORT Result<void> drop_segments_below(StorageBackend& storage, Offset offset);

}  // namespace varve::inline v0::detail
