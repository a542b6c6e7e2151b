// EarlierCopies: local files that may hold parts of the log that a backup is copying.
#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "stream/backup/file_outline.hpp"

namespace varve::inline v0::stream {

// Names and offsets only say where to look. The files may be incomplete, damaged, or of another
// history, and what cannot be read counts as absent. One thread at a time. All members block.
class EarlierCopies {
 public:
  using Matches = std::function<Result<bool>(Bytes contents)>;

  void add(const std::filesystem::path& folder);
  bool empty() const { return folders_.empty(); }
  bool has_segment_after(std::uint64_t offset) const {
    return segments_.upper_bound(offset) != segments_.end();
  }

  // The folder with a matching segment or index of that name, or null. The errors are `matches`'.
  Result<std::shared_ptr<StorageBackend>> find_file(const std::string& name,
                                                    const Matches& matches) const;

  // A body with the frame's size and checksum, valid until the next call. Fast if offsets ascend.
  std::optional<Bytes> find_body(const detail::FrameExtent& wanted);

 private:
  struct Cursor {
    std::optional<Bytes> find(const detail::FrameExtent& wanted);

    const std::filesystem::path* path = nullptr;  // in `segments_`
    MappedFile file{};
    std::uint64_t position = detail::FrameExtent::first_position;
    std::uint64_t offset = 0;  // of the last search
  };

  Cursor& cursor_for(const std::filesystem::path& segment);

  std::multimap<std::string, std::filesystem::path> folders_;     // by the name of a file in them
  std::multimap<std::uint64_t, std::filesystem::path> segments_;  // by base offset
  std::vector<Cursor> cursors_;                                   // the oldest first
};

}  // namespace varve::inline v0::stream
