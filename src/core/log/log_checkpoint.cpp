// Log: checkpoints, and continuing beyond the end.
#include <string>
#include <utility>

#include "log/log_impl.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/checkpoint/checkpoint_output.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"

namespace varve::inline v0 {

using namespace detail;

Result<CheckpointInfo> Log::checkpoint(Offset offset, const SaveHandler& save,
                                       const CheckpointOptions& options) {
  VARVE_TRY(impl_->begin_change(offset, Visible::committed));
  LogCore& core = *impl_->core;
  if (!save) return Error(Errc::invalid_argument, "Log::checkpoint: the handler is empty");
  if (impl_->replica && !core.options.replicator->supports_checkpoints())
    return Error(Errc::invalid_argument, "the replicator of this log does not support checkpoints");
  const auto begin = std::chrono::steady_clock::now();
  const std::uint64_t truncations = core.truncations.completed();
  const auto check = [&] {
    return check_checkpoint_offset(core, *impl_->manifest, offset, truncations);
  };
  VARVE_TRY(impl_->report_failure(check()));
  VARVE_TRY(check_checkpoint_keeps(core, offset, options.keep_from.value_or(offset)));

  Environment* const environment = core.options.environment.get();
  VARVE_TRY(impl_->encoder->check_cipher());
  const Cipher* const cipher = encrypting(core.options.cipher);
  CheckpointOutput output(*core.storage,
                          {core.log, checkpoint_id(random_bits(environment), cipher != nullptr),
                           offset.value, now_ms(environment, Precision::exact)},
                          &core.closed);
  if (cipher != nullptr) {
    EncryptingWriter writer(*cipher, output.meta(), output);
    VARVE_TRY(save(writer));
    VARVE_TRY(writer.finish());
  } else {
    VARVE_TRY(save(output));
  }
  VARVE_TRY(output.finish());
  CheckpointMeta meta = output.meta();
  meta.trim_offset = std::min(offset, options.keep_from.value_or(offset)).value;

  // From here on the manifest may list the file, even after an error or an exception.
  output.keep();
  const auto stored = impl_->report_failure(impl_->chores->store_checkpoint(meta, check));
  if (!stored) {
    if (!core.failure.happened()) remove_replaced_checkpoint(core, meta);
    return in_log(*core.storage, stored.error());
  }
  core.events.write(events::checkpoint_stored, offset, meta.bytes,
                    std::chrono::steady_clock::now() - begin);
  return meta.info();
}

Result<CheckpointInfo> Log::checkpoint(Offset offset, Bytes state,
                                       const CheckpointOptions& options) {
  return checkpoint(
      offset, [state](CheckpointWriter& writer) { return writer.write(state); }, options);
}

Result<std::optional<CheckpointReader>> Log::last_checkpoint() const {
  VARVE_TRY(impl_->check_open());
  return read_checkpoint(impl_->core);
}

Result<void> Log::remove_checkpoint() {
  VARVE_TRY(impl_->check_writable());
  return impl_->report_failure(impl_->chores->remove_checkpoint());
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
  return impl_->report_failure(impl_->chores->skip_to(new_start));
}

}  // namespace varve::inline v0
