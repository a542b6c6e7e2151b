#include "stream/base/disk_probe.hpp"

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

}  // namespace varve::inline v0::stream
