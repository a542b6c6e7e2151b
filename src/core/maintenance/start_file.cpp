#include "maintenance/start_file.hpp"

#include <array>
#include <cstddef>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/recovery/log_id_search.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::uint64_t start_magic = 0x4154534556524156;  // "VARVESTA"
constexpr std::uint32_t start_file_bytes = 64;

std::array<std::byte, start_file_bytes> encode_start_hint(const StartHint& hint, LogId log) {
  std::array<std::byte, start_file_bytes> file{};
  std::byte* const at = file.data();
  store_le(at, start_magic);
  store_le<std::uint32_t>(at + 8, format_version);
  store_le(at + 12, start_file_bytes);
  store_le(at + 16, log.low);
  store_le(at + 24, log.high);
  store_le(at + 32, hint.start_offset);
  store_le(at + 40, hint.first_segment_id);
  store_le(at + 48, hint.epoch);
  store_le(at + 56, checksum(Bytes(file).first(56)));
  return file;
}

}  // namespace

Result<void> store_start_hint(StorageBackend& storage, const Manifest& manifest) {
  const SegmentMeta first = manifest.segments.empty() ? SegmentMeta() : manifest.segments.front();
  if (manifest.start_offset == first.base_offset) return {};
  const StartHint hint{manifest.start_offset, first.id, manifest.epoch()};
  VARVE_TRY_ASSIGN(const auto stored, read_start_hint(storage, manifest.log));
  if (stored == hint) return {};
  (void)storage.remove(start_name);  // a copy of the directory may have a hard link to it
  VARVE_TRY_ASSIGN(const auto file, storage.open(start_name, OpenMode::create));
  const auto content = encode_start_hint(hint, manifest.log);
  return file->write_at({0}, content);
}

Result<std::optional<StartHint>> read_start_hint(StorageBackend& storage, LogId log) {
  VARVE_TRY_ASSIGN(const auto file, read_if_present(storage, start_name, start_file_bytes));
  if (file.size() != start_file_bytes) return std::optional<StartHint>();
  const StartHint hint{load_le<std::uint64_t>(file.data() + 32),
                       load_le<std::uint64_t>(file.data() + 40),
                       load_le<std::uint32_t>(file.data() + 48)};
  const auto expected = encode_start_hint(hint, log);
  if (text(file) != text(expected) || hint.start_offset > offset_max.value)
    return std::optional<StartHint>();
  return std::optional(hint);
}

}  // namespace varve::inline v0::detail
