#include "stream/topic/broker_options.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "stream/topic/topic_settings.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

class SystemEnvironment final : public Environment {
 public:
  Timestamp now() noexcept override {
    return Timestamp(Millis(detail::now_ms(nullptr, detail::Precision::exact)));
  }
  std::uint64_t random() noexcept override { return detail::random_bits(nullptr); }
};

Result<void> check_broker_options(const BrokerOptions& options, std::uint32_t replicas) {
  const auto bad = [](const std::string& what) {
    return Error(varve::Errc::invalid_argument, "BrokerOptions::" + what);
  };
  constexpr std::uint32_t count_max = std::numeric_limits<std::int32_t>::max();
  if (options.threads < 3 || options.threads > 1024) return bad("threads must be 3 to 1024");
  if (options.default_partitions == 0 ||
      options.default_partitions > std::min(options.partitions_max, count_max))
    return bad("default_partitions must be 1 to partitions_max");
  if (options.uncompressed_batch_bytes_max > records_bytes_limit)
    return bad("uncompressed_batch_bytes_max must be at most 256 MiB");
  if (options.expiration_interval <= Millis(0)) return bad("expiration_interval must be positive");
  if (options.restore_name.size() > 200) return bad("restore_name must have at most 200 bytes");
  const std::pair<const char*, Millis> times[] = {
      {"flush_delay", options.flush_delay},
      {"expiration_interval", options.expiration_interval},
      {"groups.initial_rebalance_delay", options.groups.initial_rebalance_delay},
      {"groups.session_timeout_min", options.groups.session_timeout_min},
      {"groups.session_timeout_max", options.groups.session_timeout_max},
      {"groups.offset_retention", options.groups.offset_retention},
      {"transactions.timeout_max", options.transactions.timeout_max},
      {"transactions.id_expiration", options.transactions.id_expiration},
      {"transactions.producer_expiration", options.transactions.producer_expiration}};
  for (const auto& [name, time] : times) {
    if (time < Millis(0) || time > std::chrono::hours(100 * 366 * 24))
      return bad(std::string(name) + " must be between zero and 100 years");
  }
  if (const auto settings = resolve_settings({}, options, replicas); !settings)
    return bad("topic_defaults: " + settings.error().context());
  return {};
}

}  // namespace

Result<BrokerOptions> prepare_options(BrokerOptions options, std::uint32_t replicas) {
  VARVE_TRY(check_broker_options(options, replicas));
  if (!options.environment) options.environment = std::make_shared<SystemEnvironment>();
  return options;
}

}  // namespace varve::inline v0::stream
