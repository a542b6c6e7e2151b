// ProducerIds: hands out ids that are never used twice, also after a restore.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <vector>

#include "stream/table/table.hpp"

namespace varve::inline v0::stream {

// Ids are reserved in blocks in a store: on a single node, the metadata table. Any thread.
class ProducerIds {
 public:
  static constexpr const char* key = "producer_ids";

  explicit ProducerIds(Store& metadata) : metadata_(metadata) {}

  // The store may be an old copy or a new one, and nothing tells that from a restart. So every load
  // skips a number of ids that depends on `random`, to get away from those that the store has lost.
  Result<void> load(std::uint64_t random);
  // Before load(): stores a lower bound for all further ids.
  static Result<void> start_at(Table& metadata, std::int64_t first);

  // Nullopt: call reserve(), then try again.
  std::optional<std::int64_t> take();
  void reserve(Done<Status> done);

 private:
  Store& metadata_;
  std::mutex mutex_;
  std::int64_t next_ = 0;
  std::int64_t end_ = 0;
  std::vector<Done<Status>> waiting_;
};

}  // namespace varve::inline v0::stream
