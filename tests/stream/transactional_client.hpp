#pragma once

#include "stream/rig.hpp"

namespace varve::stream {

// A transactional client of the Service that writes to topic "t".
struct TransactionalClient {
  ServiceCalls& rig;
  TransactionRef ref;
  std::map<std::int32_t, std::int32_t> sequences{};

  TransactionalClient(ServiceCalls& on, const std::string& id, Millis timeout = 10min)
      : rig(on), ref{id, on.init(id, timeout)} {}

  Errc add(std::int32_t partition) {
    const std::vector<TopicPartition> one{{"t", partition}};
    return rig.ask(AddPartitionsToTransaction{ref, one}).items.at(0);
  }
  Errc produce(const std::string& value, std::int32_t partition = 0) {
    const Buffer batch = batch_of({value}, {{}, ref.producer, sequences[partition], true});
    const Errc error = rig.produce(batch, {"t", partition}, Ack::os).status.code;
    if (error == Errc::none) ++sequences[partition];
    return error;
  }
  void write(const std::string& value, std::int32_t partition = 0) {
    REQUIRE(add(partition) == Errc::none);
    REQUIRE(produce(value, partition) == Errc::none);
  }
  void commit_offset(std::int64_t offset) {
    REQUIRE(rig.ask(AddOffsetsToTransaction{ref, "g"}) == Errc::none);
    const CommitOffsets request{{"g"}, {{{"t", 0}, offset}}, ref.transactional_id, ref.producer};
    REQUIRE(rig.ask(request).error == Errc::none);
  }
  Errc end(bool commit) { return rig.ask(EndTransaction{ref, commit}); }
  TransactionState state() { return rig.ask(DescribeTransaction{ref.transactional_id}).state; }
};

}  // namespace varve::stream
