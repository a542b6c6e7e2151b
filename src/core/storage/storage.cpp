#include "varve/storage.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

namespace varve::inline v0 {

Result<void> StorageFile::write_zeros(Position begin, Position end) {
  static std::array<std::byte, 64u << 10> zeros{};  // a constant would take space in the binary
  while (begin < end) {
    const auto size = std::min<std::uint64_t>(end - begin, zeros.size());
    if (auto written = write_at(begin, Bytes(zeros).first(static_cast<std::size_t>(size)));
        !written)
      return written;
    begin = begin + size;
  }
  return {};
}

void StorageFile::release(Position /*begin*/, Position /*end*/) noexcept {}

Result<bool> StorageFile::resize_if_exclusive(std::uint64_t /*size*/) {
  return Error(std::make_error_code(std::errc::operation_not_supported));
}

}  // namespace varve::inline v0
