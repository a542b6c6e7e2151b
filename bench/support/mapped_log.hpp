// MappedLog: the cheapest append that survives the death of the process. Each record is stored with
// its size and XXH3 in a mapping of allocated blocks, which a helper thread populates ahead.
#pragma once

#include <sys/mman.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <thread>

#include "support/files.hpp"
#include "support/raw_logs.hpp"

namespace bench {

// For one thread. Holds up to 1 GiB, and never syncs.
class MappedLog {
 public:
  MappedLog(const fs::path& path, Safety /*safety*/) : file_(path, O_RDWR | O_CREAT | O_TRUNC) {
    require(::fallocate(file_.fd(), 0, 0, file_bytes) == 0, "fallocate failed");
    void* data = ::mmap(nullptr, file_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file_.fd(), 0);
    require(data != MAP_FAILED, "mmap failed");
    data_ = static_cast<std::byte*>(data);
    helper_ = std::thread([this] { populate(); });
  }
  MappedLog(const MappedLog&) = delete;
  MappedLog& operator=(const MappedLog&) = delete;
  ~MappedLog() {
    ask_for(stop);
    helper_.join();
    ::munmap(data_, file_bytes);
  }

  std::uint64_t append(std::string_view value) {
    const std::size_t end = used_ + head_bytes + value.size();
    if (end / step_bytes != used_ / step_bytes) {
      require(end + ahead_bytes <= file_bytes, "the mapping is full");
      ask_for(end + ahead_bytes);
    }
    const auto* bytes = reinterpret_cast<const std::byte*>(value.data());
    const std::array head = {static_cast<std::uint32_t>(value.size()),
                             static_cast<std::uint32_t>(plain_hash(bytes, value.size()))};
    std::memcpy(data_ + used_ + head_bytes, bytes, value.size());
    std::memcpy(data_ + used_, head.data(), head_bytes);
    used_ = end;
    return next_++;
  }

 private:
  static constexpr std::size_t file_bytes = 1u << 30;
  static constexpr std::size_t ahead_bytes = 16u << 20;
  static constexpr std::size_t step_bytes = 2u << 20;
  static constexpr std::size_t head_bytes = 8;
  static constexpr std::size_t stop = 0;

  void ask_for(std::size_t end) {
    wanted_.store(end);
    wanted_.notify_one();
  }

  void populate() {
    constexpr int populate_write = 23;  // MADV_POPULATE_WRITE, which older headers lack
    std::size_t ready = 0;
    for (std::size_t wanted = wanted_.load(); wanted != stop; wanted = wanted_.load()) {
      if (ready + step_bytes > wanted) {
        wanted_.wait(wanted);
        continue;
      }
      ::madvise(data_ + ready, step_bytes, populate_write);
      ready += step_bytes;
    }
  }

  RawFile file_;
  std::byte* data_ = nullptr;
  std::size_t used_ = 0;
  std::uint64_t next_ = 0;
  std::atomic<std::size_t> wanted_{ahead_bytes};
  std::thread helper_;
};

}  // namespace bench
