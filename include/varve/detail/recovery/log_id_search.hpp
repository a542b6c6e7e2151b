// Finds the id of a log that has lost its manifest, in any file that has it.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/checkpoint/checkpoint_file.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Every file that names its log begins with a magic of "VARVE" and three letters, a version and a
// size. The id follows. A file with several copies has each at the start of a page.
inline constexpr std::size_t file_head_bytes = 32;

inline LogId log_id_in_head(Bytes head) noexcept {
  return {load_le<std::uint64_t>(head.data() + 16), load_le<std::uint64_t>(head.data() + 24)};
}

// Whether the bytes begin with a copy that has its size in its head, and ends with its checksum.
inline bool has_whole_copy(Bytes from) noexcept {
  if (from.size() < file_head_bytes) return false;
  const std::size_t size = load_le<std::uint32_t>(from.data() + 12);
  return size >= file_head_bytes + 8 && size <= from.size() &&
         checksum(from.first(size - 8)) == load_le<std::uint64_t>(from.data() + size - 8);
}

// At most that many bytes. Empty if there is no such file.
inline Result<std::vector<std::byte>> read_if_present(StorageBackend& storage,
                                                      std::string_view name,
                                                      std::uint64_t bytes_max) {
  const auto file = storage.open(name, OpenMode::read);
  if (!file && is_missing(file.error())) return std::vector<std::byte>();
  if (!file) return file.error();
  VARVE_TRY_ASSIGN(const std::uint64_t size, (*file)->size());
  std::vector<std::byte> content(static_cast<std::size_t>(std::min(size, bytes_max)));
  VARVE_TRY_ASSIGN(const std::size_t read, (*file)->read_at({0}, content));
  content.resize(read);
  return content;
}

class LogIdSearch {
 public:
  // Nullopt if no file has an id.
  static Result<std::optional<LogId>> run(StorageBackend& storage) {
    LogIdSearch search;
    VARVE_TRY_ASSIGN(const auto entries, storage.list());
    for (const auto& [name, kind] : entries)
      if (kind == FileKind::file) VARVE_TRY(search.ask(storage, name));
    const auto& votes = search.votes_;
    const auto most = std::ranges::max_element(votes, {}, &Votes::value_type::second);
    if (most == votes.end()) return std::optional<LogId>();
    return std::optional(LogId{most->first.first, most->first.second});
  }

 private:
  // Votes of a later kind only break ties.
  enum Kind : std::uint8_t { data, verified, unverified };
  using Votes = std::map<std::pair<std::uint64_t, std::uint64_t>, std::array<std::size_t, 3>>;

  void vote(LogId log, Kind kind) { ++votes_[{log.low, log.high}].at(kind); }

  Result<void> ask(StorageBackend& storage, const std::string& name) {
    if (is_checkpoint_name(name)) {
      if (const auto file = CheckpointFile::open_unlisted(storage, name))
        vote(file->header().log, data);
    } else if (parse_segment_name(name) || parse_offset_name(name, index_suffix)) {
      VARVE_TRY_ASSIGN(const auto block, read_if_present(storage, name, segment_header_bytes));
      const auto header = parse_segment_header(block, name);
      if (header) vote(header->log, data);
      if (!header) ask_copy(block);
    } else if (name == pins_name || name == values_name || name == start_name ||
               name == replica_name || parse_offset_name(name, reader_pin_suffix) ||
               is_manifest_name(name)) {
      VARVE_TRY_ASSIGN(const auto content, read_if_present(storage, name, 16u << 20));
      for (std::size_t at = 0; at < content.size(); at += 4096)
        ask_copy(Bytes(content).subspan(at));
    }
    return {};
  }

  void ask_copy(Bytes from) {
    if (from.size() >= file_head_bytes && text(from).starts_with("VARVE"))
      vote(log_id_in_head(from), has_whole_copy(from) ? verified : unverified);
  }

  Votes votes_;
};

}  // namespace varve::inline v0::detail
