// Reader::next_batch: reads a frame at a time.
#include <algorithm>
#include <optional>

#include "read/reader_impl.hpp"
#include "varve/detail/base/kept_batches.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0 {

// Decodes the visible records of the current frame into batch_records_, from `next` on.
Result<void> Reader::Impl::take_records() {
  batch_records_.clear();
  const std::uint64_t from = next;
  do {
    const auto taken = take_record();
    if (!taken.has_value()) {
      if (batch_records_.empty()) return taken.error();
      // Return the records before the malformed one. The next call reaches it again.
      leave_segment();
      auto medium = check_medium();
      next = medium ? batch_records_.back().offset.value + 1 : from;
      return medium;
    }
    if (!*taken) break;
    if (record.offset.value < next) continue;
    batch_records_.push_back(record);
    next = record.offset.value + 1;
  } while (frame_index_ < frame_count_);
  return {};
}

Result<std::optional<BatchView>> Reader::Impl::step_batch(std::optional<CodecId> verbatim) {
  if (stop != 0) {  // take() has advanced within the frame
    frame_index_ = static_cast<std::uint32_t>(next - frame_base_);
    stop = 0;
  }
  const auto holds_next = [&] {
    return encoded_ && encoded_->encoded->codec == verbatim &&
           encoded_->offsets.begin.value <= next && next < encoded_->offsets.end.value;
  };
  if (in_frame_ && holds_next()) leave_segment();  // next() has decoded it: read it again
  if (in_frame_ && sliced_) rewind_frame();
  for (;;) {
    if (next >= visible_) {
      if (in_frame_) VARVE_TRY(check_medium());
      VARVE_TRY_ASSIGN(const bool more, see());
      if (!more) return std::optional<BatchView>();
    }
    if (in_frame_) {
      VARVE_TRY(take_records());
      if (batch_records_.empty()) continue;
      const OffsetRange offsets{batch_records_.front().offset, batch_records_.back().offset + 1};
      return std::optional(
          BatchView{offsets, record.epoch, record.append_time, std::nullopt, batch_records_});
    }
    if (!in_segment_) VARVE_TRY(enter_segment());
    encoded_.reset();
    verbatim_ = verbatim;
    const auto entered = enter_frame();
    verbatim_.reset();
    if (!entered.has_value()) return entered.error();
    if (holds_next()) {
      next = encoded_->offsets.end.value;
      return encoded_;
    }
  }
}

// The batch is in the mapping or in one of these buffers.
void Reader::Impl::keep_batch() {
  if (kept_files_.empty() || kept_files_.back() != file_) kept_files_.push_back(file_);
  for (std::vector<std::byte>* buffer : {&decrypted_, &copied_})
    if (!buffer->empty()) kept_buffers_.emplace_back().swap(*buffer);
}

bool Reader::Impl::are_kept_current(const Reader& reader) noexcept {
  const Impl& self = *reader.impl_;
  return !self.core_->closed.load() && std::ranges::none_of(self.kept_files_, [](const auto& file) {
    return file->mapping->faulted();
  });
}

bool detail::are_kept_batches_current(const Reader& reader) noexcept {
  return has_current_batches(reader);
}

void Reader::keep_batch() { impl_->keep_batch(); }

// An append never spans two frames, and becomes visible as a whole.
bool Reader::Impl::at_batch_end() const noexcept {
  if (next == visible_ && (!options_.until || next < options_.until->value)) return true;
  if (!in_frame_) return encoded_ && next == encoded_->offsets.end.value;
  const std::uint64_t index = stop != 0 ? next - frame_base_ : frame_index_;
  return index == frame_count_ && !sliced_;
}

bool Reader::at_batch_end() const noexcept { return impl_->at_batch_end(); }

Result<std::optional<BatchView>> Reader::next_batch(std::optional<CodecId> verbatim) & {
  detail::WayBack back{*this, next_offset()};
  auto batch = impl_->without_truncation([&] { return impl_->step_batch(verbatim); });
  if (batch.has_value()) {
    impl_->error_.reset();
    if (!*batch && impl_->name_) impl_->release_segment();
  } else {
    impl_->error_ = detail::in_log(*impl_->core_->storage, batch.error());
    impl_->leave_faulted();
    batch = *impl_->error_;
  }
  back.answered = true;
  return batch;
}

}  // namespace varve::inline v0
