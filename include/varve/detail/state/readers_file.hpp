// The READERS file. Its presence lets read-only logs store pins (Options::reader_pins). Its size
// orders their pins with the writer's retention, so that the writer never waits for a reader.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <thread>
#include <utility>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

inline Result<bool> has_readers_file(const StorageBackend& storage) {
  const auto status = storage.stat(readers_name);
  if (!status && !is_missing(status.error())) return status.error();
  return status.has_value();
}

// Also ends a TrimPass that a crash has interrupted.
inline Result<void> create_readers_file(StorageBackend& storage) {
  VARVE_TRY_ASSIGN(const auto file, storage.open(readers_name, OpenMode::create));
  VARVE_TRY(file->sync());
  return storage.sync_names();
}

// Keeps the file's size odd, from before the writer reads the pins until it has stored the new
// start offset. A reader stores its pin and then calls await_end(). After that, the manifest shows
// the result of every pass that may have missed the pin.
class TrimPass {
 public:
  TrimPass() = default;
  TrimPass(TrimPass&&) noexcept = default;
  TrimPass& operator=(TrimPass&&) = delete;
  ~TrimPass() {
    if (file_) (void)guarded([&] { (void)file_->resize((size_ + 1) % size_limit); });
  }

  static Result<TrimPass> begin(StorageBackend& storage) {
    TrimPass pass;
    auto file = storage.open(readers_name, OpenMode::write);
    if (!file && is_missing(file.error())) return pass;  // readers cannot store pins either
    VARVE_TRY_ASSIGN(pass.file_, std::move(file));
    VARVE_TRY_ASSIGN(const std::uint64_t size, pass.file_->size());
    pass.size_ = size | 1U;
    // Retention is the way out of a full disk, so that must not stop it.
    const auto marked = pass.file_->resize(pass.size_);
    if (!marked && marked.error() != Errc::no_space) return marked.error();
    return pass;
  }

  static Result<void> await_end(const StorageBackend& storage) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    VARVE_TRY_ASSIGN(const FileStatus first, storage.stat(readers_name));
    while (first.size % 2 == 1 && storage.has_running_writer()) {
      if (std::chrono::steady_clock::now() >= deadline)
        return Error(Errc::timed_out, "the writer is stalled in retention; set the pin again");
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      VARVE_TRY_ASSIGN(const FileStatus now, storage.stat(readers_name));
      if (now.size != first.size) break;
    }
    return {};
  }

 private:
  static constexpr std::uint64_t size_limit = 512;

  std::unique_ptr<StorageFile> file_;
  std::uint64_t size_ = 1;
};

}  // namespace varve::inline v0::detail
