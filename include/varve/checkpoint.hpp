// Checkpoints: the application's state as of an offset, stored with the log. See Log::checkpoint.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

struct CheckpointInfo {
  Offset offset{};          // the state includes all records below it; replay from here
  std::uint64_t bytes = 0;  // of the state
  Timestamp time{};         // when it was written, by the replica that wrote it first

  friend bool operator==(const CheckpointInfo&, const CheckpointInfo&) = default;
};

struct CheckpointOptions {
  // Keeps the records from this offset on although the checkpoint includes them, for example for
  // followers that lag. Offset{0} keeps all. nullopt: keeps none.
  std::optional<Offset> keep_from{};
};

// Receives the state during Log::checkpoint, in pieces of any size. It buffers 64 KiB. One thread
// at a time.
class CheckpointWriter {
 public:
  CheckpointWriter(const CheckpointWriter&) = delete;
  CheckpointWriter& operator=(const CheckpointWriter&) = delete;

  // Appends `data` to the state. After an error (Errc::no_space, Errc::closed, or the system's)
  // later calls and Log::checkpoint return it too, so it is enough to check the latter.
  virtual Result<void> write(AnyBytes data) = 0;

 protected:
  CheckpointWriter() = default;
  ~CheckpointWriter() = default;
};

// Reads the state of one checkpoint from its beginning, in constant memory. It returns only
// verified bytes, but damage can come up after earlier bytes were returned: do not use a state
// before all of it was read.
//
// It stays valid when the checkpoint is replaced or the log is closed; the file keeps its disk
// space until then. One thread at a time. All reads can fail with Errc::corrupt or the system's
// errors.
class CheckpointReader {
 public:
  // Supplies the state. Log::last_checkpoint has varve's own.
  class Source {
   public:
    virtual ~Source() = default;
    // Returns the next bytes, valid until the next call; empty after the last.
    virtual Result<Bytes> next() = 0;
  };

  CheckpointReader(const CheckpointInfo& info, std::unique_ptr<Source> source) noexcept
      : info_(info), source_(std::move(source)) {}

  CheckpointInfo info() const noexcept { return info_; }

  // Returns the next piece of the state without copying it, or no bytes after the last. The piece
  // is valid until the next read.
  Result<Bytes> next() & {
    if (!rest_.empty()) return std::exchange(rest_, {});
    Result<Bytes> piece = source_->next();
    if (piece) unread_bytes_ -= std::min<std::uint64_t>(piece->size(), unread_bytes_);
    return piece;
  }

  // Fills `out` and returns the number of bytes, which is less only at the end of the state.
  Result<std::size_t> read(std::span<std::byte> out) {
    std::size_t filled = 0;
    while (filled < out.size()) {
      const Result<Bytes> piece = next();
      if (!piece) return piece.error();
      if (piece->empty()) break;
      const std::size_t size = std::min(piece->size(), out.size() - filled);
      std::copy_n(piece->data(), size, out.data() + filled);
      rest_ = piece->subspan(size);
      filled += size;
    }
    return filled;
  }

  // Returns the rest of a state that fits in memory.
  Result<std::string> read_all() {
    for (std::string all;;) {
      const Result<Bytes> piece = next();
      if (!piece) return piece.error();
      if (piece->empty()) return all;
      if (all.empty()) all.reserve(piece->size() + static_cast<std::size_t>(unread_bytes_));
      all.append(text(*piece));
    }
  }

 private:
  CheckpointInfo info_;
  std::unique_ptr<Source> source_;
  Bytes rest_{};                              // of the last piece
  std::uint64_t unread_bytes_ = info_.bytes;  // in the source
};

// Writes the whole state. An error or exception abandons the checkpoint, and is passed on.
using SaveHandler = std::function<Result<void>(CheckpointWriter&)>;

// Replaces the application's state by that of the checkpoint. It returns the errors of its reads,
// and leaves the state unchanged then. See Log::replay.
using RestoreHandler = std::function<Result<void>(CheckpointReader&)>;

}  // namespace varve::inline v0
