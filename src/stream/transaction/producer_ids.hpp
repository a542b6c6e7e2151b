// ProducerIds: hands out ids that are never used twice, also across restarts.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <vector>

#include "stream/base/table.hpp"

namespace varve::inline v0::stream {

// Ids are reserved in blocks in a store: on a single node, the metadata table. Any thread.
class ProducerIds {
 public:
  static constexpr const char* key = "producer_ids";

  explicit ProducerIds(Store& metadata) : metadata_(metadata) {}

  // No id below `first` is handed out.
  Result<void> load(std::int64_t first = 0);
  // Before load(): stores such a lower bound.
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
