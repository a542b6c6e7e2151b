// Reads a small file that a user supplies.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <string>
#include <system_error>

#include "varve/result.hpp"

namespace varve::inline v0::common {

inline constexpr std::size_t small_file_bytes_max = std::size_t{1} << 20;

// Appends the file, which may be a pipe, to `bytes`. It leaves no copy of a secret if they have room
// for `bytes_max` + 1. Fails with an errno or Errc::invalid_argument; the context begins with `file`.
inline Result<void> read_file(const std::filesystem::path& file, std::string& bytes,
                              std::size_t bytes_max = small_file_bytes_max) {
  const int descriptor = ::open(file.c_str(), O_RDONLY | O_CLOEXEC);
  int error = descriptor < 0 ? errno : 0;
  for (ssize_t count = 1; count != 0 && error == 0 && bytes.size() <= bytes_max;) {
    const std::size_t size = bytes.size();
    bytes.resize(std::min(size + 4096, bytes_max + 1));
    count = ::read(descriptor, bytes.data() + size, bytes.size() - size);
    if (count < 0 && errno != EINTR) error = errno;
    bytes.resize(size + static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
  }
  if (descriptor >= 0) ::close(descriptor);
  if (error != 0) return Error(std::error_code(error, std::generic_category()), file.string());
  if (bytes.size() <= bytes_max) return {};
  const std::string limit = bytes_max >> 20 != 0 ? std::to_string(bytes_max >> 20) + " MiB"
                                                 : std::to_string(bytes_max >> 10) + " KiB";
  return Error(Errc::invalid_argument,
               file.string() + " is larger than " + limit + "; check that it is the right file");
}

}  // namespace varve::inline v0::common
