// MeteredStorage: counts what is read from a storage.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "varve/forwarding_storage.hpp"

namespace varve::test {

// Mapped bytes count when they are populated, which a scan does before it touches them.
class MeteredStorage final : public ForwardingStorage {
 public:
  struct Cost {
    std::uint64_t opens = 0;
    std::uint64_t reads = 0;
    std::uint64_t bytes = 0;
  };

  using ForwardingStorage::ForwardingStorage;

  // Since the last call.
  Cost take_cost() { return {opens_.exchange(0), reads_.exchange(0), bytes_.exchange(0)}; }
  std::uint64_t opens() const { return opens_.load(); }

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    ++opens_;
    auto file = ForwardingStorage::open(name, mode);
    if (!file) return file;
    return std::unique_ptr<StorageFile>(std::make_unique<File>(*std::move(file), *this));
  }

 private:
  struct Mapping final : StorageMapping {
    Mapping(std::unique_ptr<StorageMapping> of, MeteredStorage& in)
        : inner(std::move(of)), storage(in) {}
    std::byte* data() noexcept override { return inner->data(); }
    std::size_t size() const noexcept override { return inner->size(); }
    bool faulted() const noexcept override { return inner->faulted(); }
    Result<void> populate(Position begin, Position end) override {
      storage.count(end - begin);
      return inner->populate(begin, end);
    }

    std::unique_ptr<StorageMapping> inner;
    MeteredStorage& storage;
  };

  struct File final : ForwardingFile {
    File(std::unique_ptr<StorageFile> of, MeteredStorage& in)
        : ForwardingFile(std::move(of)), storage(in) {}
    Result<std::size_t> read_at(Position position, std::span<std::byte> out) const override {
      storage.count(out.size());
      return ForwardingFile::read_at(position, out);
    }
    Result<std::size_t> read_medium(Position position, std::span<std::byte> out) const override {
      storage.count(out.size());
      return ForwardingFile::read_medium(position, out);
    }
    Result<std::unique_ptr<StorageMapping>> map(std::size_t size, MapMode mode) override {
      auto mapping = ForwardingFile::map(size, mode);
      if (!mapping || mode != MapMode::read) return mapping;
      return std::unique_ptr<StorageMapping>(
          std::make_unique<Mapping>(*std::move(mapping), storage));
    }

    MeteredStorage& storage;
  };

  void count(std::uint64_t bytes) {
    ++reads_;
    bytes_ += bytes;
  }

  std::atomic<std::uint64_t> opens_{0};
  std::atomic<std::uint64_t> reads_{0};
  std::atomic<std::uint64_t> bytes_{0};
};

}  // namespace varve::test
