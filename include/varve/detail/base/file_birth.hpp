// What no copying tool can give a file. The stamps of logs and brokers are made of it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "varve/export.hpp"

namespace varve::inline v0::detail {

// A snapshot of the file system or of its disk preserves all of it.
struct FileBirth {
  std::uint64_t inode = 0;
  std::optional<std::chrono::nanoseconds> created{};  // not every file system stores it
  std::chrono::nanoseconds changed{};  // also by renaming or linking it, chown and chmod
};

// `directory` and `name` are as for openat(2). Nullopt: the file is missing or cannot be examined.
VARVE_EXPORT std::optional<FileBirth> file_birth(int directory, const char* name) noexcept;

}  // namespace varve::inline v0::detail
