// The mode and owner of the files that a FileStorage creates.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>

#include "storage/posix.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Returns Errc::invalid_argument unless the owner can read and write and no other bits than those
// of 0666 are set.
Result<void> check_file_mode(std::optional<std::uint32_t> mode);

// The mode of a directory whose files have `mode`: every class that can read them can list it.
mode_t directory_mode_for(std::optional<std::uint32_t> mode) noexcept;

// Opens the regular file `name` with the open(2) `flags`. Never follows a link or blocks on a FIFO.
Result<Descriptor> open_existing(const Directory& directory, const std::string& name, int flags);

// Creates `name` with the directory's file mode and owner. Fails with EEXIST if it exists.
Result<Descriptor> create_file(const Directory& directory, const std::string& name);

// Opens `name` for reading and writing, and creates it if it is missing.
Result<Descriptor> open_or_create(const Directory& directory, const std::string& name);

// Gives the existing file `name` the directory's explicit file mode. Files of another user and
// file systems without modes are left as they are.
Result<void> apply_file_mode(const Directory& directory, const std::string& name);

// As root, gives a directory that was just made the owner and group of its parent.
void give_to_parent_owner(const Directory& directory);

// Lets every class that the explicit file mode allows to read files enter the directory.
void apply_directory_mode(const Directory& directory) noexcept;

}  // namespace varve::inline v0::detail
