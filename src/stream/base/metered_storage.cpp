#include "stream/base/metered_storage.hpp"

#include <algorithm>
#include <atomic>
#include <utility>

#include "varve/detail/base/try.hpp"
#include "varve/forwarding_storage.hpp"

namespace varve::inline v0::stream {
namespace {

class MeteredFile final : public ForwardingFile {
 public:
  // `inner` is the object that `file` owns.
  MeteredFile(StorageFile& inner, std::unique_ptr<StorageFile> file,
              std::shared_ptr<SpaceMeter> meter, std::uint64_t length)
      : ForwardingFile(std::move(file)),
        inner_(inner),
        meter_(std::move(meter)),
        charged_(length) {}

  Result<void> allocate(std::uint64_t length) override {
    return grow_to(length, [&] { return ForwardingFile::allocate(length); });
  }
  Result<void> write_at(Position position, Bytes data) override {
    return grow_to(position.value + data.size(),
                   [&] { return ForwardingFile::write_at(position, data); });
  }
  Result<void> write_uncached(Position position, Bytes data) override {
    return grow_to(position.value + data.size(),
                   [&] { return inner_.write_uncached(position, data); });
  }
  bool has_direct_io() const override { return inner_.has_direct_io(); }
  Result<void> resize(std::uint64_t length) override {
    charged_ = std::min(charged_.load(), length);
    return ForwardingFile::resize(length);
  }
  Result<bool> resize_if_exclusive(std::uint64_t length) override {
    charged_ = std::min(charged_.load(), length);
    return inner_.resize_if_exclusive(length);
  }
  Result<void> erase(Position begin, Position end) override { return inner_.erase(begin, end); }

 private:
  // A log lets one thread at a time grow a file.
  Result<void> grow_to(std::uint64_t end, const auto& write) {
    const std::uint64_t before = charged_;
    if (end <= before) return write();
    VARVE_TRY(
        meter_->grow(static_cast<std::int64_t>(end - before), static_cast<std::int64_t>(end)));
    VARVE_TRY(write());
    charged_ = end;
    return {};
  }

  StorageFile& inner_;
  const std::shared_ptr<SpaceMeter> meter_;
  std::atomic<std::uint64_t> charged_;
};

class MeteredStorage final : public ForwardingStorage {
 public:
  MeteredStorage(std::shared_ptr<StorageBackend> storage, std::shared_ptr<SpaceMeter> meter)
      : ForwardingStorage(storage), storage_(std::move(storage)), meter_(std::move(meter)) {}

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = storage_->open(name, mode);
    const bool holds_records =
        name.ends_with(".log") || name.ends_with(".compact") || name.ends_with(".ring");
    if (!file || mode == OpenMode::read || !holds_records) return file;
    std::uint64_t length = 0;
    if (mode == OpenMode::write) {
      VARVE_TRY_ASSIGN(length, (*file)->size());
    }
    StorageFile& inner = **file;
    return std::unique_ptr<StorageFile>(
        std::make_unique<MeteredFile>(inner, *std::move(file), meter_, length));
  }

  Result<void> share(std::string_view name, StorageBackend& to) override {
    return storage_->share(name, to);
  }

  std::optional<std::uint64_t> available_bytes() const noexcept override {
    return within_disk(meter_->available());
  }
  std::optional<std::uint64_t> unused_bytes() const noexcept override {
    return within_disk(meter_->unused());
  }

 private:
  std::uint64_t within_disk(std::int64_t bytes) const noexcept {
    const auto allowed = static_cast<std::uint64_t>(std::max<std::int64_t>(bytes, 0));
    return std::min(allowed, storage_->available_bytes().value_or(allowed));
  }

  const std::shared_ptr<StorageBackend> storage_;
  const std::shared_ptr<SpaceMeter> meter_;
};

}  // namespace

std::shared_ptr<StorageBackend> make_metered_storage(std::shared_ptr<StorageBackend> storage,
                                                     std::shared_ptr<SpaceMeter> meter) {
  return std::make_shared<MeteredStorage>(std::move(storage), std::move(meter));
}

}  // namespace varve::inline v0::stream
