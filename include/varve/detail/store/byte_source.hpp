// ByteSource: where frames are read from: a mapping, a cache, or the medium past any cache.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// One thread at a time.
class ByteSource {
 public:
  virtual ~ByteSource() = default;

  // The bytes at `position`, at least `size` of them, or all that are left if those are fewer. They
  // stay valid until the next call.
  virtual Result<Bytes> at(Position position, std::uint64_t size) = 0;

  // Of the file, for errors.
  virtual const std::string& name() const noexcept = 0;
};

// Bytes that are in memory and cannot fail.
class MemorySource final : public ByteSource {
 public:
  void assign(Bytes bytes) noexcept { bytes_ = bytes; }

  Result<Bytes> at(Position position, std::uint64_t) override {
    return bytes_.subspan(std::min<std::size_t>(position.value, bytes_.size()));
  }
  const std::string& name() const noexcept override { return name_; }

 private:
  Bytes bytes_{};
  std::string name_ = "memory";
};

// Which blocks of a mapping were populated, for all who read it: populating is a system call, and
// what cannot be read is its error before it is touched.
class PopulatedBlocks {
 public:
  static constexpr std::uint64_t block_bytes = 4u << 10;

  explicit PopulatedBlocks(std::uint64_t size)
      : blocks_((size + block_bytes - 1) / block_bytes),
        bits_(std::make_unique<std::atomic<std::uint64_t>[]>((blocks_ + 63) / 64)) {}

  std::uint64_t size() const noexcept { return blocks_; }

  // The first block in [first, last) that is populated, or that is not; `last` if there is none.
  std::uint64_t find(std::uint64_t first, std::uint64_t last, bool populated) const noexcept {
    for (; first < last; first += 64 - first % 64) {
      const std::uint64_t word = bits_[first / 64].load(std::memory_order_relaxed);
      if (const std::uint64_t rest = (populated ? word : ~word) >> first % 64; rest != 0)
        return std::min(last, first + static_cast<std::uint64_t>(std::countr_zero(rest)));
    }
    return last;
  }

  void set(std::uint64_t first, std::uint64_t last) noexcept {
    for (; first < last; first += 64 - first % 64) {
      const std::uint64_t ones = ~std::uint64_t{0} >> (64 - std::min(last - first, word_bits));
      bits_[first / 64].fetch_or(ones << first % 64, std::memory_order_relaxed);
    }
  }

 private:
  static constexpr std::uint64_t word_bits = 64;

  std::uint64_t blocks_;
  std::unique_ptr<std::atomic<std::uint64_t>[]> bits_;
};

// Bytes in memory: a mapping.
class MappedSource final : public ByteSource {
 public:
  // `limit`: the bytes that exist. `populated`: of mappings that this process does not write; null:
  // none of it needs to be.
  MappedSource(StorageMapping& mapping, Position limit, PopulatedBlocks* populated,
               std::string name)
      : mapping_(&mapping), limit_(limit), populated_(populated), name_(std::move(name)) {}
  MappedSource() = default;  // has no bytes

  void set_limit(Position limit) noexcept { limit_ = limit; }

  // Switches to another mapping, and reuses the name's memory.
  void assign(StorageMapping& mapping, Position limit, PopulatedBlocks* populated,
              const std::string& name) {
    name_ = name;
    mapping_ = &mapping;
    limit_ = limit;
    populated_ = populated;
    walk_begin_ = ready_begin_ = ready_end_ = {};
    failed_ = false;
  }

  Result<Bytes> at(Position position, std::uint64_t size) override {
    if (position >= limit_) return Bytes{};
    const Position end = std::min(limit_, position + size);
    if (populated_ != nullptr && (position < ready_begin_ || end > ready_end_))
      VARVE_TRY(make_ready(position, end));
    if (mapping_->faulted())
      return Error(std::make_error_code(std::errc::io_error),
                   name_ +
                       ": the file can no longer be read (it was truncated, or the disk is "
                       "failing); run `varve verify`");
    return Bytes{mapping_->data() + position.value, static_cast<std::size_t>(limit_ - position)};
  }
  const std::string& name() const noexcept override { return name_; }

  // A seek is about to read [begin, end) of a mapping that is not populated. `seen` remembers for
  // which blocks that was said.
  void expect(Position begin, Position end, PopulatedBlocks& seen) noexcept {
    end = std::min(end, limit_);
    if (begin >= end || end - begin > seek_bytes_max) return;
    const Blocks needed = blocks_of(begin, end);
    if (seen.find(needed.first, needed.last, false) == needed.last) return;
    mapping_->prefetch(begin, end);
    seen.set(needed.first, needed.last);
  }

 private:
  static constexpr std::uint64_t block_bytes = PopulatedBlocks::block_bytes;
  static constexpr std::uint64_t seek_bytes_min = 12u << 10;  // the frames between index entries
  static constexpr std::uint64_t seek_bytes_max = 128u << 10;
  static constexpr std::uint64_t scan_bytes = 1u << 20;

  struct Blocks {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };

  Blocks blocks_of(Position begin, Position end) const noexcept {
    return {begin.value / block_bytes,
            (std::min(end, limit_).value + block_bytes - 1) / block_bytes};
  }

