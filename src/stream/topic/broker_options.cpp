#include "stream/topic/broker_options.hpp"

#include <algorithm>
#include <utility>

#include "options/checks.hpp"
#include "stream/base/broker_clock.hpp"
#include "stream/base/memory_shares.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

void size_memory_budgets(BrokerOptions& options) {
  if (options.memory_bytes == 0) options.memory_bytes = default_memory_bytes();
  const auto fill = [&](std::uint64_t& bytes, MemoryShare share) {
    if (bytes == 0) bytes = share.of(options);
  };
  fill(options.groups.memory_bytes, memory_share::groups);
  fill(options.transactions.memory_bytes, memory_share::transactions);
  fill(options.transactions.producer_memory_bytes, memory_share::producers);
}

}  // namespace

Result<void> check_options(const BrokerOptions& options, bool in_cluster) {
  const auto bad = [](const std::string& what) {
    return Error(varve::Errc::invalid_argument, "BrokerOptions::" + what);
  };
  const auto within = [](std::uint32_t count, std::uint32_t min, std::uint32_t max) {
    return count >= min && count <= max;
  };
  const TierOptions tier = options.tier.store ? options.tier : TierOptions();
  VARVE_TRY(check_rules(
      {{within(options.threads, 3, 1024), "threads must be 3 to 1024"},
       {within(options.default_partitions, 1,
               std::min<std::uint32_t>(options.partitions_max, INT32_MAX)),
        "default_partitions must be 1 to partitions_max"},
       {options.uncompressed_batch_bytes_max <= records_bytes_limit,
        "uncompressed_batch_bytes_max must be at most 256 MiB"},
       {options.expiration_interval > Millis(0), "expiration_interval must be positive"},
       {options.groups.consumer_session_timeout > Millis(0),
        "groups.consumer_session_timeout must be positive"},
       {options.groups.consumer_heartbeat_interval > Millis(0),
        "groups.consumer_heartbeat_interval must be positive"},
       {options.journal_bytes == 0 || options.journal_bytes >= 64u << 10,
        "journal_bytes must be 0 or at least 64 KiB"},
       {options.memory_bytes == 0 || options.memory_bytes >= broker_memory_bytes_min,
        "memory_bytes must be 0 or at least 32 MiB"},
       {options.server_count > 0, "server_count must be at least 1"},
       {options.descriptors_max == 0 || options.descriptors_max >= 128,
        "descriptors_max must be 0 or at least 128"},
       {options.disk.bytes_max == 0 || options.disk.bytes_max >= 32u << 20,
        "disk.bytes_max must be 0 or at least 32 MiB"},
       {options.disk.bytes_max != 0 || options.disk.when_full == WhenFull::refuse,
        "disk.when_full must be refuse unless disk.bytes_max is set"},
       {options.disk.reserve_bytes == 0 || options.disk.reserve_bytes >= 4u << 20,
        "disk.reserve_bytes must be 0 or at least 4 MiB"},
       {options.disk.bytes_max == 0 || options.disk.reserve_bytes <= options.disk.bytes_max / 2,
        "disk.reserve_bytes must be at most half of disk.bytes_max"},
       {options.restore_name.size() <= 200, "restore_name must have at most 200 bytes"},
       {within(tier.upload_threads, 1, 64), "tier.upload_threads must be 1 to 64"},
       {within(tier.download_threads, 1, 64), "tier.download_threads must be 1 to 64"},
       {tier.interval > Millis(0) && tier.interval <= std::chrono::hours(24),
        "tier.interval must be from 1 ms to 24 hours"},
       {tier.deletion_delay >= Millis(0) && tier.deletion_delay <= std::chrono::days(365),
        "tier.deletion_delay must be from 0 to 365 days"}},
      "BrokerOptions::"));
  const std::pair<const char*, Millis> times[] = {
      {"flush_delay", options.flush_delay},
      {"expiration_interval", options.expiration_interval},
      {"groups.initial_rebalance_delay", options.groups.initial_rebalance_delay},
      {"groups.session_timeout_min", options.groups.session_timeout_min},
      {"groups.session_timeout_max", options.groups.session_timeout_max},
      {"groups.consumer_session_timeout", options.groups.consumer_session_timeout},
      {"groups.consumer_heartbeat_interval", options.groups.consumer_heartbeat_interval},
      {"groups.offset_retention", options.groups.offset_retention},
      {"transactions.timeout_max", options.transactions.timeout_max},
      {"transactions.id_expiration", options.transactions.id_expiration},
      {"transactions.producer_expiration", options.transactions.producer_expiration}};
  for (const auto& [name, time] : times) {
    if (time < Millis(0) || time > std::chrono::hours(100 * 366 * 24))
      return bad(std::string(name) + " must be between zero and 100 years");
  }
  // In a cluster, whether a default write quorum fits is checked for each topic.
  const Status defaults = check_cluster_config({}, nullptr, options, in_cluster ? any_replicas : 1);
  if (!defaults.ok()) return bad("topic_defaults: " + defaults.message);
  return {};
}

Result<BrokerOptions> prepare_options(BrokerOptions options, std::uint32_t replicas) {
  VARVE_TRY(check_options(options, replicas > 1));
  if (!options.environment) options.environment = system_environment();
  size_memory_budgets(options);
  return options;
}

}  // namespace varve::inline v0::stream
