#include "stream/base/own_files.hpp"

#include "varve/detail/base/log_file.hpp"

namespace varve::inline v0::stream {
namespace {

// A folder or file has these suffixes while it is replaced.
std::string_view without_staging_suffix(std::string_view name) {
  for (const std::string_view suffix : {".empty", ".new", ".old"})
    if (name.ends_with(suffix)) name.remove_suffix(suffix.size());
  return name;
}

bool is_named_after_partition(std::string_view name) {
  return is_partition_folder(without_staging_suffix(name));
}

bool holds_own_log(std::string_view folder) {
  for (const char* prefix : {"_kept.", "_retired.", "_salvaged."})
    if (folder.starts_with(prefix)) return true;
  for (const char* table : {"_metadata", "_groups", "_transactions", "_journal", "_node",
                            "_cluster", "_coordinator", "_overwritten"})
    if (without_staging_suffix(folder) == table) return true;
  return is_named_after_partition(folder);
}

}  // namespace

bool is_partition_folder(std::string_view name) {
  constexpr std::size_t id_size = 22;
  const std::size_t dot = name.rfind('.');
  if (dot == std::string_view::npos || dot + 1 + id_size != name.size()) return false;
  const std::size_t dash = name.substr(0, dot).find_last_not_of("0123456789");
  return dash != std::string_view::npos && name[dash] == '-' && dash + 1 < dot;
}

// A backup's temporary folders must not cost records, and the other folders take a few blocks.
FileFilter budgeted_files(std::string_view folder) {
  if (holds_own_log(folder)) return detail::is_log_file;
  if (folder == "_producers" || folder == "_times" || folder == "_cached")
    return is_named_after_partition;
  if (folder == "_reserve") return [](std::string_view name) { return name == "space"; };
  return nullptr;
}

}  // namespace varve::inline v0::stream
