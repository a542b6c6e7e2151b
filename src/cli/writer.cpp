#include "writer.hpp"

#include <utility>

#include "exit.hpp"
#include "parse.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/waiting_open.hpp"

namespace varve::cli {

Flag add_open_timeout(Command& command, OpenTimeout& timeout) {
  return command.option(
      "--open-timeout", "DURATION", timeout, duration_between({}, std::chrono::hours(24)),
      "Wait this long for the log's other writers to finish, in turn (default: fail at once)");
}

Result<void> obey_sizes(const StoredSettings& settings, Options& options) {
  options.segment_bytes = settings.segment_bytes;
  options.index_interval_bytes = settings.index_interval_bytes;
  options.reserve_bytes = settings.reserve_bytes;
  options.checkpoint_reserve_bytes = settings.checkpoint_reserve_bytes;
  if (!options.reuse_segments) options.reuse_segments = settings.reuse_segments;
  return {};
}

Result<void> obey_all(const StoredSettings& settings, Options& options) {
  if (settings.batch_bytes_max != 0) options.batch_bytes_max = settings.batch_bytes_max;
  options.segment_age = settings.segment_age;
  options.log_bytes_max = settings.log_bytes_max;
  options.drop_oldest = settings.drop_oldest;
  options.delete_consumed = settings.delete_consumed;
  options.retention = {.bytes = settings.retention_bytes,
                       .by_timestamp = settings.retention_by_timestamp};
  if (!settings.has_own_clock) options.retention.age = settings.retention_age;
  if (settings.compaction) {
    options.compaction = compaction_of(settings);
    // Records still need their keys.
    if (compacts_in_its_own_way(settings)) options.compaction->limit = [] { return Offset{0}; };
  }
  return obey_sizes(settings, options);
}

Compaction compaction_of(const StoredSettings& settings) {
  if (!settings.compaction) return {};
  const detail::StoredCompaction& stored = *settings.compaction;
  return {.min_dirty_ratio = stored.min_dirty_ratio,
          .min_lag = stored.min_lag,
          .max_lag = stored.max_lag,
          .delete_retention = stored.delete_retention,
          .key_map_bytes = stored.key_map_bytes,
          .bytes_per_second = stored.bytes_per_second,
          .join_segments = stored.join_segments,
          .remove_keyless = stored.remove_keyless,
          .expire_when_idle = stored.expire_when_idle};
}

bool compacts_in_its_own_way(const StoredSettings& settings) {
  return settings.compaction && (settings.compaction->has_callbacks || settings.has_own_clock);
}

bool is_replica(const Log& log) {
  const Result<Offset> asked = log.read_barrier({});
  return !asked && asked.error() == Errc::read_only;
}

Result<Log> open_to_change(const std::filesystem::path& directory, Options options,
                           OpenTimeout timeout, const Obey& obey,
                           const std::function<void()>& meanwhile) {
  const bool writes = options.access == Access::read_write;
  options.keep_settings = true;
  if (writes && timeout) options.open_timeout = *timeout;
  Result<Log> log = detail::open_log_calling(directory, std::move(options), meanwhile, obey);
  if (log && writes) complain_of_torn(log->recovery());
  if (log || log.error() != Errc::locked || detail::has_advice(log.error())) return log;
  return detail::advised(log.error(),
                         "; stop the process that is writing, or wait for it with --open-timeout");
}

}  // namespace varve::cli
