// RingWriter: appends rounds to a journal's ring, and switches between its two files.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "varve/detail/base/assert.hpp"
#include "varve/detail/journal/round_buffer.hpp"
#include "varve/detail/replay/ring_scan.hpp"
#include "varve/detail/store/checked_write.hpp"

namespace varve::inline v0::detail {

struct RingOptions {
  // The space that each file keeps for a write-back, so that the ring can be trimmed on a full disk.
  std::uint64_t reserve_bytes = 0;
  bool direct_io = true;
};

// One thread at a time, except where noted. After an error that is not transient, only files() may
// be used.
class RingWriter {
 public:
  // Creates the files. `storage` outlives the result.
  static Result<std::unique_ptr<RingWriter>> create(StorageBackend& storage, std::uint64_t id,
                                                    Offset first, RingOptions options) {
    VARVE_TRY_ASSIGN(auto files, RingFiles::open(storage, id, OpenMode::create));
    std::unique_ptr<RingWriter> ring(new RingWriter(storage, std::move(files), options));
    ring->next_ = ring->start_ = ring->lap_ = {1, first.value};
    for (const std::uint32_t file : {0u, 1u})
      VARVE_TRY(ring->allocate(file, options.reserve_bytes));
    VARVE_TRY(ring->sync(1));
    VARVE_TRY(ring->open_proof(OpenMode::create));
    VARVE_TRY(ring->sync_proof());
    return ring;
  }

  // Continues after the last whole round, and returns what the ring holds in `found`.
  static Result<std::unique_ptr<RingWriter>> resume(StorageBackend& storage, std::uint64_t id,
                                                    RingOptions options, RingContents& found) {
    VARVE_TRY_ASSIGN(auto files, RingFiles::open(storage, id, OpenMode::write));
    std::unique_ptr<RingWriter> ring(new RingWriter(storage, std::move(files), options));
    for (const std::uint32_t file : {0u, 1u}) {
      VARVE_TRY(ring->sync(file));
      ring->files_.file(file).drop_cache();  // the last writer may have left unwritten pages
    }
    VARVE_TRY_ASSIGN(found, scan_ring(storage, ring->files_));
    if (found.damage.empty() && !found.is_last_proven) {
      VARVE_TRY_ASSIGN(const bool is_stored, ring->store_again(found.last));
      if (!is_stored) {
        VARVE_TRY(ring->erase(found.last));
        VARVE_TRY_ASSIGN(found, scan_ring(storage, ring->files_));
      }
    }
    if (!found.damage.empty()) return to_error(found.damage.front());
    // The disk may have an earlier version of it that is whole.
    if (found.torn_round) VARVE_TRY(ring->erase(*found.torn_round));
    VARVE_TRY(ring->continue_after(found));
    VARVE_TRY(ring->reopen_proof());
    ring->prove(found.last.header.sequence);
    VARVE_TRY(ring->sync_proof());
    return ring;
  }

  const RingFiles& files() const noexcept { return files_; }  // any thread
  RoundBuffer& round() noexcept { return round_; }

  bool uses_direct_io() const { return direct_io_ && files_.file(active_).has_direct_io(); }

  // Of the records that are synced and not deleted.
  OffsetRange offsets() const noexcept { return {{start_.offset}, {next_.offset}}; }
  std::uint64_t used_bytes() const noexcept {
    return space_[active_].end + (has_free_file() ? 0 : space_[1 - active_].end);
  }
  bool has_free_file() const noexcept { return start_.sequence == lap_.sequence; }

  bool has_lap_round() const noexcept { return next_.sequence != lap_.sequence; }

  // The first offset in the active file, to which a write-back trims the ring.
  std::uint64_t lap_offset() const noexcept { return lap_.offset; }

  // Writes round() without a sync, so that it survives the process. It stays open for more records,
  // and is written to the same place again.
  Result<void> write_unsynced() {
    VARVE_TRY(write(Commit::release));
    return {};
  }

  enum class Commit : std::uint8_t {
    ordinary,
    release,  // may use half of the reserve, so that logs can be deleted on a full disk
    carry,    // of a write-back, which may use all of it
    trim,     // the same, and it deletes all rounds in the other file
  };

  // Makes round() durable, and calls visit(JournalRecord, RecordPlace) for its records. Afterwards it
  // is empty, also after an error. Returns its size in the file.
  template <class Visit>
  Result<std::uint64_t> commit(Commit kind, const Visit& visit) {
    const auto clear = [](RoundBuffer* buffer) { buffer->clear(); };
    const std::unique_ptr<RoundBuffer, decltype(clear)> cleared(&round_, clear);
    VARVE_TRY_ASSIGN(const PlacedRound round, write(kind));
    VARVE_TRY(sync(active_));
    prove(round.header.sequence);
    has_unsynced_round_ = false;
    space_[active_].end = round.end();
    next_ = {round.header.sequence + 1, round.header.end_offset()};
    if (kind == Commit::trim) start_ = lap_;
    VARVE_TRY(visit_round(round, round_.body(), visit));
    return round.header.span();
  }

