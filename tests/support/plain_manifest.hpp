// The files of a log in the form that releases before 0.6 always had.
#pragma once

#include "support/storage_files.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {

// Moves the manifest from its slots to MANIFEST, and leaves out MANIFEST.spare.
inline Files with_plain_manifest(Files files) {
  const auto storage = make_memory_storage();
  for (const auto& [name, content] : files)
    if (name.starts_with("MANIFEST")) write_file(*storage, name, content);
  detail::ManifestFiles read(*storage);
  read.read(/*all_slots=*/false).value();
  files.at("MANIFEST").assign(read.newest().begin(), read.newest().end());
  files.erase("MANIFEST.spare");
  return files;
}

// Such a release renamed each manifest into place. This leaves what it did if it was killed before
// syncing the directory: the current manifest, and `older` after a power loss.
inline void rename_manifest_over(StorageBackend& storage, const detail::Manifest& older) {
  const detail::Manifest current = detail::load_manifest(storage).value().value();
  storage.remove("MANIFEST.spare").value();
  write_files(storage, {{"MANIFEST", detail::encode_manifest(older)}});
  write_file(storage, std::string(detail::manifest_new_name), detail::encode_manifest(current));
  storage.rename(detail::manifest_new_name, "MANIFEST").value();
}

}  // namespace varve::test
