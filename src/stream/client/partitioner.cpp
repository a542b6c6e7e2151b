#include "varve/stream/partitioner.hpp"

#include <random>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/endian.hpp"

namespace varve::inline v0::stream {
namespace {

// MurmurHash2, 32 bits, with Kafka's seed.
std::uint32_t murmur2(Bytes data) noexcept {
  constexpr std::uint32_t multiplier = 0x5BD1E995;
  std::uint32_t hash = 0x9747B28C ^ static_cast<std::uint32_t>(data.size());
  for (; data.size() >= 4; data = data.subspan(4)) {
    std::uint32_t word = detail::load_le<std::uint32_t>(data.data()) * multiplier;
    word ^= word >> 24;
    hash = (hash * multiplier) ^ (word * multiplier);
  }
  for (std::size_t i = 0; i < data.size(); ++i)
    hash ^= static_cast<std::uint32_t>(data[i]) << (8 * i);
  if (!data.empty()) hash *= multiplier;
  hash = (hash ^ (hash >> 13)) * multiplier;
  return hash ^ (hash >> 15);
}

}  // namespace

std::uint32_t partition_for_key(AnyBytes key, std::uint32_t partitions) noexcept {
  return (murmur2(key) & 0x7FFF'FFFF) % partitions;
}

Partitioner key_hash() {
  return [keyless = sticky()](const Record& record, std::uint32_t partitions) {
    return record.key ? partition_for_key(*record.key, partitions) : keyless(record, partitions);
  };
}

Partitioner round_robin() {
  return [next = std::uint64_t{0}](const Record&, std::uint32_t partitions) mutable {
    return static_cast<std::uint32_t>(next++ % partitions);
  };
}

// It starts anywhere, so that short-lived producers do not all write to partition 0.
Partitioner sticky(std::uint32_t size) {
  return [size, current = detail::random_bits(nullptr) >> 32, used = std::uint64_t{0}](
             const Record& record, std::uint32_t partitions) mutable {
    const auto partition = static_cast<std::uint32_t>(current % partitions);
    used += 1 + (record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0);
    if (used >= size) {
      used = 0;
      ++current;
    }
    return partition;
  };
}

Partitioner random() {
  return [engine = std::minstd_rand(static_cast<std::uint32_t>(detail::random_bits(nullptr)))](
             const Record&, std::uint32_t partitions) mutable {
    return std::uniform_int_distribution<std::uint32_t>(0, partitions - 1)(engine);
  };
}

}  // namespace varve::inline v0::stream
