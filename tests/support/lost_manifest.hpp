// Takes both copies of a log's manifest away, because the loss of one is repaired.
#pragma once

#include <filesystem>
#include <string>

#include "support/storage_files.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::test {

inline void lose_manifest(Files& files) {
  for (const auto name : detail::manifest_names) files.erase(std::string(name));
}

inline void lose_manifest(StorageBackend& storage) {
  for (const auto name : detail::manifest_names) storage.remove(name).value();
}

inline void lose_manifest(const std::filesystem::path& directory) {
  for (const auto name : detail::manifest_names) std::filesystem::remove(directory / name);
}

}  // namespace varve::test
