// MarkerCheck: asks the coordinator whether a marker without a ticket matches its decision.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "cluster/routing/router.hpp"

namespace varve::inline v0::cluster::routing {

// It uses only calls that release 0.1 knows. Any thread; no member blocks.
class MarkerCheck {
 public:
  explicit MarkerCheck(Router& router) : router_(router) {}

  // As PartitionPorts::confirm_marker. It makes one attempt, because the coordinator retries.
  void confirm(const stream::MarkerRequest& marker, Done<bool> done);

 private:
  void ask(std::int32_t node, Call call, Done<Reply> done);
  // The description is empty if the producer's transaction was not found.
  void describe(std::int32_t node, std::int64_t producer_id,
                Done<stream::TransactionDescription> done);
  void remember(const stream::TransactionDescription& found);

  Router& router_;
  std::mutex mutex_;
  std::map<std::int64_t, std::string> transactional_ids_;  // by producer id
};

}  // namespace varve::inline v0::cluster::routing
