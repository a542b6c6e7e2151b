// CheckpointFile: reads and verifies the blocks of a checkpoint.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/checkpoint/checkpoint_format.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// One thread at a time. The file is never modified, and stays readable after it was deleted.
class CheckpointFile {
 public:
  // Opens the checkpoint that a manifest lists, and checks its header and size. Errors:
  // Errc::corrupt (also if it is missing), Errc::unsupported_format, or the system's.
  static Result<CheckpointFile> open(StorageBackend& storage, LogId log,
                                     const CheckpointMeta& meta) {
    const std::string name = meta.name();
    VARVE_TRY_ASSIGN(CheckpointFile file, open_unlisted(storage, name));
    if (file.header_.log != log || file.header_.time_ms != meta.time_ms)
      return damage_error(name, "the file is not the checkpoint that the manifest lists");
    if (file.meta_.bytes != meta.bytes)
      return damage_error(name, "the checkpoint has " + std::to_string(file.meta_.bytes) +
                                    " bytes of state, not " + std::to_string(meta.bytes));
    file.meta_ = meta;
    return file;
  }

  // The same without a manifest. Only the last block shows whether the file is complete.
  static Result<CheckpointFile> open_unlisted(StorageBackend& storage, const std::string& name) {
    if (const auto status = storage.stat(name); status && status->kind != FileKind::file)
      return damage_error(name, "the checkpoint is not a regular file");
    auto opened = storage.open(name, OpenMode::read);
    if (!opened && is_missing(opened.error()))
      return damage_error(name, "the checkpoint is missing");
    if (!opened) return opened.error();
    CheckpointFile file(*std::move(opened));
    std::array<std::byte, checkpoint_header_bytes> bytes{};
    VARVE_TRY_ASSIGN(const std::size_t read, file.file_->read_at({0}, bytes));
    VARVE_TRY_ASSIGN(file.header_, parse_checkpoint_header(Bytes(bytes).first(read), name));
    VARVE_TRY_ASSIGN(const std::uint64_t size, file.file_->size());
    const auto state_bytes = file.header_.state_bytes(size);
    if (!state_bytes) return damage_error(name, "the checkpoint ends within a block");
    file.meta_ = {file.header_.id, file.header_.offset, *state_bytes, file.header_.time_ms};
    if (file.meta_.name() != name)
      return damage_error(name, "the file is the checkpoint " + file.meta_.name());
    return file;
  }

  const CheckpointHeader& header() const noexcept { return header_; }
  const CheckpointMeta& meta() const noexcept { return meta_; }
  const StorageFile& file() const noexcept { return *file_; }
  std::uint64_t file_bytes() const noexcept { return header_.file_bytes(meta_.bytes); }
  std::uint64_t block_count() const noexcept { return header_.block_count(meta_.bytes); }

  // Returns the state in a block below block_count(), valid until the next call. Errors:
  // Errc::corrupt, or the system's.
  Result<Bytes> read_block(std::uint64_t block) {
    const std::uint64_t size =
        std::min<std::uint64_t>(header_.block_bytes, meta_.bytes - block * header_.block_bytes);
    buffer_.resize(checkpoint_block_header_bytes + static_cast<std::size_t>(size));
    const Position position = header_.block_position(block);
    VARVE_TRY_ASSIGN(const std::size_t read, file_->read_at(position, buffer_));
    const Bytes data = Bytes(buffer_).subspan(checkpoint_block_header_bytes);
    const auto expected = checkpoint_block_header(header_, block, data, block + 1 == block_count());
    if (read == buffer_.size() && std::equal(expected.begin(), expected.end(), buffer_.begin()))
      return data;
    return damage_error(meta_.name(), "the checkpoint's block at " +
                                          std::to_string(position.value) +
                                          " does not match its checksum");
  }

 private:
  explicit CheckpointFile(std::unique_ptr<StorageFile> file) noexcept : file_(std::move(file)) {}

  std::unique_ptr<StorageFile> file_;
  CheckpointHeader header_{};
  CheckpointMeta meta_{};
  std::vector<std::byte> buffer_{};
};

}  // namespace varve::inline v0::detail
