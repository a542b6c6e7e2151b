// The checksum of Kafka's record batches.
#pragma once

#include <cstdint>

#include "varve/types.hpp"

namespace varve::inline v0::stream {

// The CRC-32C of `data`, which must be smaller than 2 GiB.
std::uint32_t crc32c_of(Bytes data) noexcept;

}  // namespace varve::inline v0::stream
