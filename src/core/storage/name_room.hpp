// Room in a directory for the name of the next checkpoint.
//
// On a full XFS, a rename succeeds only if the directory has room for the new name beside the old
// one, and a small directory has only its inode. So two empty files hold that room. Deleting the
// first may move the directory from its block back into the inode, without any room left there.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "platform/platform.hpp"
#include "storage/file_access.hpp"
#include "storage/posix.hpp"

namespace varve::inline v0::detail {

// As long as a checkpoint's name.
inline constexpr std::array<const char*, 2> name_room_files{
    ".room-for-the-name-of-the-next-checkpoint-file-1",
    ".room-for-the-name-of-the-next-checkpoint-file-2"};

// The files belong to the storage, which does not list them.
inline bool is_name_room(std::string_view name) noexcept {
  return std::ranges::count(name_room_files, name) != 0;
}

// Creates the files, as far as the disk allows.
inline void keep_name_room(const Directory& directory) {
  if (!platform::has_small_directories(directory.fd.get())) return;
  for (const char* const name : name_room_files)
    if (!status_at(directory, name)) (void)create_file(directory, name);
}

// Deletes one of them, and returns whether there was one.
inline bool use_name_room(const Directory& directory) noexcept {
  return std::ranges::any_of(name_room_files, [&](const char* name) {
    return ::unlinkat(directory.fd.get(), name, 0) == 0;
  });
}

}  // namespace varve::inline v0::detail
