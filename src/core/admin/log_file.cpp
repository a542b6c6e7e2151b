#include "varve/detail/base/log_file.hpp"

#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {

bool is_log_file(std::string_view name) { return is_varve_name(name); }

bool may_need_journal(StorageBackend& storage) {
  const auto manifest = load_manifest(storage);
  return !manifest.has_value() || (*manifest && (*manifest)->journal.lease != 0);
}

}  // namespace varve::inline v0::detail
