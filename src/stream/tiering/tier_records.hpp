// TierRecords: the keys of the broker's metadata that tiering uses.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "stream/partition/tiering.hpp"

namespace varve::inline v0::stream {

// Blocks until `start` has called its argument. Returns Errc::broker_not_available at once when
// `stop` is requested, because the broker may no longer complete the request.
Status wait_or_stop(const std::stop_token& stop, const std::function<void(Done<Status>)>& start);

// Any thread.
class TierRecords {
 public:
  virtual ~TierRecords() = default;

  virtual std::vector<KeyValue> scan(std::string_view prefix) const = 0;
  virtual std::optional<std::string> get(std::string_view key) const = 0;
  // Blocks. In a cluster only the controller can write, except to the values of the space "tier".
  virtual Result<void> write(std::vector<KeyValue> changes) = 0;
  // Blocks until this node has applied all earlier changes, also those of other keys.
  virtual Result<void> sync() = 0;
  // For a value that this build cannot decode.
  virtual Error undecodable() const = 0;
};

std::unique_ptr<TierRecords> local_tier_records(Table& metadata);
// A write that waits ends with Errc::closed when `stop` is requested.
std::unique_ptr<TierRecords> cluster_tier_records(ClusterTierPorts ports, std::stop_token stop);

}  // namespace varve::inline v0::stream
