#include "tier/archive/packed_storage.hpp"

#include <algorithm>

#include "tier/store/text.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

struct Slice {
  std::shared_ptr<const Blob> blob;
  Position begin;
  std::uint64_t size;
};

class SliceMapping final : public StorageMapping {
 public:
  SliceMapping(Slice slice, std::size_t size) : slice_(std::move(slice)), size_(size) {}

  std::byte* data() noexcept override { return whole().data() + slice_.begin.value; }
  std::size_t size() const noexcept override { return size_; }
  bool faulted() const noexcept override { return whole().faulted(); }
  Result<void> populate(Position begin, Position end) override {
    return whole().populate(slice_.begin + std::min(begin.value, slice_.size),
                            slice_.begin + std::min(end.value, slice_.size));
  }

 private:
  StorageMapping& whole() const { return *slice_.blob->mapping; }

  Slice slice_;
  std::size_t size_;
};

class SliceFile final : public StorageFile {
 public:
  explicit SliceFile(Slice slice) : slice_(std::move(slice)) {}

  Result<std::uint64_t> size() const override { return slice_.size; }
  Result<std::size_t> read_at(Position position, std::span<std::byte> out) const override {
    if (position.value >= slice_.size) return std::size_t{0};
    const std::uint64_t count = std::min<std::uint64_t>(out.size(), slice_.size - position.value);
    return slice_.blob->file->read_at(slice_.begin + position.value,
                                      out.first(static_cast<std::size_t>(count)));
  }
  Result<std::size_t> read_medium(Position position, std::span<std::byte> out) const override {
    return read_at(position, out);
  }
  Result<std::unique_ptr<StorageMapping>> map(std::size_t size, MapMode mode) override {
    if (mode != MapMode::read) return Errc::read_only;
    return std::make_unique<SliceMapping>(slice_, size);
  }

  Result<void> write_at(Position /*position*/, Bytes /*data*/) override { return Errc::read_only; }
  Result<void> allocate(std::uint64_t /*size*/) override { return Errc::read_only; }
  Result<void> resize(std::uint64_t /*size*/) override { return Errc::read_only; }
  Result<void> sync() override { return {}; }

 private:
  Slice slice_;
};

class PackedStorage final : public StorageBackend {
 public:
  PackedStorage(std::string name, std::shared_ptr<const Blob> blob, std::vector<PackedFile> files)
      : name_(std::move(name)), blob_(std::move(blob)), files_(std::move(files)) {}

  std::string describe() const override { return name_; }

  Result<std::vector<FileEntry>> list() const override {
    std::vector<FileEntry> entries;
    entries.reserve(files_.size());
    for (const PackedFile& file : files_) entries.push_back({file.name});
    return entries;
  }
  Result<FileStatus> stat(std::string_view name) const override {
    VARVE_TRY_ASSIGN(const Slice slice, find(name));
    return FileStatus{.size = slice.size};
  }
  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    if (mode != OpenMode::read) return Errc::read_only;
    VARVE_TRY_ASSIGN(Slice slice, find(name));
    return std::make_unique<SliceFile>(std::move(slice));
  }

  Result<void> rename(std::string_view /*from*/, std::string_view /*to*/) override {
    return Errc::read_only;
  }
  Result<void> remove(std::string_view /*name*/) override { return Errc::read_only; }
  Result<void> sync_names() override { return {}; }
  Result<std::unique_ptr<StorageLock>> lock() override { return Errc::read_only; }

 private:
  Result<Slice> find(std::string_view name) const {
    for (const PackedFile& file : files_)
      if (file.name == name) return Slice{blob_, {file.position}, file.size};
    return failure(std::errc::no_such_file_or_directory, std::string(name));
  }

  std::string name_;
  std::shared_ptr<const Blob> blob_;
  std::vector<PackedFile> files_;
};

}  // namespace

std::shared_ptr<StorageBackend> make_packed_storage(std::string name,
                                                    std::shared_ptr<const Blob> blob,
                                                    std::vector<PackedFile> files) {
  return std::make_shared<PackedStorage>(std::move(name), std::move(blob), std::move(files));
}

}  // namespace varve::inline v0::tier
