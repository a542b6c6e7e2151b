// A downloaded object as a read-only folder.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tier/archive/object_format.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::tier {

// A downloaded object. Its file has no name.
struct Blob {
  std::unique_ptr<StorageFile> file;
  std::unique_ptr<StorageMapping> mapping;
};

// `files` lie within the blob's mapping.
std::shared_ptr<StorageBackend> make_packed_storage(std::string name,
                                                    std::shared_ptr<const Blob> blob,
                                                    std::vector<PackedFile> files);

}  // namespace varve::inline v0::tier
