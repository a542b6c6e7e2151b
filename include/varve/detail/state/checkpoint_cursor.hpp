// CheckpointCursor: reads the checkpoint of an open log, and tells the log about damage.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "varve/checkpoint.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/checkpoint/checkpoint_file.hpp"
#include "varve/detail/checkpoint/encrypted_state.hpp"
#include "varve/detail/state/log_core.hpp"

namespace varve::inline v0::detail {

// One thread at a time. A read that fails can be repeated.
class CheckpointCursor final : public CheckpointReader::Source {
 public:
  // Opens the log's current checkpoint; null if it has none. Errors: as CheckpointFile::open.
  static Result<std::unique_ptr<CheckpointCursor>> open(const std::shared_ptr<LogCore>& core) {
    if (core->refresher) VARVE_TRY(core->refresher->refresh_structure());
    for (std::optional<CheckpointMeta> meta = core->checkpoint.get(); meta;) {
      auto file = CheckpointFile::open(*core->storage, core->log, *meta);
      if (file) return std::make_unique<CheckpointCursor>(core, *std::move(file));
      // A checkpoint that was replaced in the meantime is not missing.
      if (core->refresher) VARVE_TRY(core->refresher->refresh_structure());
      const auto tried = std::exchange(meta, core->checkpoint.get());
      if (meta == tried) return report(*core, *meta, 0, file.error());
    }
    return std::unique_ptr<CheckpointCursor>();
  }

  CheckpointCursor(std::shared_ptr<LogCore> core, CheckpointFile file) noexcept
      : core_(std::move(core)), file_(std::move(file)) {}

  const CheckpointMeta& meta() const noexcept { return file_.meta(); }
  bool done() const noexcept { return block_ >= file_.block_count(); }

  Result<Bytes> next() override {
    if (done()) return Bytes();
    auto data = file_.read_block(block_);
    if (!data) return report(*core_, meta(), block_, data.error());
    ++block_;
    return data;
  }

  // Verifies about `bytes_max` bytes, from where the log's previous scrub stopped.
  Result<void> scrub(std::size_t bytes_max) {
    const std::uint64_t from = core_->checkpoint.next_block();
    block_ = from;
    for (std::size_t bytes = 0; bytes < bytes_max && !done();) {
      VARVE_TRY_ASSIGN(const Bytes data, next());
      bytes += data.size();
    }
    core_->checkpoint.note_verified(meta().id, from, done() ? 0 : block_);
    return {};
  }

 private:
  static Error report(LogCore& core, const CheckpointMeta& meta, std::uint64_t block,
                      const Error& cause) {
    Error error = in_log(*core.storage, cause);
    if (error != Errc::corrupt && error.code() != std::errc::io_error) return error;
    if (core.checkpoint.note_damage(meta.id, block))
      core.events.write_error(events::checkpoint_damaged, error, meta.name());
    if (error != Errc::corrupt) return error;
    if (core.replicated)
      return advised(error, "; it is unreadable until another replica supplies one");
    return advised(error, "; restore a backup, or store a new checkpoint", Advice::restore);
  }

  const std::shared_ptr<LogCore> core_;
  CheckpointFile file_;
  std::uint64_t block_ = 0;
};

// See Log::last_checkpoint.
inline Result<std::optional<CheckpointReader>> read_checkpoint(
    const std::shared_ptr<LogCore>& core) {
  VARVE_TRY_ASSIGN(auto cursor, CheckpointCursor::open(core));
  if (!cursor) return std::optional<CheckpointReader>();
  const CheckpointMeta meta = cursor->meta();
  CheckpointReader stored(meta.stored_info(), std::move(cursor));
  if (!meta.is_encrypted()) return std::optional(std::move(stored));
  return std::optional(CheckpointReader(
      meta.info(),
      std::make_unique<DecryptingSource>(core->options.cipher, meta, std::move(stored))));
}

}  // namespace varve::inline v0::detail
