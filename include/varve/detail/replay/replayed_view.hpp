// ReplayedView: a log as it will be after its journal is replayed, for callers that must not write.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/replay/replay.hpp"
#include "varve/forwarding_storage.hpp"

namespace varve::inline v0::detail {

// Shows completed copies in place of segments, until a writer has recovered the log.
class CompletedStorage final : public ForwardingStorage {
 public:
  CompletedStorage(const std::shared_ptr<StorageBackend>& inner, JournaledFrames frames,
                   std::shared_ptr<StorageBackend> copies)
      : ForwardingStorage(inner),
        original_(*inner),
        frames_(std::move(frames)),
        copies_(std::move(copies)) {}

  Result<FileStatus> stat(std::string_view name) const override { return holder(name).stat(name); }
  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    return holder(name).open(name, mode);
  }

 private:
  StorageBackend& holder(std::string_view name) const {
    return copies_->stat(name) && frames_.is_current(original_) ? *copies_ : original_;
  }

  StorageBackend& original_;
  const JournaledFrames frames_;
  const std::shared_ptr<StorageBackend> copies_;
};

struct ReplayedView {
  std::shared_ptr<StorageBackend> storage{};  // the original, unless it lacks frames
  std::optional<Damage> damage{};             // the journal is missing or damaged
  std::uint64_t lease = 0;

  // See JournaledFrames::load.
  static Result<ReplayedView> of(const std::shared_ptr<StorageBackend>& storage,
                                 const OpenJournal* open = nullptr) {
    VARVE_TRY_ASSIGN(auto frames, JournaledFrames::load(*storage, open));
    VARVE_TRY_ASSIGN(auto copies, frames.complete_in_memory(*storage));
    ReplayedView view{storage, frames.damage(), frames.lease()};
    if (copies)
      view.storage = new_shared<CompletedStorage>(storage, std::move(frames), std::move(copies));
    return view;
  }

  // `storage` must outlive the result. Errors name it.
  static Result<ReplayedView> of(StorageBackend& storage) {
    auto view = of(std::shared_ptr<StorageBackend>(std::shared_ptr<void>(), &storage));
    if (!view) return in_log(storage, view.error());
    return view;
  }
};

}  // namespace varve::inline v0::detail
