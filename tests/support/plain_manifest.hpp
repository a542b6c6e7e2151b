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

}  // namespace varve::test
