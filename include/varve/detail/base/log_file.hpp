// Lets a module tell a log's files from others without knowing the format.
#pragma once

#include <string_view>

#include "varve/export.hpp"

namespace varve::inline v0::detail {

VARVE_EXPORT bool is_log_file(std::string_view name);

}  // namespace varve::inline v0::detail
