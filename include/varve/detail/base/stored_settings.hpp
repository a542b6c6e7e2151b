// StoredSettings: what a log remembers of its last writer's Options, for tools that have none.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::inline v0 {

class Log;

namespace detail {

// The values of a Compaction. Making one of those would link the feature into every program.
struct StoredCompaction {
  double min_dirty_ratio = 0;
  std::chrono::milliseconds min_lag{0};
  std::chrono::milliseconds max_lag{0};
  std::chrono::milliseconds delete_retention{0};
  std::uint64_t key_map_bytes = 0;
  std::uint64_t bytes_per_second = 0;
  bool join_segments = false;
  bool remove_keyless = false;
  bool expire_when_idle = false;
  bool has_callbacks = false;  // so only that writer knows which records stay

  bool operator==(const StoredCompaction&) const = default;
};

// The members mean what those of Options do. A log that stores none has these defaults.
struct StoredSettings {
  std::uint32_t segment_bytes = 64u << 20;
  std::uint32_t index_interval_bytes = 4096;
  std::uint32_t batch_bytes_max = 0;  // 0: the default
  std::uint32_t reserve_bytes = 0;
  std::chrono::milliseconds segment_age{0};
  std::uint64_t log_bytes_max = 0;
  std::uint64_t checkpoint_reserve_bytes = 0;
  std::uint64_t retention_bytes = 0;
  std::chrono::milliseconds retention_age{0};
  bool retention_by_timestamp = false;
  bool delete_consumed = false;
  bool drop_oldest = false;
  bool has_own_clock = false;  // so only that writer knows what is old
  std::optional<bool> reuse_segments{};
  std::optional<StoredCompaction> compaction{};

  bool operator==(const StoredSettings&) const = default;
};

inline StoredCompaction values_of(const Compaction& compaction) noexcept {
  return {.min_dirty_ratio = compaction.min_dirty_ratio,
          .min_lag = compaction.min_lag,
          .max_lag = compaction.max_lag,
          .delete_retention = compaction.delete_retention,
          .key_map_bytes = compaction.key_map_bytes,
          .bytes_per_second = compaction.bytes_per_second,
          .join_segments = compaction.join_segments,
          .remove_keyless = compaction.remove_keyless,
          .expire_when_idle = compaction.expire_when_idle,
          .has_callbacks = compaction.limit || compaction.discard || compaction.batches};
}

// What a writer stores whose retention and compaction (null: none) are now these. A replica stores
// nothing, because its group decides what is deleted.
inline StoredSettings settings_of(const Options& options, const Retention& retention,
                                  const Compaction* compaction) noexcept {
  if (options.replicator) return {};
  const bool needs_clock = retention.age.count() != 0 || compaction != nullptr;
  return {
      .segment_bytes = options.segment_bytes,
      .index_interval_bytes = options.index_interval_bytes,
      .batch_bytes_max = options.batch_bytes_max.value_or(0),
      .reserve_bytes = options.reserve_bytes,
      .segment_age = options.segment_age,
      .log_bytes_max = options.log_bytes_max,
      .checkpoint_reserve_bytes = options.checkpoint_reserve_bytes,
      .retention_bytes = retention.bytes,
      .retention_age = retention.age,
      .retention_by_timestamp = retention.by_timestamp,
      .delete_consumed = options.delete_consumed,
      .drop_oldest = options.drop_oldest,
      .has_own_clock = needs_clock && options.environment != nullptr,
      .reuse_segments = options.reuse_segments,
      .compaction = compaction != nullptr ? std::optional(values_of(*compaction)) : std::nullopt};
}

inline StoredSettings settings_of(const Options& options) noexcept {
  return settings_of(options, options.retention,
                     options.compaction ? &*options.compaction : nullptr);
}

// Those of the log's manifest. The log may be read-only.
VARVE_EXPORT StoredSettings stored_settings(const Log& log);

// Durably replaces them, unless they are the same. The open log keeps its own Options. Check them
// with resolve_options() first.
VARVE_EXPORT Result<void> store_settings(Log& log, const StoredSettings& settings);

// Fills in what Log::open derives, and returns the error with which it would refuse the options.
VARVE_EXPORT Result<void> resolve_options(Options& options);

}  // namespace detail
}  // namespace varve::inline v0
