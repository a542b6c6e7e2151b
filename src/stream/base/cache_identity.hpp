// Tells one lifetime of a file system's page cache from the next.
#pragma once

#include <filesystem>
#include <string>

namespace varve::inline v0::stream {

// Within one boot, it changes whenever the file system of `path` has been unmounted everywhere,
// which ends its cache. Empty if the kernel does not tell. It needs no file descriptor.
std::string read_mount_id(const std::filesystem::path& path);

}  // namespace varve::inline v0::stream
