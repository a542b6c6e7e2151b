// What the system has cached of a file, and what this process has made it write.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "support/catch.hpp"

namespace varve::test {

// How many of the file's bytes are in the page cache.
inline std::uint64_t cached_bytes(const std::filesystem::path& path) {
  const auto size = static_cast<std::size_t>(std::filesystem::file_size(path));
  if (size == 0) return 0;
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  REQUIRE(fd >= 0);
  void* const at = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, 0);
  ::close(fd);
  REQUIRE(at != MAP_FAILED);
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  std::vector<unsigned char> resident((size + page - 1) / page);
  REQUIRE(::mincore(at, size, resident.data()) == 0);
  ::munmap(at, size);
  std::uint64_t bytes = 0;
  for (const unsigned char one : resident) bytes += (one & 1) != 0 ? page : 0;
  return bytes;
}

// A tmpfs has no medium below it.
inline bool has_medium(const std::filesystem::path& path) {
  constexpr long tmpfs = 0x01021994;
  struct statfs info {};
  return ::statfs(path.c_str(), &info) == 0 && static_cast<long>(info.f_type) != tmpfs;
}

// The bytes that all threads have dirtied or written directly so far. 0 where that is not counted.
inline std::uint64_t disk_bytes_written() {
  std::ifstream counters("/proc/self/io");
  std::string name;
  for (std::uint64_t value = 0; counters >> name >> value;)
    if (name == "write_bytes:") return value;
  return 0;
}

}  // namespace varve::test
