// Presence: when a client was last known to be using a connection.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

#include "stream/api/common.hpp"

namespace varve::inline v0::kafka {

// A client that gets no response closes its connection and goes on, and the request can still arrive
// during its next transaction. Version 1 of the transaction protocol does not number transactions,
// so the broker judges such a request by its stream::SentAfter, which this class supplies.
//
// A client was present when it connected, when the coordinator accepted a request of the connection,
// and when it read a refusal, which it shows by sending the refused data again.
class Presence {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // The data of one request for one partition.
  struct Write {
    stream::TopicPartition to{};  // no topic: a transaction's offsets
    std::int32_t sequence = 0;
    std::int32_t correlation_id = 0;
  };

  Time connected() const { return connected_; }
  void note_accepted() { accepted_ = std::chrono::steady_clock::now(); }
  void note_refused(const Write& write);

  // Call it once for each write, in the order of the requests.
  Time sent_after(const Write& write);

 private:
  struct Refusal {
    Time first{};
    std::int32_t last_sequence = 0;
    std::int32_t last_correlation_id = 0;
  };
  struct Destination {
    Time present = Time::min();
    std::optional<Refusal> refusal{};
  };

  Time connected_ = std::chrono::steady_clock::now();
  Time accepted_ = connected_;
  std::map<stream::TopicPartition, Destination> refused_;
};

}  // namespace varve::inline v0::kafka
