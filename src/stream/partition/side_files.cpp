#include "stream/partition/side_files.hpp"

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::stream {

Result<std::string> SideFiles::read(Volume& volume, const std::string& name) const {
  VARVE_TRY_ASSIGN(const auto folder, volume.open(folder_name, false));
  VARVE_TRY_ASSIGN(const auto file, folder->open(name, OpenMode::read));
  VARVE_TRY_ASSIGN(const std::uint64_t size, file->size());
  std::string content(size, '\0');
  VARVE_TRY(file->read_at({0}, std::as_writable_bytes(std::span(content))));
  return content;
}

Result<void> SideFiles::store(Volume& volume, const std::string& name,
                              std::string_view content) const {
  VARVE_TRY_ASSIGN(const auto folder, volume.open(folder_name, true));
  VARVE_TRY_ASSIGN(const auto file, folder->open(name + ".new", OpenMode::create));
  VARVE_TRY(file->write_at({0}, bytes(content)));
  VARVE_TRY(file->sync());
  VARVE_TRY(folder->rename(name + ".new", name));
  return folder->sync_names();
}

Result<void> SideFiles::remove(Volume& volume, const std::string& name) const {
  const auto folder = volume.open(folder_name, false);
  if (!folder) return detail::is_missing(folder.error()) ? Result<void>() : folder.error();
  bool removed = false;
  for (const std::string& file : {name, name + ".new"}) {
    auto result = (*folder)->remove(file);
    if (!result && !detail::is_missing(result.error())) return result;
    removed = removed || result.has_value();
  }
  return removed ? (*folder)->sync_names() : Result<void>();
}

}  // namespace varve::inline v0::stream
