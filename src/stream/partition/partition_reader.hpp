// Reads of a partition. They run on any worker, beside appends.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "stream/api/partitions.hpp"
#include "stream/base/executor.hpp"
#include "stream/partition/damage_watch.hpp"
#include "stream/partition/epoch_history.hpp"
#include "stream/partition/partition_log.hpp"
#include "stream/partition/tiering.hpp"

namespace varve::inline v0::stream {

// What a partition shows its readers at one moment.
struct VARVE_EXPORT PartitionView {
  Status status{};
  std::shared_ptr<PartitionLog> log{};  // null until the partition has had a batch
  std::int64_t start = 0;
  std::int64_t stable = 0;
  std::int64_t high_watermark = 0;
  std::int64_t end = 0;
  std::int32_t leader_epoch = 0;
  std::shared_ptr<PartitionArchive> archive{};  // holds the offsets from `start` to `local_start`
  std::int64_t local_start = 0;
  bool replicated = false;  // the epoch of a batch is the leader epoch in which it was written
  std::shared_ptr<DamageWatch> damage{};  // is told of damage; may be null
  // When it changes, Partition::aborted() may no longer cover batches that were read before.
  std::uint64_t aborted_revision = 0;
  std::shared_ptr<const EpochHistory> epochs{};  // null in a cluster, and in epoch 0

  std::int64_t visible_end(Isolation isolation) const {
    return isolation == Isolation::read_committed ? stable : high_watermark;
  }
  // `status`, or the error for a client that believes in another leader epoch.
  Status check(std::int32_t client_epoch) const;
};

// Owns the borrowed batches of one fetch, through the Readers that keep them.
class BatchLender final : public Lender {
 public:
  // A fetch's result borrows only the batches that take it to this size or beyond.
  static constexpr std::size_t result_bytes_min = 64u << 10;

  explicit BatchLender(Executor& executor) : executor_(executor) {}
  BatchLender(const BatchLender&) = delete;
  BatchLender& operator=(const BatchLender&) = delete;
  // Leaves the Readers to a worker, because closing a deleted segment waits for the disk.
  ~BatchLender();

  bool is_current() const noexcept override;
  void post(Task task) const override { executor_.post(std::move(task)); }

  // The result is valid until the next call.
  Reader& keep(Reader reader) { return readers_.emplace_back(std::move(reader)); }

 private:
  Executor& executor_;
  std::vector<Reader> readers_;
};

struct ReadLimits {
  std::int64_t end = 0;       // an offset
  std::size_t bytes_max = 0;  // of `out`, including what it already holds
  bool at_least_one = false;  // an empty `out` takes one batch of any size
  Task retry{};               // called when archived records that were not at hand can be read
  std::shared_ptr<BatchLender> lender{};  // null: all batches are copied
  std::size_t other_bytes = 0;            // that the fetch has from its other partitions
  std::string_view queue{};               // as in FetchRequest
};

struct ReadProgress {
  Status status{};
  bool full = false;  // it stopped at ReadLimits::bytes_max
  // Set if the batches came from the archive, which knows their aborted transactions.
  std::optional<std::vector<AbortedTransaction>> aborted{};
};

// Appends whole RecordBatches to `out`, and moves `offset` past them. Damage is reported only if
// `out` is empty, so that the batches before it are delivered first.
VARVE_EXPORT ReadProgress read_batches(const PartitionView& view, std::int64_t& offset,
                                       const ReadLimits& limits, FetchedPartition& out);

// Whether the offsets can be read now. It waits for the tier store, and reports no damage.
bool is_readable(PartitionView view, std::int64_t begin, std::int64_t end);

// Whether find_offset() may wait for the tier store.
bool searches_archive(const PartitionView& view, const ListOffset& request);
OffsetResult find_offset(const PartitionView& view, const ListOffset& request);

// The greatest leader epoch up to `epoch`, and the offset at which later epochs begin.
OffsetResult find_epoch_end(const PartitionView& view, std::int32_t epoch);

}  // namespace varve::inline v0::stream
