#include "varve/detail/base/log_file.hpp"

#include <algorithm>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {

bool is_log_file(std::string_view name) { return is_varve_name(name); }

bool may_hold_log(const StorageBackend& storage) { return has_manifest(storage); }

bool may_need_journal(StorageBackend& storage) {
  const auto manifest = load_manifest(storage);
  return !manifest.has_value() || (*manifest && (*manifest)->journal.lease != 0);
}

// Such a snapshot has no use for the fields that later versions have added.
Result<void> pack_manifest(StorageBackend& part) {
  VARVE_TRY_ASSIGN(auto manifest, load_manifest(part));
  if (!manifest || manifest->checkpoint || manifest->replicated || manifest->journal.lease != 0)
    return Error(Errc::invalid_argument, part.describe() + " is no snapshot of a range of offsets");
  manifest->has_pins = false;
  manifest->clock = {};  // version 1 has no place for these
  manifest->expiry_pass_ms = no_time;
  manifest->settings = {};
  std::vector<std::byte> file = encode_manifest(*manifest);
  file.erase(file.begin() + manifest_fixed_bytes, file.begin() + manifest_path_at);
  store_le(file.data() + 8, format_version);
  return write_new_file(part, manifest_name,
                        padded_manifest(file, manifest->generation, file.size()));
}

// A replica cannot be opened for writing outside its group, so this edits the manifest itself.
Result<void> drop_segments_below(StorageBackend& storage, Offset offset) {
  VARVE_TRY(settle_manifest(storage));
  VARVE_TRY_ASSIGN(auto manifest, load_manifest(storage));
  if (!manifest || manifest->segments.empty()) return {};
  auto& segments = manifest->segments;
  const auto kept = std::find_if(segments.begin(), segments.end() - 1, [&](const auto& one) {
    return !one.sealed || one.end_offset > offset.value;
  });
  if (kept != segments.begin()) {
    manifest->start_offset = std::max(manifest->start_offset, kept->base_offset);
    for (auto gone = segments.begin(); gone != kept; ++gone)
      manifest->dropped.push_back({gone->id, gone->base_offset});
    segments.erase(segments.begin(), kept);
    ++manifest->generation;
    VARVE_TRY(commit_manifest(storage, *manifest));
  }
  // A crash may have left others.
  VARVE_TRY_ASSIGN(const auto files, storage.list());
  for (const FileEntry& file : files) {
    const auto base = parse_segment_name(file.name);
    if (!base || base->value >= segments.front().base_offset) continue;
    (void)storage.remove(index_name(*base));
    VARVE_TRY(storage.remove(file.name));
  }
  return {};
}

}  // namespace varve::inline v0::detail
