// The layout of REPLICA, and the two copies of the replicator's state in it.
//
//        0  u64 high watermark, u64 cuts, u64 XXH3 of both: stored through a mapping, so that other
//           processes see them at once
//       32  three u64 sync marks: see sync_marks.hpp
//       64  u64 index of the last synced entry, u64 XXH3 of it with cuts as the seed
//       96  u64 requested start offset, u64 XXH3 of it
//      128  u64 XXH3 of what follows, u32 size, the replicator's notes
//     4096  first copy
//    20480  second copy
//
//   copy = u64 magic   u32 version   u32 size   u64 generation   u64 XXH3 of what precedes and of the state   the state
//
// Both copies are written, one after the other, first the one that may not be whole: a write that
// was torn leaves one of them, and so does later damage to either. A vote that was given can
// therefore not be forgotten by anything that damages one place.
//
// The kernel writes whole pages. Where a page is larger than 4096 bytes, a new file therefore has the
// wide layout (version 2), with the copies at 65536 and 131072. The file's size tells the layout.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/byte_source.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

struct ReplicaLayout {
  std::uint32_t version = 0;
  std::array<std::uint64_t, 2> copies{};  // file positions
  std::uint64_t file_bytes = 0;
};

inline constexpr std::uint64_t replica_state_magic = 0x4C50455245565256;  // "VRVEREPL"
inline constexpr std::uint64_t first_copy = 4096;
inline constexpr std::uint64_t state_copy_bytes = 16384;
inline constexpr ReplicaLayout narrow_layout{1, {first_copy, 20480}, 36864};
inline constexpr ReplicaLayout wide_layout{2, {65536, 131072}, 196608};
inline constexpr std::size_t head_bytes = 32;

inline constexpr std::size_t shown_bytes = 24;
inline constexpr std::size_t synced_index_at = 64;
inline constexpr std::size_t requested_start_at = 96;
inline constexpr std::size_t notes_at = 128;
inline constexpr std::size_t notes_head_bytes = 12;

inline Error damaged(const char* what) {
  return {Errc::corrupt, std::string(replica_name) + ": " + what};
}

inline std::uint64_t check_of(Bytes copy) {
  return checksum(copy.subspan(head_bytes), checksum(copy.first(head_bytes - 8)));
}

inline std::vector<std::byte> encode_copy(std::uint32_t version, std::uint64_t generation,
                                          Bytes state) {
  std::vector<std::byte> copy(head_bytes);
  store_le(copy.data(), replica_state_magic);
  store_le(copy.data() + 8, version);
  store_le(copy.data() + 12, static_cast<std::uint32_t>(state.size()));
  store_le(copy.data() + 16, generation);
  for (const std::byte one : state) copy.push_back(one);
  store_le(copy.data() + 24, check_of(copy));
  return copy;
}

struct Copy {
  std::uint64_t generation = 0;
  Bytes state{};
};

// Nullopt: it is damaged, or was never finished.
inline Result<std::optional<Copy>> parse(Bytes bytes, const ReplicaLayout& layout) {
  const std::byte* at = bytes.data();
  if (bytes.size() < head_bytes || load_le<std::uint64_t>(at) != replica_state_magic)
    return std::optional<Copy>();
  const auto size = load_le<std::uint32_t>(at + 12);
  if (size > bytes.size() - head_bytes) return std::optional<Copy>();
  bytes = bytes.first(head_bytes + size);
  if (check_of(bytes) != load_le<std::uint64_t>(at + 24)) return std::optional<Copy>();
  if (const auto version = load_le<std::uint32_t>(at + 8); version != layout.version)
    return Error(Errc::unsupported_format, std::string(replica_name) + ": format version " +
                                               std::to_string(version) + ", this varve reads " +
                                               std::to_string(layout.version) +
                                               " in a file of this size");
  return std::optional<Copy>({load_le<std::uint64_t>(at + 16), bytes.subspan(head_bytes)});
}

inline Result<std::unique_ptr<StorageFile>> open_file(StorageBackend& storage, OpenMode mode) {
  auto file = storage.open(replica_name, mode);
  if (!file && is_missing(file.error()))
    return advised(damaged("missing, so this replica's votes are unknown"),
                   "; delete its directory and join the group again");
  return file;
}

// The later one of the two copies, if both are whole.
struct Latest {
  std::uint64_t generation = 0;
  std::size_t which = 0;
  std::vector<std::byte> state{};
  ReplicaLayout layout{};
  bool in_both = false;
};

inline Result<Latest> read_latest(const StorageFile& file) {
  VARVE_TRY_ASSIGN(const std::uint64_t size, file.size());
  const ReplicaLayout& layout = size >= wide_layout.file_bytes ? wide_layout : narrow_layout;
  if (size < layout.file_bytes) return damaged("the file is truncated");
  MediumSource medium(file, std::string(replica_name), size);
  VARVE_TRY_ASSIGN(const Bytes bytes, medium.at({0}, layout.file_bytes));
  std::optional<Latest> latest;
  for (std::size_t i = 0; i < layout.copies.size(); ++i) {
    VARVE_TRY_ASSIGN(const auto copy,
                     parse(bytes.subspan(layout.copies[i], state_copy_bytes), layout));
    if (copy && latest)
      latest->in_both =
          copy->generation == latest->generation && std::ranges::equal(copy->state, latest->state);
    if (!copy || (latest && copy->generation <= latest->generation)) continue;
    latest = {copy->generation, i, {copy->state.begin(), copy->state.end()}, layout};
  }
  if (!latest) return damaged("checksum mismatch in both copies of the state");
  return *std::move(latest);
}

}  // namespace varve::inline v0::detail
