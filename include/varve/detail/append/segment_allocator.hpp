// SegmentAllocator: creates the files of new segments. It prepares the next one in advance as the
// spare, so that a roll only has to rename it. It reuses a dropped segment's file if there is one, and
// writes the zeros that ZeroPolicy asks for.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/direct_buffer.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {

// Thread-safe, but take() and enlarge() are for the one thread that rolls.
// If an error leaves the name of a segment in doubt, the log is marked as failed.
class SegmentAllocator {
 public:
  SegmentAllocator(LogCore& core, std::uint64_t next_segment_id)
      : core_(core), next_segment_id_(next_segment_id) {}

  // Makes sure that there is a spare that can hold a frame of `body_bytes`.
  Result<void> prepare(std::uint64_t body_bytes = 0, const PageShape& first_pages = {}) {
    const std::lock_guard lock(mutex_);
    return prepare_locked(body_bytes, first_pages);
  }

  // Whether a spare is ready and got all the disk space that it asked for. Does not wait.
  bool has_spare() {
    const std::unique_lock lock(mutex_, std::try_to_lock);
    return lock && spare_ && spare_->space().has_first_room();
  }

  // Up to where the spare's blocks hold zeros or a dropped segment. Does not wait.
  std::uint64_t written_bytes() const noexcept { return written_bytes_.load(); }

  enum class Zeros : std::uint8_t { enough, too_few, unsupported };

  // Makes sure that there is a spare, and writes one piece of zeros if it has fewer written bytes than
  // `wanted`. After an error the spare is gone, so no segment gets a file with a failed write.
  Result<Zeros> add_zeros(std::uint64_t wanted, std::uint64_t piece_bytes, std::int64_t used_ms) {
    const std::lock_guard lock(mutex_);
    VARVE_TRY(prepare_locked(0, {small_page_bytes, 2 * small_page_bytes}));
    SegmentSpace& space = spare_->space();
    space.keep_zeros(used_ms);
    wanted = std::min(wanted, spare_->capacity());
    if (space.written_end() >= wanted) return Zeros::enough;
    VARVE_TRY_ASSIGN(auto file, core_.storage->open(spare_name, OpenMode::write));
    if (!file->has_direct_io()) return Zeros::unsupported;
    VARVE_TRY(core_.reserve.keep());
    const auto size = static_cast<std::size_t>(piece_bytes);
    if (zeros_.size() < size) zeros_ = DirectBuffer::of_zeros(size);
    if (const auto added = space.add_zeros(*file, {zeros_.data(), size}); !added) {
      file.reset();
      discard_locked();
      return added.error();
    }
    // DiskSpace frees them again when they are not used.
    if (written_bytes_.exchange(space.written_end()) == 0) core_.tasks.wake(Work::free_space);
    return space.written_end() >= wanted ? Zeros::enough : Zeros::too_few;
  }

  // Renames the spare to the segment that starts at `base` and returns it. It prepares one again
  // if another thread discarded it. After an error the spare is still there. Allocates nothing after the rename.
  Result<std::shared_ptr<SegmentWriter>> take(Offset base, std::uint64_t body_bytes = 0) {
    const std::lock_guard lock(mutex_);
    VARVE_TRY(prepare_locked(body_bytes));
    std::string name = segment_name(base);
    if (auto taken = core_.storage->stat(name); taken)
      return damage_error(name,
                          "the next segment needs this name, but the file does not belong to the "
                          "log; move it out of the directory");
    else if (!is_missing(taken.error()))
      return taken.error();
    VARVE_TRY(give_name(*spare_, std::move(name)));
    core_.space.note_new_segment(spare_->shared_file()->header.created_ms);
    written_bytes_ = 0;
    return std::exchange(spare_, nullptr);
  }

  // Replaces the file of `full` with a larger copy that can hold a frame of `body_bytes` more, and
  // returns its writer. Uses up the spare. Allocates nothing after the rename.
  Result<std::shared_ptr<SegmentWriter>> enlarge(const SegmentWriter& full,
                                                 std::uint64_t body_bytes) {
    const std::lock_guard lock(mutex_);
    SegmentHeader header = full.shared_file()->header;
    const std::uint64_t doubled = std::min<std::uint64_t>(2 * header.capacity, segment_bytes_limit);
    VARVE_TRY_ASSIGN(const std::uint32_t least, capacity_for(body_bytes, full.position().value));
    header.capacity = std::max({static_cast<std::uint32_t>(doubled), least, usual_capacity()});
    discard_locked();  // the copy takes its name
    VARVE_TRY_ASSIGN(const auto file, create(header));
    auto copied = file->continue_from(full);
    if (!copied && is_transient(copied.error())) return copied;
    if (!copied) {
      core_.fail(copied.error());
      return core_.failure.answer();
    }
    VARVE_TRY(give_name(**copied, full.shared_file()->name));
    return copied;
  }

  // Deletes the spare, if there is one. A reused file goes back to DiskSpace.
  void discard() {
    const std::lock_guard lock(mutex_);
    discard_locked();
  }

