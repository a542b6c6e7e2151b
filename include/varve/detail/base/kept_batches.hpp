// Lets a module that sends batches from a log's mappings know that they have not changed.
#pragma once

#include "varve/export.hpp"

namespace varve::inline v0 {

class Reader;

namespace detail {

// Whether the committed batches that Reader::keep_batch() has kept are surely as they were verified.
// False once a mapping has faulted, or the log was closed: its next writer may overwrite them. It
// neither reads them nor blocks.
VARVE_EXPORT bool are_kept_batches_current(const Reader& reader) noexcept;

}  // namespace detail
}  // namespace varve::inline v0
