// GatedVolume: a broker's files, with syncs that a test can hold up.
#pragma once

#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "varve/forwarding_storage.hpp"
#include "varve/stream/volume.hpp"

namespace varve::test {

// While the file `gate` exists, the sync of a partition's segment writes "held" into it and waits.
// The test needs no call for that, because the probe may be waiting for the sync too.
class GatedVolume final : public stream::Volume {
 public:
  GatedVolume(std::shared_ptr<stream::Volume> inner, std::filesystem::path gate)
      : inner_(std::move(inner)), gate_(std::move(gate)) {}

  std::string describe() const override { return inner_->describe(); }
  Result<void> remove(std::string_view folder) override { return inner_->remove(folder); }
  Result<std::shared_ptr<StorageBackend>> open(std::string_view folder, bool create) override {
    auto inner = inner_->open(folder, create);
    if (!inner.has_value() || folder.starts_with('_')) return inner;
    return std::shared_ptr<StorageBackend>(std::make_shared<Folder>(*inner, gate_));
  }

 private:
  struct Segment final : ForwardingFile {
    Segment(std::unique_ptr<StorageFile> file, std::filesystem::path path)
        : ForwardingFile(std::move(file)), gate(std::move(path)) {}

    Result<void> sync() override {
      std::fstream(gate, std::ios::in | std::ios::out) << "held";
      while (std::filesystem::exists(gate))
        std::this_thread::sleep_for(std::chrono::milliseconds(5));
      return ForwardingFile::sync();
    }

    std::filesystem::path gate;
  };

  struct Folder final : ForwardingStorage {
    Folder(std::shared_ptr<StorageBackend> storage, std::filesystem::path path)
        : ForwardingStorage(std::move(storage)), gate(std::move(path)) {}

    Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
      auto file = ForwardingStorage::open(name, mode);
      if (!file.has_value() || name.find(".log") == std::string_view::npos) return file;
      return std::unique_ptr<StorageFile>(std::make_unique<Segment>(*std::move(file), gate));
    }

    std::filesystem::path gate;
  };

  const std::shared_ptr<stream::Volume> inner_;
  const std::filesystem::path gate_;
};

}  // namespace varve::test
