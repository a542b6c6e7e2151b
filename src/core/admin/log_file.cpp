#include "varve/detail/base/log_file.hpp"

#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {

bool is_log_file(std::string_view name) { return is_varve_name(name); }

}  // namespace varve::inline v0::detail
