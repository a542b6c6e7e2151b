// ReadAhead: reads and verifies what a consumer with a backlog will fetch next, while the last
// response is being sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "stream/base/context.hpp"
#include "stream/partition/partition_reader.hpp"

namespace varve::inline v0::stream {

// One for each broker. It uses one worker, and holds at most BrokerOptions::fetch_bytes_max.
// Thread-safe.
class VARVE_EXPORT ReadAhead : public std::enable_shared_from_this<ReadAhead> {
 public:
  // What no fetch has taken is dropped after `lifetime`, because it keeps deleted files open.
  explicit ReadAhead(Context& context, Millis lifetime = Millis(500))
      : context_(context), lifetime_(lifetime), strand_(context.executor) {}

  // Starts to read the local log from `offset`, below `end`, if there is room. Reports no damage.
  void start(PartitionView view, std::int64_t offset, std::int64_t end, std::size_t bytes_max);

  // As read_batches(), but begins with what was read ahead if that is still valid. It waits for
  // such a read that is running.
  ReadProgress read(const PartitionView& view, std::int64_t& offset, const ReadLimits& limits,
                    FetchedPartition& out);

 private:
  struct Part;
  using Key = std::pair<const PartitionLog*, std::int64_t>;  // with the first offset

  std::shared_ptr<Part> take(const Key& key);

  Context& context_;
  const Millis lifetime_;
  const Strand strand_;

  std::mutex mutex_;  // before the executor's
  // Only its timer owns a part, so none outlives the executor.
  struct Entry {
    std::weak_ptr<Part> part{};
    std::size_t bytes_max = 0;
    Executor::Timer timer{};
  };
  std::map<Key, Entry> entries_;
  std::size_t bytes_ = 0;  // the sum of their bytes_max
};

}  // namespace varve::inline v0::stream
