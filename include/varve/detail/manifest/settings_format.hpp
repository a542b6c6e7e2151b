// The part of a manifest that holds its StoredSettings. See docs/internals/format.md.
#pragma once

#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>

#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/stored_settings.hpp"
#include "varve/detail/segment/segment_file.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

inline constexpr std::uint32_t settings_version = 1;
inline constexpr std::size_t settings_part_bytes = 112;

// The defaults take no room.
inline std::size_t settings_bytes(const StoredSettings& settings) noexcept {
  return settings == StoredSettings{} ? 0 : settings_part_bytes;
}

inline void put_settings(std::byte* at, const StoredSettings& settings) {
  if (settings_bytes(settings) == 0) return;
  const StoredCompaction compaction = settings.compaction.value_or(StoredCompaction{});
  std::uint32_t flags = 0;
  std::uint32_t bit = 1;
  for (const bool is_set :
       {settings.retention_by_timestamp, settings.delete_consumed, settings.drop_oldest,
        settings.has_own_clock, settings.reuse_segments.has_value(),
        settings.reuse_segments.value_or(false), settings.compaction.has_value(),
        compaction.join_segments, compaction.remove_keyless, compaction.expire_when_idle,
        compaction.has_callbacks}) {
    if (is_set) flags |= bit;
    bit <<= 1U;
  }
  store_le(at, settings_version);
  store_le(at + 4, flags);
  store_le(at + 8, settings.segment_bytes);
  store_le(at + 12, settings.index_interval_bytes);
  store_le(at + 16, settings.batch_bytes_max);
  store_le(at + 20, settings.reserve_bytes);
  store_le<std::int64_t>(at + 24, settings.segment_age.count());
  store_le(at + 32, settings.log_bytes_max);
  store_le(at + 40, settings.checkpoint_reserve_bytes);
  store_le(at + 48, settings.retention_bytes);
  store_le<std::int64_t>(at + 56, settings.retention_age.count());
  store_le(at + 64, std::bit_cast<std::uint64_t>(compaction.min_dirty_ratio));
  store_le<std::int64_t>(at + 72, compaction.min_lag.count());
  store_le<std::int64_t>(at + 80, compaction.max_lag.count());
  store_le<std::int64_t>(at + 88, compaction.delete_retention.count());
  store_le(at + 96, compaction.key_map_bytes);
  store_le(at + 104, compaction.bytes_per_second);
}

// Other bytes may follow it. Errors: Errc::corrupt, Errc::unsupported_format.
inline Result<StoredSettings> get_settings(Bytes stored) {
  const auto invalid = [] {
    return damage_error(std::string(manifest_name), "the stored settings are invalid");
  };
  if (stored.size() < 8) return invalid();
  const std::byte* const at = stored.data();
  if (const auto version = load_le<std::uint32_t>(at); version != settings_version)
    return Error(Errc::unsupported_format,
                 "MANIFEST: settings version " + std::to_string(version) + ", this varve reads " +
                     std::to_string(settings_version) + "; upgrade varve");
  const auto flags = load_le<std::uint32_t>(at + 4);
  if (stored.size() < settings_part_bytes || flags >= 2048) return invalid();
  const auto has = [&](std::uint32_t flag) { return (flags & flag) != 0; };
  bool is_valid = true;
  const auto time_at = [&](std::size_t position) {
    const auto count = load_le<std::int64_t>(at + position);
    is_valid = is_valid && count >= 0;
    return std::chrono::milliseconds(count);
  };
  StoredSettings settings{.segment_bytes = load_le<std::uint32_t>(at + 8),
                          .index_interval_bytes = load_le<std::uint32_t>(at + 12),
                          .batch_bytes_max = load_le<std::uint32_t>(at + 16),
                          .reserve_bytes = load_le<std::uint32_t>(at + 20),
                          .segment_age = time_at(24),
                          .log_bytes_max = load_le<std::uint64_t>(at + 32),
                          .checkpoint_reserve_bytes = load_le<std::uint64_t>(at + 40),
                          .retention_bytes = load_le<std::uint64_t>(at + 48),
                          .retention_age = time_at(56),
                          .retention_by_timestamp = has(1),
                          .delete_consumed = has(2),
                          .drop_oldest = has(4),
                          .has_own_clock = has(8)};
  if (has(16)) settings.reuse_segments = has(32);
  if (has(64)) {
    const auto ratio = std::bit_cast<double>(load_le<std::uint64_t>(at + 64));
    is_valid = is_valid && ratio >= 0 && ratio <= 1;
    settings.compaction = StoredCompaction{.min_dirty_ratio = ratio,
                                           .min_lag = time_at(72),
                                           .max_lag = time_at(80),
                                           .delete_retention = time_at(88),
                                           .key_map_bytes = load_le<std::uint64_t>(at + 96),
                                           .bytes_per_second = load_le<std::uint64_t>(at + 104),
                                           .join_segments = has(128),
                                           .remove_keyless = has(256),
                                           .expire_when_idle = has(512),
                                           .has_callbacks = has(1024)};
  }
  if (!is_valid) return invalid();
  return settings;
}

}  // namespace varve::inline v0::detail