  // Whether the next round may be in the active file already. It must then be committed before
  // switch_files(), so that no two whole rounds have the same sequence number.
  bool has_unsynced_round() const noexcept { return has_unsynced_round_; }

  // Continues at the start of the free file.
  Result<void> switch_files() {
    VARVE_ASSERT(has_free_file() && !has_unsynced_round_);
    if (!proof_) VARVE_TRY(reopen_proof());
    active_ = 1 - active_;
    space_[active_].end = 0;
    lap_ = next_;
    return {};
  }

  // Once PROOF durably names a round of the active file, the loss of that file cannot pass for the
  // end of the other. It may run beside commits.
  Result<void> sync_proof() noexcept {
    return proof_ ? sync_once([&] { return proof_file_->sync(); }) : Result<void>();
  }

  // Removes deleted records from the free file: all of them, or only those from before its last use,
  // which keeps as many written blocks as that use needed. It may run beside commits.
  enum class Erase : std::uint8_t { all, earlier_laps };
  Result<void> erase_free_file(Erase erase) {
    const std::uint32_t index = 1 - active_;
    Space& space = space_[index];
    StorageFile& file = files_.file(index);
    const std::uint64_t kept = erase == Erase::all ? 0 : space.end;
    if (space.stale_end <= kept) return {};
    if (const std::uint64_t size = std::max(kept, reserve_bytes_); size < space.allocated) {
      space.allocated = size;
      space.written = std::min(space.written, size);
      VARVE_TRY(file.resize(size));
    }
    if (const std::uint64_t end = std::min(space.stale_end, space.allocated); kept < end)
      VARVE_TRY(file.write_zeros({kept}, {end}));
    VARVE_TRY(sync(index));
    space.stale_end = space.end = kept;
    file.drop_cache();
    return {};
  }

  // For closing, after a trim: frees all space but that of the active file's rounds.
  Result<void> shrink() {
    if (!has_free_file() || has_unsynced_round_) return {};
    VARVE_TRY(files_.file(active_).resize(space_[active_].end));
    VARVE_TRY(sync(active_));  // before an empty free file says that all is erased
    VARVE_TRY(files_.file(1 - active_).resize(0));
    return sync(1 - active_);
  }
  // These two are for a resumed ring before its first write-back. A commit reserves the active file.
  bool is_shrunk() const noexcept { return has_free_file() && space_[1 - active_].allocated == 0; }
  Result<void> reserve_free_file() { return allocate(1 - active_, reserve_bytes_); }

 private:
  struct Point {
    std::uint64_t sequence = 0;
    std::uint64_t offset = 0;
  };

  // Positions in one file.
  struct Space {
    std::uint64_t end = 0;        // of the rounds of its current or last use
    std::uint64_t stale_end = 0;  // only zeros follow
    std::uint64_t written = 0;    // the blocks below it were written before
    std::uint64_t allocated = 0;
  };

  RingWriter(StorageBackend& storage, RingFiles files, RingOptions options) noexcept
      : storage_(storage),
        files_(std::move(files)),
        reserve_bytes_(options.reserve_bytes),
        direct_io_(options.direct_io) {}

  // A failed sync may have left the round only in the cache, where no further sync finds it. Returns
  // false if the cache has dropped it since the scan.
  Result<bool> store_again(const PlacedRound& round) {
    StorageFile& file = files_.file(round.file);
    std::vector<std::byte> blocks(static_cast<std::size_t>(round.header.span()));
    const auto stored = std::span(blocks).first(round_header_bytes + round.header.body_bytes);
    VARVE_TRY(file.read_at({round.position}, stored));
    if (parse_round_header(stored, files_.id(), round.position) != round.header ||
        !is_whole_body(round.header, stored.subspan(round_header_bytes)))
      return false;
    VARVE_TRY(direct_io_ ? write_pages(file, {round.position}, blocks)
                         : file.write_at({round.position}, blocks));
    VARVE_TRY(sync(round.file));
    if (direct_io_) VARVE_TRY(check_pages(file, {round.position}, blocks));
    return true;
  }

  Result<void> erase(const PlacedRound& round) {
    StorageFile& file = files_.file(round.file);
    VARVE_TRY(file.write_zeros({round.position}, {round.position + ring_block_bytes}));
    return sync(round.file);
  }

  Result<void> continue_after(const RingContents& found) {
    const RoundHeader& last = found.last.header;
    active_ = found.last.file;
    const RoundHeader first = found.first_in[active_].value_or(found.last).header;
    next_ = {last.sequence + 1, last.end_offset()};
    lap_ = {first.sequence, first.first_offset};
    start_ = {last.start, found.offsets.begin.value};
    for (const std::uint32_t file : {0u, 1u}) {
      VARVE_TRY_ASSIGN(const std::uint64_t size, files_.file(file).size());
      (void)files_.file(file).allocate(size);  // a copy of the file may have holes or shared blocks
      space_[file] = {found.end_in[file], size, found.end_in[file], size};
    }
    return {};
  }

