// CheckpointOutput: writes a checkpoint file. It counts only once the manifest lists it.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "varve/checkpoint.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/checkpoint/checkpoint_format.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Deletes its file when it is destroyed, unless keep() was called. One thread at a time.
class CheckpointOutput final : public CheckpointWriter {
 public:
  // Writes fail with Errc::closed once `closed`, which may be null, is set. Both outlive this.
  CheckpointOutput(StorageBackend& storage, const CheckpointHeader& header,
                   const std::atomic<bool>* closed = nullptr)
      : storage_(storage),
        header_(header),
        closed_(closed),
        meta_{header.id, header.offset, 0, header.time_ms} {}

  ~CheckpointOutput() {
    file_.reset();
    if (created_ && !kept_) (void)guarded([&] { (void)storage_.remove(meta_.name()); });
  }

  // Says that the file exists and holds disk space. It is overwritten, and shortened at the end.
  void overwrite_file() noexcept { created_ = overwrites_ = true; }

  Result<void> write(AnyBytes data) override {
    return unless_failed([&]() -> Result<void> {
      while (!data.empty()) {
        // A full block waits for more data, because it may be the last.
        if (buffered() == header_.block_bytes) VARVE_TRY(write_block(false));
        const Bytes piece = data.first(std::min(data.size(), header_.block_bytes - buffered()));
        block_.insert(block_.end(), piece.begin(), piece.end());
        meta_.bytes += piece.size();
        data = data.subspan(piece.size());
      }
      return {};
    });
  }

  // Writes the last block and syncs the file, but not its name.
  Result<void> finish() {
    return unless_failed([&]() -> Result<void> {
      VARVE_TRY(write_block(true));
      if (overwrites_) VARVE_TRY(file_->resize(end_.value));
      VARVE_TRY(file_->sync());
      file_.reset();
      return {};
    });
  }

  const CheckpointMeta& meta() const noexcept { return meta_; }
  void keep() noexcept { kept_ = true; }

 private:
  // Bounds the unsynced data, so that neither the last sync nor those of appends take long.
  static constexpr std::uint64_t blocks_per_sync = 256;

  std::size_t buffered() const noexcept { return block_.size() - checkpoint_block_header_bytes; }

  // An exception counts as a failure too: the caller may catch it and go on.
  template <class Step>
  Result<void> unless_failed(Step step) {
    if (!status_) return status_;
    status_ = Error(std::make_error_code(std::errc::not_enough_memory));
    return status_ = step();
  }

  Result<void> write_block(bool last) {
    if (closed_ != nullptr && closed_->load())
      return Error(Errc::closed, "the log was closed while the checkpoint was written");
    if (!file_) {
      created_ = true;
      VARVE_TRY_ASSIGN(
          file_, storage_.open(meta_.name(), overwrites_ ? OpenMode::write : OpenMode::create));
      // A page whose write-back has failed would swallow the writes.
      if (overwrites_) file_->drop_cache();
      VARVE_TRY(file_->write_at({0}, encode_checkpoint_header(header_)));
    }
    const Bytes data = Bytes(block_).subspan(checkpoint_block_header_bytes);
    std::ranges::copy(checkpoint_block_header(header_, blocks_, data, last), block_.begin());
    VARVE_TRY(file_->write_at(header_.block_position(blocks_), block_));
    end_ = header_.block_position(blocks_) + block_.size();
    block_.resize(checkpoint_block_header_bytes);
    if (++blocks_ % blocks_per_sync != 0) return {};
    VARVE_TRY(file_->sync());
    file_->drop_cache();
    return {};
  }

  StorageBackend& storage_;
  const CheckpointHeader header_;
  const std::atomic<bool>* const closed_;
  CheckpointMeta meta_;
  std::unique_ptr<StorageFile> file_{};
  std::vector<std::byte> block_ = std::vector<std::byte>(checkpoint_block_header_bytes);
  std::uint64_t blocks_ = 0;  // written
  Position end_{};            // of the last of them
  Result<void> status_{};
  bool created_ = false;
  bool overwrites_ = false;
  bool kept_ = false;
};

}  // namespace varve::inline v0::detail
