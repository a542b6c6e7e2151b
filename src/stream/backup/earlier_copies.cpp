#include "stream/backup/earlier_copies.hpp"

#include <charconv>
#include <utility>

#include "stream/backup/broker_directory.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"

namespace varve::inline v0::stream {

// Copies from different replicas overlap, so the nearest segment may not be the right one.
constexpr std::size_t searched_segments_max = 8;

void EarlierCopies::add(const std::filesystem::path& folder) {
  const auto names = names_in(folder);
  if (!names) return;
  for (const std::string& name : *names) {
    std::uint64_t base = 0;
    const std::string_view suffix =
        std::from_chars(name.data(), name.data() + name.size(), base).ptr;
    // A broker that starts on a backup changes other files in place, so they must not be shared.
    if (suffix == ".log" || suffix == ".idx") folders_.emplace(name, folder);
    if (suffix == ".log") segments_.emplace(base, folder / name);
  }
}

Result<std::shared_ptr<StorageBackend>> EarlierCopies::find_file(const std::string& name,
                                                                 const Matches& matches) const {
  for (auto [next, end] = folders_.equal_range(name); next != end; ++next) {
    auto folder = open_file_storage(next->second, false);
    if (!folder.has_value()) continue;
    const auto file = MappedFile::open(**folder, name);
    if (!file || file->contents.empty()) continue;
    VARVE_TRY_ASSIGN(const bool is_same, matches(file->contents));
    if (is_same && !file->mapping->faulted()) return folder;
  }
  return std::shared_ptr<StorageBackend>();
}

std::optional<Bytes> EarlierCopies::find_body(const detail::FrameExtent& wanted) {
  auto next = segments_.upper_bound(wanted.base_offset);
  for (std::size_t i = 0; i < searched_segments_max && next != segments_.begin(); ++i)
    if (const auto body = cursor_for((--next)->second).find(wanted)) return body;
  return std::nullopt;
}

EarlierCopies::Cursor& EarlierCopies::cursor_for(const std::filesystem::path& segment) {
  for (Cursor& cursor : cursors_)
    if (cursor.path == &segment) return cursor;
  if (cursors_.size() == 2 * searched_segments_max) cursors_.erase(cursors_.begin());
  Cursor cursor{&segment};
  if (const auto folder = open_file_storage(segment.parent_path(), false); folder.has_value()) {
    if (auto file = MappedFile::open(**folder, segment.filename().string()))
      cursor.file = *std::move(file);
  }
  return cursors_.emplace_back(std::move(cursor));
}

std::optional<Bytes> EarlierCopies::Cursor::find(const detail::FrameExtent& wanted) {
  if (std::exchange(offset, wanted.base_offset) > wanted.base_offset)
    position = detail::FrameExtent::first_position;
  while (position < file.contents.size()) {
    const Bytes rest = file.contents.subspan(static_cast<std::size_t>(position));
    const auto frame = detail::frame_extent(rest);
    if (!frame || frame->frame_bytes > rest.size() || frame->base_offset > offset) break;
    if (frame->base_offset == offset && !frame->is_control) {
      const Bytes body = rest.subspan(detail::FrameExtent::header_bytes, frame->body_bytes);
      if (body.size() != wanted.body_bytes || detail::checksum(body) != wanted.body_checksum) break;
      return body;
    }
    position += frame->frame_bytes;
  }
  return std::nullopt;
}

}  // namespace varve::inline v0::stream
