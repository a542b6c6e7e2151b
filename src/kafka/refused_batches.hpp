// RefusedBatches: the partitions that have just refused a batch of one connection.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <tuple>

#include "kafka/wire/records.hpp"

namespace varve::inline v0::kafka {

// When a partition refuses a batch with a retriable error, the producer's batches behind it are out
// of sequence. If librdkafka is told so, it begins a new epoch and sends all unacknowledged batches
// again, for all partitions, and the broker no longer recognizes those that it has already stored.
// The batches behind therefore get the first one's error, and are retried in the same epoch.
class RefusedBatches {
 public:
  // Replaces those errors. Call it once for each response, in the order of the requests.
  void extend_refusals(wire::ProduceResponse& response);

 private:
  struct Refusal {
    wire::Code error = wire::Code::none;
    int batches_behind = 0;  // how many more the producer may have sent before it read the error
  };

  void extend_refusal(const std::string& topic, wire::ProduceResponse::Partition& answer);

  // By topic and partition. A lookup does not copy the name.
  std::map<std::tuple<std::string, std::int32_t>, Refusal, std::less<>> refusals_;
};

}  // namespace varve::inline v0::kafka
