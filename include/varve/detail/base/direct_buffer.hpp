// DirectBuffer: uninitialized memory for direct I/O.
//
// Direct I/O on private memory must not run beside fork(), so a child does not inherit this memory.
// The device gets a request as a list of its contiguous pieces, and a long list can double its
// duration. More than a few blocks therefore come from large pages.
#pragma once

#include <cstddef>
#include <memory>

#include "varve/export.hpp"

namespace varve::inline v0::detail {

inline constexpr std::size_t direct_io_alignment = 4096;

class VARVE_EXPORT DirectBuffer {
 public:
  DirectBuffer() = default;
  explicit DirectBuffer(std::size_t least_bytes);  // not 0

  // Zeros that are only read, and then take no memory.
  static DirectBuffer of_zeros(std::size_t least_bytes);

  std::byte* data() const noexcept { return data_.get(); }
  std::size_t size() const noexcept { return data_.get_deleter().size; }

  // False if the system refused the mapping, and this is aligned memory of the heap.
  bool is_fork_safe() const noexcept { return data_.get_deleter().is_mapped; }

 private:
  struct VARVE_EXPORT Free {
    void operator()(std::byte* data) const noexcept;
    std::size_t size;
    bool is_mapped;
  };

  std::unique_ptr<std::byte, Free> data_{nullptr, Free{0, false}};
};

}  // namespace varve::inline v0::detail
