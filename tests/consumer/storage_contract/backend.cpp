// A complete backend in memory, with only the required members and errors without a context.
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include <varve/forwarding_storage.hpp>
#include <varve/log.hpp>
#include <varve/memory_storage.hpp>
#include <varve/testing/storage_contract.hpp>

namespace {

using namespace varve;

Error error_of(std::errc code) { return std::make_error_code(code); }

// A file's bytes. They never move, because mappings point to them, and are zero beyond `size`.
struct Content {
  static constexpr std::size_t capacity = 8U << 20U;

  Result<void> grow_to(std::uint64_t end) {
    if (end > capacity) return Errc::no_space;
    size = std::max(size.load(), end);
    return {};
  }

  void shorten_to(std::uint64_t end) {
    if (end >= size) return;
    std::fill(bytes.data() + end, bytes.data() + size, std::byte{0});
    size = end;
  }

  std::mutex mutex;
  std::vector<std::byte> bytes = std::vector<std::byte>(capacity);
  std::atomic<std::uint64_t> size = 0;
};

class Mapping final : public StorageMapping {
 public:
  Mapping(std::shared_ptr<Content> content, std::size_t size)
      : content_(std::move(content)), size_(size) {}

  std::byte* data() noexcept override { return content_->bytes.data(); }
  std::size_t size() const noexcept override { return size_; }
  bool faulted() const noexcept override { return false; }

  Result<void> populate(Position begin, Position end) override {
    if (end < begin || end.value > size_) return Errc::invalid_argument;
    if (end.value >= content_->size + 4096) return error_of(std::errc::io_error);
    return {};
  }

 private:
  std::shared_ptr<Content> content_;
  std::size_t size_;
};

class File final : public StorageFile {
 public:
  File(std::shared_ptr<Content> content, bool writable)
      : content_(std::move(content)), writable_(writable) {}

  Result<std::uint64_t> size() const override { return content_->size.load(); }
  Result<void> sync() override { return {}; }

  Result<std::size_t> read_at(Position position, std::span<std::byte> out) const override {
    const std::lock_guard lock(content_->mutex);
    if (position.value >= content_->size) return std::size_t{0};
    const auto count = std::min<std::size_t>(out.size(), content_->size - position.value);
    std::copy_n(content_->bytes.data() + position.value, count, out.data());
    return count;
  }

  Result<std::size_t> read_medium(Position position, std::span<std::byte> out) const override {
    return read_at(position, out);
  }

  Result<void> write_at(Position position, Bytes data) override {
    if (!writable_) return error_of(std::errc::bad_file_descriptor);
    if (data.empty()) return {};
    const std::lock_guard lock(content_->mutex);
    auto grown = content_->grow_to(position.value + data.size());
    if (grown) std::ranges::copy(data, content_->bytes.data() + position.value);
    return grown;
  }

  Result<void> allocate(std::uint64_t size) override {
    if (!writable_) return error_of(std::errc::bad_file_descriptor);
    const std::lock_guard lock(content_->mutex);
    return content_->grow_to(size);
  }

  Result<void> resize(std::uint64_t size) override {
    if (!writable_) return error_of(std::errc::bad_file_descriptor);
    const std::lock_guard lock(content_->mutex);
    content_->shorten_to(size);
    return content_->grow_to(size);
  }

  Result<std::unique_ptr<StorageMapping>> map(std::size_t size, MapMode mode) override {
    if (size == 0) return Errc::invalid_argument;
    if (mode == MapMode::read_write && !writable_) return error_of(std::errc::permission_denied);
    return std::make_unique<Mapping>(content_, size);
  }

 private:
  std::shared_ptr<Content> content_;
  bool writable_;
};

class Backend final : public StorageBackend {
 public:
  std::string describe() const override { return "my storage"; }
  Result<void> sync_names() override { return {}; }

  Result<std::vector<FileEntry>> list() const override {
    const std::lock_guard lock(mutex_);
    std::vector<FileEntry> entries;
    entries.reserve(files_.size());
    for (const auto& file : files_) entries.push_back({file.first, FileKind::file});
    return entries;
  }

  Result<FileStatus> stat(std::string_view name) const override {
    const std::lock_guard lock(mutex_);
    return find(name).transform(
        [](const auto& content) { return FileStatus{.size = content->size}; });
  }

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    const std::lock_guard lock(mutex_);
    if (mode == OpenMode::create && is_plain(name) && !files_.contains(name))
      files_.emplace(name, std::make_shared<Content>());
    const auto content = find(name);
    if (!content) return content.error();
    auto file = std::make_unique<File>(*content, mode != OpenMode::read);
    if (mode == OpenMode::create) (void)file->resize(0);
    return file;
  }

  Result<void> rename(std::string_view from, std::string_view to) override {
    if (!is_plain(to)) return Errc::invalid_argument;
    const std::lock_guard lock(mutex_);
    const auto content = find(from);
    if (!content) return content.error();
    files_[std::string(to)] = *content;
    if (from != to) files_.erase(files_.find(from));
    return {};
  }

  Result<void> remove(std::string_view name) override {
    const std::lock_guard lock(mutex_);
    if (const auto content = find(name); !content) return content.error();
    files_.erase(files_.find(name));
    return {};
  }

  Result<std::unique_ptr<StorageLock>> lock() override {
    const std::lock_guard lock(mutex_);
    if (!holder_.expired()) return Errc::locked;
    auto held = std::make_unique<Lock>();
    holder_ = held->token;
    return held;
  }

 private:
  struct Lock final : StorageLock {
    std::shared_ptr<int> token = std::make_shared<int>();
  };

  static bool is_plain(std::string_view name) {
    return !name.empty() && name != "." && name != ".." &&
           name.find_first_of(std::string_view("/\0", 2)) == std::string_view::npos;
  }

  Result<std::shared_ptr<Content>> find(std::string_view name) const {
    if (!is_plain(name)) return Errc::invalid_argument;
    const auto found = files_.find(name);
    if (found == files_.end()) return error_of(std::errc::no_such_file_or_directory);
    return found->second;
  }

  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Content>, std::less<>> files_;
  std::weak_ptr<int> holder_;
};

class Wrapper final : public ForwardingStorage {
 public:
  Wrapper() : ForwardingStorage(make_memory_storage()) {}
};

TEST_CASE("my backend keeps the storage contract") {
  testing::check_storage_contract([] { return std::make_shared<Backend>(); });
}

TEST_CASE("my wrapper keeps the storage contract") {
  testing::check_storage_contract([] { return std::make_shared<Wrapper>(); });
}

TEST_CASE("my backend holds a log") {
  const auto storage = std::make_shared<Backend>();
  const Options options{.segment_bytes = 64U << 10U};
  Log log = Log::open(storage, options).value();
  const std::string value(1000, 'x');
  for (int i = 0; i < 200; ++i) REQUIRE(log.append({.value = bytes(value)}));
  const auto second = Log::open(storage, options);
  CHECK((!second && second.error() == Errc::locked));
  REQUIRE(log.close());
  CHECK(Log::open(storage, options).value().end_offset().value == 200);
}

}  // namespace
