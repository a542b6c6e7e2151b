#include "kafka/refused_batches.hpp"

#include "stream/api/common.hpp"

namespace varve::inline v0::kafka {

void RefusedBatches::extend_refusals(wire::ProduceResponse& response) {
  for (auto& topic : response.topics) {
    for (auto& answer : topic.partitions) extend_refusal(topic.name, answer);
  }
}

// The count lets a real gap be reported if the producer has given up the refused batch.
void RefusedBatches::extend_refusal(const std::string& topic,
                                    wire::ProduceResponse::Partition& answer) {
  constexpr int batches_in_flight_max = 5;  // of an idempotent producer, for one partition
  if (stream::is_retriable(answer.error)) {
    refusals_[{topic, answer.index}] = {answer.error, batches_in_flight_max - 1};
    return;
  }
  const auto found = refusals_.find(std::tie(topic, answer.index));
  if (found == refusals_.end()) return;
  if (answer.error == wire::Code::out_of_order_sequence_number) {
    answer.error = found->second.error;
    answer.message = "an earlier batch was refused; send that one again first";
    if (--found->second.batches_behind > 0) return;
  }
  refusals_.erase(found);
}

}  // namespace varve::inline v0::kafka
