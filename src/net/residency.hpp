// Finds out whether reading memory could wait for the disk.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <asio/buffer.hpp>
#include <asio/execution/context.hpp>
#include <asio/execution_context.hpp>
#include <asio/query.hpp>
#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

namespace varve::inline v0::net {

// Reads the process's page table, because systemd's @system-service forbids mincore(2). As a
// service of Asio, it takes one descriptor for all sockets of a context. Thread-safe.
class Residency final : public asio::execution_context::service {
 public:
  using key_type = Residency;

  explicit Residency(asio::execution_context& context) : service(context) {}
  ~Residency() override {
    if (page_map_ >= 0) ::close(page_map_);
  }

  // Whether all pages of the buffers are known to be mapped now, as they are after a recent read.
  // Neighbouring buffers share a system call.
  bool covers(std::span<const asio::const_buffer> buffers) {
    const auto page_bytes = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
    const auto address = [](const asio::const_buffer& one) {
      return reinterpret_cast<std::uintptr_t>(one.data());
    };
    std::vector<asio::const_buffer> sorted(buffers.begin(), buffers.end());
    std::ranges::sort(sorted, {}, address);
    for (auto next = sorted.begin(); next != sorted.end();) {
      const std::uintptr_t first = address(*next) / page_bytes;
      std::uintptr_t end = first;
      for (; next != sorted.end() && address(*next) / page_bytes <= end; ++next)
        end = std::max(end, (address(*next) + next->size() + page_bytes - 1) / page_bytes);
      if (!are_mapped(first, end)) return false;
    }
    return true;
  }

 private:
  void shutdown() override {}

  bool are_mapped(std::uintptr_t first_page, std::uintptr_t end_page) {
    constexpr std::uint64_t present = std::uint64_t{1} << 63U;
    std::array<std::uint64_t, 512> entries;
    for (std::uintptr_t page = first_page; page < end_page; page += entries.size()) {
      const auto some =
          std::span(entries).first(std::min<std::size_t>(entries.size(), end_page - page));
      const ssize_t got = ::pread(page_map(), some.data(), some.size_bytes(),
                                  static_cast<off_t>(page * sizeof(std::uint64_t)));
      if (got != static_cast<ssize_t>(some.size_bytes()) ||
          std::ranges::any_of(some, [](std::uint64_t entry) { return (entry & present) == 0; }))
        return false;
    }
    return true;
  }

  // A failure may pass, such as a lack of descriptors, so each call tries again.
  int page_map() {
    const std::lock_guard lock(opening_);
    if (page_map_ < 0) page_map_ = ::open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC);
    return page_map_;
  }

  std::mutex opening_;
  int page_map_ = -1;
};

// Whether `socket` can send the buffers without a page fault.
template <class Socket>
bool is_resident(Socket& socket, std::span<const asio::const_buffer> buffers) {
  asio::execution_context& context = asio::query(socket.get_executor(), asio::execution::context);
  return asio::use_service<Residency>(context).covers(buffers);
}

}  // namespace varve::inline v0::net
