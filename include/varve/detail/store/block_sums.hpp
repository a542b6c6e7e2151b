// BlockSums: checksums of the 1 KiB blocks of large frames, kept in memory, so that reading one
// record verifies the blocks around it instead of the whole frame.
//
// A sum states a fact that never goes stale: "the body with this checksum has these bytes in this
// block". So nothing is locked or invalidated. A sum that is missing, overwritten or belongs to
// another frame does not match, and the reader then verifies the whole frame.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <new>
#include <vector>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/detail/store/frame_reader.hpp"

namespace varve::inline v0::detail {

// The sums for one file. Thread-safe. Every Frame passed here has a valid header and a body of at
// least body_bytes_min, which need not be verified.
class BlockSums {
 public:
  static constexpr std::uint64_t block_bytes = 1024;
  static constexpr std::uint64_t body_bytes_min = 8 * block_bytes;  // less is verified as quickly

  explicit BlockSums(std::uint64_t file_bytes)
      : pages_(static_cast<std::size_t>(file_bytes / block_bytes / page_sums + 1)) {}

  // Computes the sums of a frame, for store(). May throw std::bad_alloc.
  static void compute(const Frame& frame, std::vector<std::uint64_t>& sums) {
    sums.resize(frame.body.size() / block_bytes);
    for (std::size_t block = 0; block < sums.size(); ++block) sums[block] = sum_of(frame, block);
  }

  // Keeps them, as far as there is memory. The body must have matched its checksum *after*
  // compute(): otherwise damage in between would become part of the sums.
  void store(const Frame& frame, const std::vector<std::uint64_t>& sums) noexcept {
    for (std::size_t block = 0; block < sums.size(); ++block) {
      const std::uint64_t slot = slot_of(frame, block);
      Page* const page = own_page(pages_[slot / page_sums]);
      if (page == nullptr) return;
      page->sums[slot % page_sums].store(sums[block], std::memory_order_relaxed);
    }
  }

  // Whether bytes `begin` to `end` of the body, at least one, are known to be intact.
  bool verify(const Frame& frame, std::uint64_t begin, std::uint64_t end) const noexcept {
    const std::uint64_t last = block_at(frame, end - 1);
    for (std::uint64_t block = block_at(frame, begin); block <= last; ++block) {
      const auto* const known = find(frame, block);
      if (known == nullptr || known->load(std::memory_order_relaxed) != sum_of(frame, block))
        return false;
    }
    return true;
  }

  // Starts to load what verify() needs for that byte of the body.
  void prefetch(const Frame& frame, std::uint64_t byte) const noexcept {
    const std::uint64_t block = block_at(frame, byte);
    __builtin_prefetch(find(frame, block));
    const Bytes bytes = bytes_of(frame, block);
    for (std::size_t at = 0; at < bytes.size(); at += 64) __builtin_prefetch(bytes.data() + at);
    __builtin_prefetch(&bytes.back());
  }

 private:
  static constexpr std::size_t page_sums = 512;
  static constexpr std::size_t pages_max = 16'384;  // in the process: 64 MiB, for 8 GiB of frames

  struct Page {
    std::atomic<const void*> owner{nullptr};
    std::array<std::atomic<std::uint64_t>, page_sums> sums{};
  };

  // The last block also has the remainder, so the slots of neighbouring frames do not overlap.
  static std::uint64_t block_at(const Frame& frame, std::uint64_t byte) noexcept {
    return std::min<std::uint64_t>(byte / block_bytes, frame.body.size() / block_bytes - 1);
  }
  static Bytes bytes_of(const Frame& frame, std::uint64_t block) noexcept {
    const Bytes rest = frame.body.subspan(static_cast<std::size_t>(block * block_bytes));
    return rest.size() < 2 * block_bytes ? rest : rest.first(block_bytes);
  }
  static std::uint64_t slot_of(const Frame& frame, std::uint64_t block) noexcept {
    return frame.position.value / block_bytes + block;
  }
  static std::uint64_t sum_of(const Frame& frame, std::uint64_t block) noexcept {
    return checksum(bytes_of(frame, block)) ^ running_check(frame.header.body_check, block);
  }

  const std::atomic<std::uint64_t>* find(const Frame& frame, std::uint64_t block) const noexcept {
    const std::uint64_t slot = slot_of(frame, block);
    const Page* const page = pages_[slot / page_sums].load(std::memory_order_acquire);
    return page == nullptr ? nullptr : &page->sums[slot % page_sums];
  }

  static Page* own_page(std::atomic<Page*>& place) noexcept {
    Page* page = place.load(std::memory_order_acquire);
    if (page != nullptr && page->owner.load(std::memory_order_relaxed) == &place) return page;
    page = next_page();
    if (page != nullptr) page->owner.store(&place, std::memory_order_relaxed);
    place.store(page, std::memory_order_release);
    return page;
  }

  // All files take their pages from one ring, the oldest first. Pages are never freed, so a former
  // owner may still look at one.
  static Page* next_page() noexcept {
    static constinit std::array<std::atomic<Page*>, pages_max> ring{};
    static constinit std::atomic<std::size_t> taken{0};
    std::atomic<Page*>& place = ring[taken.fetch_add(1, std::memory_order_relaxed) % pages_max];
    Page* page = place.load(std::memory_order_acquire);
    if (page != nullptr) return page;
    Page* const fresh = new (std::nothrow) Page;
    if (place.compare_exchange_strong(page, fresh)) return fresh;
    delete fresh;
    return page;
  }

  std::vector<std::atomic<Page*>> pages_;
};

}  // namespace varve::inline v0::detail