  Result<void> open_proof(OpenMode mode) {
    VARVE_TRY_ASSIGN(proof_file_, storage_.open(ring_proof_name, mode));
    VARVE_TRY(proof_file_->allocate(ring_block_bytes));
    proof_file_->drop_cache();
    if (mode == OpenMode::write && direct_io_)
      VARVE_TRY(renew_pages(*proof_file_, {0}, {ring_block_bytes}));
    VARVE_TRY_ASSIGN(auto mapping, proof_file_->map(ring_block_bytes, MapMode::read_write));
    VARVE_TRY(mapping->populate({0}, {ring_block_bytes}));
    proof_ = std::move(mapping);
    return {};
  }

  // On a full disk the ring goes on without it, because a write-back may free the space. An
  // unreadable one gets a new block.
  Result<void> reopen_proof() {
    const auto status = storage_.stat(ring_proof_name);
    if (!status && !is_missing(status.error())) return status.error();
    auto opened = open_proof(status ? OpenMode::write : OpenMode::create);
    if (!opened && status && is_unreadable(opened.error())) opened = open_proof(OpenMode::create);
    if (opened && !status) return sync_once([&] { return storage_.sync_names(); });
    return opened || opened.error() != Errc::no_space ? opened : Result<void>();
  }

  // No acknowledgement waits for its sync.
  void prove(std::uint64_t sequence) noexcept {
    if (!proof_) return;
    store_release(proof_->data(), sequence);
    store_release(proof_->data() + 8, proof_check(files_.id(), sequence));
  }

  Result<void> sync(std::uint32_t file) noexcept {
    return sync_once([&] { return files_.file(file).sync(); });
  }

  Result<void> allocate(std::uint32_t file, std::uint64_t size) {
    VARVE_TRY(files_.file(file).allocate(size));
    space_[file].allocated = size;
    return {};
  }

  Result<void> grow_to(std::uint64_t size) {
    constexpr std::uint64_t step_bytes_max = 8u << 20;
    if (size <= space_[active_].allocated) return {};
    auto grown = allocate(active_, size + whole_pages(std::min(size / 4, step_bytes_max)));
    return grown || grown.error() != Errc::no_space ? grown : allocate(active_, size);
  }

  // A sync of blocks that were never written must also store the file's metadata. A small round
  // therefore writes zeros ahead for the next ones. That would cost large rounds more than it saves.
  std::uint64_t zeros_after(std::uint64_t position, std::uint64_t span) const noexcept {
    constexpr std::uint64_t small_round_bytes = 32u << 10;
    constexpr std::uint64_t ahead_bytes_max = 128u << 10;
    if (position + span <= space_[active_].written || span > small_round_bytes) return 0;
    return std::min(position, ahead_bytes_max);
  }

  std::uint64_t reserve_after(Commit kind) const noexcept {
    if (kind == Commit::ordinary) return reserve_bytes_;
    return kind == Commit::release ? whole_pages(reserve_bytes_ / 2) : 0;
  }

  Result<PlacedRound> write(Commit kind) {
    Space& space = space_[active_];
    const std::uint64_t start = kind == Commit::trim ? lap_.sequence : start_.sequence;
    PlacedRound round{{next_.sequence, start, next_.offset}, active_, space.end};
    const std::uint64_t end = space.end + round_.span();
    const std::uint64_t zeros =
        kind == Commit::ordinary ? zeros_after(space.end, round_.span()) : 0;
    VARVE_TRY(grow_to(end + std::max(zeros, reserve_after(kind))));
    const Bytes blocks = round_.seal(round, files_.id(), static_cast<std::size_t>(zeros));
    has_unsynced_round_ = true;
    space.stale_end = std::max(space.stale_end, end);
    StorageFile& file = files_.file(active_);
    VARVE_TRY(direct_io_ && round_.suits_direct_io() ? file.write_uncached({round.position}, blocks)
                                                     : file.write_at({round.position}, blocks));
    space.written = std::max(space.written, end + zeros);
    return round;
  }

  StorageBackend& storage_;
  const RingFiles files_;
  const std::uint64_t reserve_bytes_;
  const bool direct_io_;
  std::unique_ptr<StorageFile> proof_file_;
  std::unique_ptr<StorageMapping> proof_;  // may be null
  RoundBuffer round_;
  std::array<Space, 2> space_{};
  std::uint32_t active_ = 0;
  Point start_{};  // the oldest round that is not deleted
  Point lap_{};    // the first round of the active file
  Point next_{};
  bool has_unsynced_round_ = false;
};

}  // namespace varve::inline v0::detail
