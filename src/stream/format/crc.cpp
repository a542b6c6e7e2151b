#include "stream/format/crc.hpp"

#ifdef VARVE_USE_GOOGLE_CRC32C
#include <crc32c/crc32c.h>
#else
#include <isa-l/crc.h>
#endif

namespace varve::inline v0::stream {

std::uint32_t crc32c_of(Bytes data) noexcept {
  const auto* first = reinterpret_cast<const std::uint8_t*>(data.data());
#ifdef VARVE_USE_GOOGLE_CRC32C
  return crc32c_value(first, data.size());
#else
  // ISA-L only reads the buffer, but does not declare it const.
  return ~crc32_iscsi(const_cast<std::uint8_t*>(first), static_cast<int>(data.size()), ~0u);
#endif
}

}  // namespace varve::inline v0::stream
