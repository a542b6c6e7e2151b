// A store in a tree of folders: each object is a file.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <string>

#include "varve/storage.hpp"
#include "varve/tier/object_store.hpp"

namespace varve::inline v0::tier {

struct FolderTree {
  std::string url{};
  // Opens the folder at a relative path; "" is the root. With `create`, its parent exists.
  std::function<Result<std::shared_ptr<StorageBackend>>(const std::string& path, bool create)>
      open{};
  // Removes the folder if it is empty. Optional.
  std::function<void(const std::string& path)> prune{};
};

VARVE_EXPORT std::shared_ptr<ObjectStore> make_folder_store(FolderTree tree);

Result<std::shared_ptr<ObjectStore>> open_directory_store(const std::filesystem::path& root,
                                                          bool create);

}  // namespace varve::inline v0::tier
