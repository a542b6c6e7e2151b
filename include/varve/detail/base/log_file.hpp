// Lets a module ask about a log's files without knowing the format.
#pragma once

#include <string_view>

#include "varve/export.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

VARVE_EXPORT bool is_log_file(std::string_view name);

// Whether opening the closed log may have to replay a journal. Blocks.
VARVE_EXPORT bool may_need_journal(StorageBackend& storage);

}  // namespace varve::inline v0::detail
