#include "stream/base/disk_probe.hpp"

#include <array>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Result<void> write_disk_probe(Volume& volume) {
  auto storage = volume.open(probe_folder, false);
  if (!storage) storage = volume.open(probe_folder, true);
  if (!storage) return storage.error();
  auto file = (*storage)->open("sync", OpenMode::write);
  if (!file) file = (*storage)->open("sync", OpenMode::create);
  // Another probe may have created it meanwhile.
  if (!file && file.error().code() == std::errc::file_exists)
    file = (*storage)->open("sync", OpenMode::write);
  if (!file) return file.error();
  VARVE_TRY((*file)->write_at({0}, bytes("varve writes this file to test the disk.\n")));
  return (*file)->sync();
}

Result<void> read_disk_probe(Volume& volume) {
  VARVE_TRY_ASSIGN(const auto storage, volume.open(probe_folder, false));
  VARVE_TRY_ASSIGN(const auto file, storage->open("sync", OpenMode::read));
  std::array<std::byte, 8> start{};
  VARVE_TRY(file->read_at({0}, start));
  return {};
}

}  // namespace varve::inline v0::stream
