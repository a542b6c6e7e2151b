// Writes that do not rely on the page cache.
//
// After a failed write-back, ext4 keeps the page in the cache and its blocks marked as unwritten.
// Every later write through that page syncs without an error, and reads as zeros once the page is
// gone. No process can tell which pages an earlier one has left in that state.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <system_error>

#include "varve/detail/base/direct_buffer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Calls `step(position, pages)` for `data` in aligned pieces, with zeros up to the end of its last page.
template <class Step>
Result<void> for_whole_pages(Position position, Bytes data, const Step& step) {
  constexpr std::size_t piece_bytes_max = 2u << 20;
  if (data.empty()) return {};
  const DirectBuffer buffer(std::min<std::size_t>(whole_pages(data.size()), piece_bytes_max));
  for (std::size_t done = 0; done < data.size(); done += piece_bytes_max) {
    const Bytes piece = data.subspan(done, std::min(piece_bytes_max, data.size() - done));
    const std::span pages(buffer.data(), static_cast<std::size_t>(whole_pages(piece.size())));
    std::fill(std::ranges::copy(piece, pages.begin()).out, pages.end(), std::byte{0});
    VARVE_TRY(step(position + done, pages, piece));
  }
  return {};
}

// Writes `data` at the start of a page, and zeros up to the end of its last page. It needs a sync.
inline Result<void> write_pages(StorageFile& file, Position position, Bytes data) {
  if (!data.empty() && !file.has_direct_io()) file.drop_cache();
  return for_whole_pages(position, data, [&](Position at, std::span<std::byte> pages, Bytes) {
    return file.write_uncached(at, pages);
  });
}

// Fails with EIO unless the disk has `data` at the start of that page. Call it after the sync.
inline Result<void> check_pages(const StorageFile& file, Position position, Bytes data) {
  const auto compare = [&](Position at, std::span<std::byte> pages, Bytes piece) -> Result<void> {
    VARVE_TRY_ASSIGN(const std::size_t size, file.read_medium(at, pages));
    if (std::ranges::equal(pages.first(std::min(size, piece.size())), piece)) return {};
    return Error(std::make_error_code(std::errc::io_error),
                 "the disk does not return what was written at " + std::to_string(at.value) +
                     "; check the disk, close the log's readers, and open it again");
  };
  return for_whole_pages(position, data, compare);
}

// Writes as write_pages() does, syncs, and reads the bytes back from the disk. Only then may their
// other copy go.
inline Result<void> store_checked(StorageFile& file, Position position, Bytes data) {
  VARVE_TRY(write_pages(file, position, data));
  VARVE_TRY(file.sync());
  return check_pages(file, position, data);
}

// The same at any position of a synced file. The rest of those pages stays as the disk has it.
// Nothing is written if the disk has `data` already.
inline Result<void> restore_range(StorageFile& file, Position position, Bytes data) {
  if (data.empty()) return {};
  const Position begin{position.value / direct_io_alignment * direct_io_alignment};
  const auto size = static_cast<std::size_t>(whole_pages(position - begin + data.size()));
  const DirectBuffer buffer(size);
  const std::span pages(buffer.data(), size);
  VARVE_TRY_ASSIGN(const std::size_t read, file.read_medium(begin, pages));
  std::ranges::fill(pages.subspan(read), std::byte{0});
  const auto place = pages.subspan(static_cast<std::size_t>(position - begin), data.size());
  if (std::ranges::equal(place, data)) return {};
  std::ranges::copy(data, place.begin());
  return store_checked(file, begin, pages);
}

// Makes writes through the cache safe again in the whole pages of [begin, end), which an earlier
// writer has used. Only a page that is blank on the disk can be unwritten, so those are written
// with what they show. They need a sync. Nobody may store into the file meanwhile.
inline Result<void> renew_pages(StorageFile& file, Position begin, Position end) {
  constexpr std::size_t page = direct_io_alignment;
  if (end < begin + page) return {};
  const auto size = static_cast<std::size_t>(end - begin) / page * page;
  const DirectBuffer buffer(2 * size);
  const std::span stored(buffer.data(), size);
  const std::span shown(buffer.data() + size, size);
  VARVE_TRY(file.read_at(begin, shown));
  VARVE_TRY_ASSIGN(const std::size_t read, file.read_medium(begin, stored));
  for (std::size_t first = 0; first < read;) {
    std::size_t last = first;
    while (last + page <= read && all_zero(stored.subspan(last, page))) last += page;
    auto written = write_pages(file, begin + first, shown.subspan(first, last - first));
    // No write to a hole has failed, and the log must open on a full disk.
    if (!written && written.error() != Errc::no_space) return written;
    first = last + page;
  }
  return {};
}

}  // namespace varve::inline v0::detail
