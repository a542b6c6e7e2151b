// Partitioners: which partition of a topic a record goes to.
#pragma once

#include <cstdint>
#include <functional>

#include "varve/export.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::stream {

// Returns a number below `partitions`, which is at least 1. The functions below return objects with
// state of their own, for one thread at a time.
using Partitioner = std::function<std::uint32_t(const Record&, std::uint32_t partitions)>;

// The partition that Kafka's Java client chooses for `key`: murmur2, modulo `partitions`.
VARVE_EXPORT std::uint32_t partition_for_key(AnyBytes key, std::uint32_t partitions) noexcept;

// partition_for_key() for records with a key, and sticky() for the others.
VARVE_EXPORT Partitioner key_hash();

// Each partition in turn.
VARVE_EXPORT Partitioner round_robin();

// One partition for about `bytes` of keys and values, then the next. This makes larger batches.
VARVE_EXPORT Partitioner sticky(std::uint32_t bytes = 16u << 10);

// A random partition for each record.
VARVE_EXPORT Partitioner random();

}  // namespace varve::inline v0::stream