  // What the spare holds of a dropped segment, and its zeros.
  OldBytes old_in_spare() {
    const std::lock_guard lock(mutex_);
    return old_locked();
  }

 private:
  OldBytes old_locked() const {
    if (!spare_) return {};
    OldBytes old = spare_->space().old();
    old.end_offset = old_end_offset_;
    return old;
  }

  void discard_locked() {
    if (!spare_) return;
    const std::uint64_t id = spare_->id();
    const OldBytes old = old_locked();
    spare_.reset();
    written_bytes_ = 0;
    if (old.bytes == 0 || !core_.space.policy.takes_files || !core_.space.return_spare(id, old))
      (void)core_.storage->remove(spare_name);  // scratch: the next open would overwrite it
  }

  Result<void> prepare_locked(std::uint64_t body_bytes, const PageShape& first_pages = {}) {
    VARVE_TRY_ASSIGN(const std::uint32_t least, capacity_for(body_bytes));
    if (spare_ && spare_->capacity() >= least) return {};
    discard_locked();
    VARVE_TRY(core_.reserve.renew());
    SegmentHeader header;
    header.log = core_.log;
    header.id = next_segment_id_;
    header.salt = random_bits(core_.options.environment.get());
    header.created_ms = now_ms(core_.options.environment.get(), Precision::exact);
    header.capacity = std::max(least, usual_capacity());
    const auto old = core_.space.take_spare(header.capacity);
    if (old) header.mark_reused();
    // A reused file gains nothing from zeros that are synced in advance. The first segment after
    // opening or a truncation gets few, because an append waits for them and may be the only one. On
    // a short disk they also secure the space.
    PageShape pages = first_pages;
    if (!core_.current.list()->active && header.capacity >= core_.options.segment_bytes)
      pages = {small_page_bytes, segment_bytes_min};
    if (old) pages = {small_page_bytes, 2 * small_page_bytes};
    auto created = create(header, pages, old.value_or(OldBytes{}));
    if (!created && old) {
      (void)core_.storage->remove(spare_name);  // which may free the space for a new one
      return prepare_locked(body_bytes, first_pages);
    }
    VARVE_TRY_ASSIGN(spare_, std::move(created));
    old_end_offset_ = old ? old->end_offset : 0;
    written_bytes_ = old ? old->bytes : 0;
    ++next_segment_id_;
    return {};
  }

  // Options::segment_bytes, or a quarter of the free space if that is less. Space is freed in whole
  // segments, so a small volume must hold several. A log with Options::reserve_bytes is one of
  // many, so its segments get smaller still, and prepare_locked() makes room for a large batch.
  std::uint32_t usual_capacity() const noexcept {
    const Options& options = core_.options;
    const bool is_one_of_many = options.reserve_bytes != 0;
    const std::uint64_t small_bytes = is_one_of_many ? 256u << 10 : 2u << 20;
    if (options.segment_bytes <= small_bytes) return options.segment_bytes;
    const auto available = core_.storage->available_bytes();
    if (!available) return options.segment_bytes;
    const std::uint64_t for_batch =
        is_one_of_many ? 0 : 2 * std::uint64_t{options.batch_bytes_max.value_or(0)};
    const std::uint64_t wanted = whole_pages(std::max({*available / 4, small_bytes, for_batch}));
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(wanted, options.segment_bytes));
  }

  // The least size of a segment in which a frame of `body_bytes` fits after `end`. It can exceed
  // Options::segment_bytes: a replica stores entries from members that use larger segments.
  Result<std::uint32_t> capacity_for(std::uint64_t body_bytes,
                                     std::uint64_t end = segment_header_bytes) const {
    const std::uint64_t least =
        whole_pages(end - segment_header_bytes + align_frame(body_bytes) + around_body_bytes);
    if (least <= segment_bytes_limit) return static_cast<std::uint32_t>(least);
    return Error(Errc::batch_too_large,
                 "an entry of " + std::to_string(body_bytes) +
                     " bytes does not fit the largest segment (1 GiB); append smaller batches");
  }

  Result<std::shared_ptr<SegmentWriter>> create(const SegmentHeader& header,
                                                const PageShape& first_pages = {},
                                                const OldBytes& old = {}) const {
    return SegmentWriter::prepare(*core_.storage, header, core_.options.index_interval_bytes,
                                  core_.options.reserve_bytes, first_pages, old);
  }

  Result<void> give_name(SegmentWriter& segment, std::string name) {
    if (auto renamed = core_.storage->rename(spare_name, name); !renamed) {
      if (!is_transient(renamed.error())) core_.fail(renamed.error());
      return renamed;
    }
    segment.set_name(std::move(name));
    return {};
  }

  LogCore& core_;
  std::mutex mutex_;  // also guards the spare's file name
  std::shared_ptr<SegmentWriter> spare_;
  std::uint64_t old_end_offset_ = 0;  // of the dropped segment in the spare
  std::atomic<std::uint64_t> written_bytes_{0};
  DirectBuffer zeros_{};
  std::uint64_t next_segment_id_;
};

}  // namespace varve::inline v0::detail
