// SideFiles: a folder with one small file for each partition.
#pragma once

#include <string>
#include <string_view>

#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// All members block. Changes are atomic, and durable on return.
struct VARVE_EXPORT SideFiles {
  std::string_view folder_name;

  Result<std::string> read(Volume& volume, const std::string& name) const;
  Result<void> store(Volume& volume, const std::string& name, std::string_view content) const;
  Result<void> remove(Volume& volume, const std::string& name) const;  // it may be missing
};

}  // namespace varve::inline v0::stream
