// Reader::commit, and what else only a named Reader does.
#include <algorithm>
#include <string>
#include <utility>

#include "read/reader_impl.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0 {

void Reader::Impl::note_caught_up() noexcept {
  release_segment();
  (void)name_->position->tend();
}

// A deleted segment takes disk space for as long as it is mapped. A reader that has caught up waits
// for the append that needs this space.
void Reader::Impl::release_segment() noexcept {
  // The next read or commit reports a fault.
  if (cursor_.frame().entered() && cursor_.segment().faulted()) return;
  cursor_.invalidate();
  cursor_.close();
  version_ = no_version;
  list_.reset();
}

bool Reader::Impl::skips_dropped() const noexcept {
  return name_ && core_->options.drop_oldest && is_before_start();
}

void Reader::Impl::skip_dropped() noexcept {
  const std::uint64_t start = core_->marks.start.load(std::memory_order_acquire);
  name_->dropped += start - std::max(next(), std::exchange(name_->dropped_below, start));
  cursor_.move_to(start);
}

Result<Reader::Impl::Commit> Reader::Impl::prepare_commit(Offset offset) {
  if (!name_)
    return Error(Errc::invalid_argument,
                 "only a named reader can commit; open it with Log::open_reader");
  VARVE_TRY(core_->check_here());
  if (core_->closed.load()) return Errc::closed;
  if (offset.value > next())
    return Error(Errc::invalid_argument, "cannot commit offset " + std::to_string(offset.value) +
                                             ": the reader is only at " + std::to_string(next()));
  // The records that were handed out last may have read as zeros.
  if (const auto medium = cursor_.check_frame(); !medium)
    return detail::in_log(*core_->storage, medium.error());
  // The epoch first. A truncation that it includes lowers the offset here, and a later one lowers
  // the stored position.
  const Epoch epoch = core_->known_epoch();
  std::uint64_t seen = truncations_seen();
  const std::uint64_t kept = std::min(
      {offset.value, core_->truncations.lowest_since(seen), truncated_at_.value_or(offset.value)});
  return Commit{{kept}, epoch};
}

Result<void> Reader::Impl::store(const Commit& commit) const {
  auto stored = name_->position->store(commit.offset, commit.epoch);
  return stored ? stored : detail::in_log(*core_->storage, stored.error());
}

Result<void> Reader::Impl::commit(Offset offset) {
  VARVE_TRY_ASSIGN(const Commit prepared, prepare_commit(offset));
  return store(prepared);
}

Result<void> Reader::commit() {
  if (impl_->name_) VARVE_TRY(status());
  return impl_->commit(next_offset());
}

Result<void> Reader::commit(Offset offset) { return impl_->commit(offset); }

std::uint64_t Reader::dropped() const noexcept { return impl_->name_ ? impl_->name_->dropped : 0; }

}  // namespace varve::inline v0
