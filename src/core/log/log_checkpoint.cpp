// Log: checkpoints, and continuing beyond the end.
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "log/log_impl.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/checkpoint/checkpoint_output.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

// The file of one checkpoint, from before it is written until the manifest has decided about it.
class CheckpointSpace {
 public:
  CheckpointSpace(LogCore& core, const CheckpointMeta& meta, bool uses_reserve)
      : core_(core), meta_(meta), is_lent_(uses_reserve && core.reserve.lend(meta.name())) {}
  CheckpointSpace(const CheckpointSpace&) = delete;
  CheckpointSpace& operator=(const CheckpointSpace&) = delete;
  ~CheckpointSpace() {
    end_loan();
    // After a failure, the manifest on the disk may list it.
    if (!is_offered_ || !core_.failure.happened())
      (void)guarded([&] { core_.reserve.release(meta_); });
  }

  bool is_lent() const noexcept { return is_lent_; }
  void end_loan() noexcept {
    if (std::exchange(is_lent_, false)) core_.reserve.end_loan();
  }
  void offer() noexcept { is_offered_ = true; }

 private:
  LogCore& core_;
  const CheckpointMeta meta_;
  bool is_lent_;
  bool is_offered_ = false;
};

// Shortening the reserve to a small state frees most of it, which takes as long as a sync on a disk
// that discards. A large reserve is used all the same, because only that lets it shrink.
bool spares_reserve(const LogCore& core, Bytes state) {
  constexpr std::size_t state_bytes_max = 64U << 10U;
  constexpr std::uint64_t reserve_bytes_max = 2U << 20U;
  return state.size() <= state_bytes_max &&
         core.storage->stat(checkpoint_spare_name).value_or(FileStatus()).size <= reserve_bytes_max;
}

Result<void> write_state(CheckpointOutput& output, const Cipher* cipher, const SaveHandler& save) {
  if (cipher == nullptr) return save(output);
  EncryptingWriter writer(*cipher, output.meta(), output);
  VARVE_TRY(save(writer));
  return writer.finish();
}

}  // namespace
}  // namespace detail

// `spares_reserve`: the reserve is used only if the disk is full, for which `save` is called again.
Result<CheckpointInfo> Log::Impl::checkpoint(Offset offset, const SaveHandler& save,
                                             const CheckpointOptions& options,
                                             bool spares_reserve) const {
  if (replica && !core->options.replicator->supports_checkpoints())
    return Error(Errc::invalid_argument, "the replicator of this log does not support checkpoints");
  const auto begin = std::chrono::steady_clock::now();
  const std::uint64_t truncations = core->truncations.completed();
  const auto check = [&] { return detail::check_checkpoint_offset(*core, offset, truncations); };
  VARVE_TRY(report_failure(check()));
  VARVE_TRY(detail::check_checkpoint_keeps(*core, offset, options.keep_from.value_or(offset)));

  VARVE_TRY(encoder->check_cipher());
  const detail::CheckpointMeta like{
      .offset = offset.value,
      .time_ms = detail::now_ms(core->options.environment.get(), detail::Precision::exact),
      .trim_offset = std::min(offset, options.keep_from.value_or(offset)).value};
  const Cipher* const cipher = detail::encrypting(core->options.cipher);
  auto meta = write_checkpoint(like, cipher, save, check, !spares_reserve);
  if (spares_reserve && !meta && meta.error() == Errc::no_space)
    meta = write_checkpoint(like, cipher, save, check);
  if (!meta) return meta.error();
  core->events.write(detail::events::checkpoint_stored, offset, meta->bytes,
                     std::chrono::steady_clock::now() - begin);
  return meta->info();
}

// Stores a checkpoint with the offsets and the time of `like`. `cipher` may be null.
Result<detail::CheckpointMeta> Log::Impl::write_checkpoint(
    const detail::CheckpointMeta& like, const Cipher* cipher, const SaveHandler& save,
    const detail::PrefixTrimmer::Check& check, bool uses_reserve) const {
  const std::uint64_t id = detail::checkpoint_id(
      detail::random_bits(core->options.environment.get()), cipher != nullptr);
  detail::CheckpointSpace space(*core, {id, like.offset}, uses_reserve);
  detail::CheckpointOutput output(*core->storage, {core->log, id, like.offset, like.time_ms},
                                  &core->closed);
  output.keep();
  if (space.is_lent()) output.overwrite_file();
  Result<void> saved = detail::write_state(output, cipher, save);
  space.end_loan();
  if (saved) saved = output.finish();
  if (!saved && saved.error() == Errc::no_space)
    return detail::advised(
        detail::without_advice(saved.error()),
        "; free disk space for this checkpoint, and keep more for later ones with "
        "Options::checkpoint_reserve_bytes");
  if (!saved) return saved.error();
  detail::CheckpointMeta meta = output.meta();
  meta.trim_offset = like.trim_offset;

  space.offer();
  const auto stored = report_failure(editor->store_checkpoint(meta, check));
  if (stored) return meta;
  return detail::in_log(*core->storage, stored.error());
}

Result<CheckpointInfo> Log::checkpoint(Offset offset, const SaveHandler& save,
                                       const CheckpointOptions& options) {
  VARVE_TRY(impl_->begin_change(offset, Visible::committed));
  if (!save) return Error(Errc::invalid_argument, "Log::checkpoint: the handler is empty");
  return impl_->checkpoint(offset, save, options, /*spares_reserve=*/false);
}

Result<CheckpointInfo> Log::checkpoint(Offset offset, AnyBytes state,
                                       const CheckpointOptions& options) {
  VARVE_TRY(impl_->begin_change(offset, Visible::committed));
  const auto save = [state](CheckpointWriter& writer) { return writer.write(state); };
  return impl_->checkpoint(offset, save, options, detail::spares_reserve(*impl_->core, state));
}

Result<std::optional<CheckpointReader>> Log::last_checkpoint() const {
  VARVE_TRY(impl_->check_open());
  return detail::read_checkpoint(impl_->core);
}

Result<void> Log::remove_checkpoint() {
  VARVE_TRY(impl_->check_writable());
  const auto no_check = [] { return Result<void>(); };
  return impl_->report_failure(impl_->editor->trimmer.replace_checkpoint(std::nullopt, no_check));
}

Result<void> Log::skip_to(Offset new_start) {
  VARVE_TRY(impl_->begin_change());
  if (impl_->replica)
    return Error(Errc::invalid_argument,
                 "cannot skip offsets in a replicated log; use Log::truncate_prefix");
  if (new_start > offset_max)
    return Error(
        Errc::offset_out_of_range,
        "cannot skip to offset " + std::to_string(new_start.value) + "; the limit is 2^63");
  return impl_->report_failure(impl_->editor->skip_to(new_start));
}

}  // namespace varve::inline v0
