// The files of a log in the form that releases before 0.6 always had.
#pragma once

#include "support/storage_files.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/memory_storage.hpp"
#include "varve/options.hpp"

namespace varve::test {

// A new log begins at epoch 1, as in those releases.
inline Options with_first_epoch(Options options) {
  options.epoch = CopyEpoch::next;
  return options;
}

// In the lowest version that can express it, as releases before 0.7 wrote it.
inline std::vector<std::byte> encode_old_manifest(detail::Manifest manifest) {
  using namespace detail;
  std::uint32_t version = manifest.has_prefix() ? manifest_prefix_version : format_version;
  if (manifest.checkpoint) version = manifest_checkpoint_version;
  if (manifest.journal.lease != 0) version = manifest_journal_version;
  manifest.has_pins = false;
  manifest.clock = {};
  manifest.settings = {};
  manifest.expiry_pass_ms = no_time;
  std::vector<std::byte> file = encode_manifest(manifest);
  file.erase(file.begin() + static_cast<std::ptrdiff_t>(manifest_head_bytes(version)),
             file.begin() + static_cast<std::ptrdiff_t>(manifest_path_at));
  store_le(file.data() + 8, version);
  if (version != manifest_journal_version) file[56] &= ~std::byte{flag_checkpoint};
  return padded_manifest(file, manifest.generation, file.size());
}

// Leaves one copy of the manifest, in such a version. A journal's ring stays as it is.
inline Files with_plain_manifest(Files files) {
  const auto storage = make_memory_storage();
  for (const auto& [name, content] : files)
    if (name.starts_with("MANIFEST")) write_file(*storage, name, content);
  if (const auto manifest = detail::load_manifest(*storage).value_or(std::nullopt))
    files.at("MANIFEST") = encode_old_manifest(*manifest);
  files.erase("MANIFEST.2");
  return files;
}

// Such a release renamed each manifest into place. This leaves what it did if it was killed before
// syncing the directory: the current manifest, and `older` after a power loss.
inline void rename_manifest_over(StorageBackend& storage, const detail::Manifest& older) {
  const detail::Manifest current = detail::load_manifest(storage).value().value();
  storage.remove("MANIFEST.2").value();
  write_files(storage, {{"MANIFEST", encode_old_manifest(older)}});
  write_file(storage, std::string(detail::manifest_new_name), encode_old_manifest(current));
  storage.rename(detail::manifest_new_name, "MANIFEST").value();
}

}  // namespace varve::test
