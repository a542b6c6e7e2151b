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
                 "the disk does not return what was written at " + std::to_string(at.value));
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

}  // namespace varve::inline v0::detail