  // One place that cannot be read must hide nothing around it: once populating has failed, no more
  // than what is needed is populated.
  Result<void> make_ready(Position position, Position end) {
    if (!failed_ && populate_blocks(position, end)) return {};
    failed_ = true;
    VARVE_TRY(populate_missing(blocks_of(position, end)));
    ready_begin_ = position;
    ready_end_ = end;
    return {};
  }

  // A walk reads twice as far ahead as it has come, and then a megabyte: it is a scan.
  Result<void> populate_blocks(Position position, Position end) {
    if (position < ready_begin_ || position > ready_end_) walk_begin_ = position;
    const std::uint64_t walked = position - std::min(position, walk_begin_);
    const std::uint64_t ahead =
        2 * walked > seek_bytes_max ? scan_bytes : std::max(2 * walked, seek_bytes_min);
    const Position wanted = std::min(limit_, std::max(end, position + ahead));
    Blocks blocks = blocks_of(position, end);
    if (wanted - position > seek_bytes_max) {
      blocks = blocks_of(position, wanted);
    } else if (populated_->find(blocks.first, blocks.last, false) != blocks.last) {
      mapping_->prefetch(position, wanted);
      blocks = blocks_of(position, wanted);
    }
    VARVE_TRY(populate_missing(blocks));
    ready_begin_ = {blocks.first * block_bytes};
    ready_end_ = std::min(limit_, Position{blocks.last * block_bytes});
    return {};
  }

  Result<void> populate_missing(const Blocks& blocks) {
    std::uint64_t from = populated_->find(blocks.first, blocks.last, false);
    while (from < blocks.last) {
      const std::uint64_t to = populated_->find(from, blocks.last, true);
      VARVE_TRY(
          mapping_->populate({from * block_bytes}, std::min(limit_, Position{to * block_bytes})));
      // A block that the limit cuts through will have to be looked at again when there is more.
      const bool may_grow = limit_.value < mapping_->size();
      populated_->set(from, may_grow ? std::min(to, limit_.value / block_bytes) : to);
      from = populated_->find(to, blocks.last, false);
    }
    return {};
  }

  StorageMapping* mapping_ = nullptr;
  Position limit_{};
  PopulatedBlocks* populated_ = nullptr;
  std::string name_;
  Position walk_begin_{};  // where the last seek went
  Position ready_begin_{};
  Position ready_end_{};
  bool failed_ = false;
};

// What a file holds, in a window that slides along: see the two below.
class SlidingSource : public ByteSource {
 public:
  Result<Bytes> at(Position position, std::uint64_t size) override {
    if (position.value >= size_) return Bytes{};
    const std::uint64_t end = std::min(size_, position.value + size);
    if (position < begin_ || end > begin_.value + filled_) VARVE_TRY(slide(position, end));
    return Bytes{window() + (position - begin_),
                 static_cast<std::size_t>(begin_.value + filled_ - position.value)};
  }
  const std::string& name() const noexcept override { return name_; }

 protected:
  using Read = Result<std::size_t> (StorageFile::*)(Position, std::span<std::byte>) const;

  // `window_bytes`: what is read at once, unless more is asked for; a multiple of 4096.
  SlidingSource(const StorageFile& file, std::string name, Read read, std::uint64_t size,
                std::uint64_t window_bytes)
      : file_(&file),
        name_(std::move(name)),
        read_(read),
        size_(size),
        window_bytes_(window_bytes) {}

 private:
  static constexpr std::uint64_t block = 4096;

  std::byte* window() noexcept {
    const auto address = reinterpret_cast<std::uintptr_t>(buffer_.data());
    return buffer_.data() + (block - address % block) % block;
  }

  Result<void> slide(Position position, std::uint64_t end) {
    begin_ = {position.value / block * block};
    const std::uint64_t wanted =
        std::min(std::max(window_bytes_, round_up(end - begin_.value, block)),
                 round_up(size_ - begin_.value, block));
    buffer_.resize(std::max<std::uint64_t>(buffer_.size(), wanted + block));
    filled_ = 0;
    VARVE_TRY_ASSIGN(filled_,
                     (file_->*read_)(begin_, {window(), static_cast<std::size_t>(wanted)}));
    if (begin_.value + filled_ < end)
      return Error(std::make_error_code(std::errc::io_error),
                   name_ + ": the file became shorter while it was read");
    return {};
  }

  const StorageFile* file_;
  std::string name_;
  Read read_;
  std::uint64_t size_;
  std::uint64_t window_bytes_;
  Position begin_{};
  std::uint64_t filled_ = 0;
  std::vector<std::byte> buffer_;
};

// What the medium holds of a file, past any cache.
class MediumSource final : public SlidingSource {
 public:
  MediumSource(const StorageFile& file, std::string name, std::uint64_t size,
               std::uint64_t window_bytes = 2u << 20)
      : SlidingSource(file, std::move(name), &StorageFile::read_medium, size, window_bytes) {}
};

// What a cache above the medium holds of it. Fails where that is not all that is asked for. Small
// windows stay in the processor's own cache while they are looked at.
class CachedSource final : public SlidingSource {
 public:
  CachedSource(const StorageFile& file, std::string name, std::uint64_t size)
      : SlidingSource(file, std::move(name), &StorageFile::read_cached, size, 256u << 10) {}
};

}  // namespace varve::inline v0::detail
