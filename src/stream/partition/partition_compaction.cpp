#include "stream/partition/partition_compaction.hpp"

#include <algorithm>
#include <memory>
#include <unordered_set>

#include "stream/base/context.hpp"
#include "stream/format/compacted_batch.hpp"
#include "varve/batch_compactor.hpp"

namespace varve::inline v0::stream {
namespace {

class PartitionPass final : public BatchCompactor {
 public:
  PartitionPass(const Context& context, PartitionState& state, Millis delete_retention,
                const CompressionLevels& levels)
      : state_(state),
        delete_retention_(delete_retention),
        producer_expiration_(context.deletion.producer_expiration()),
        levels_(levels) {}

  bool is_control(const BatchView& batch) const override {
    const auto stored = view_stored(batch);
    return stored && stored->header.control();
  }

  // A batch that changes loses its producer, so only an unchanged one needs its marker.
  std::optional<Timestamp> expiry(const BatchView& batch) override {
    const auto stored = view_stored(batch);
    if (!stored || !stored->header.transactional()) return std::nullopt;
    const BatchHeader& header = stored->header;
    if (!header.control()) {
      needs_marker_.insert(header.producer.id);
      return std::nullopt;
    }
    if (needs_marker_.erase(header.producer.id) != 0) return std::nullopt;
    // A replay without a snapshot learns from a producer's last marker which epochs are fenced.
    const bool is_last =
        state_.read_producers([&](const ProducerState& all) { return all.ends_with(header); });
    return Timestamp(Millis(header.max_timestamp)) +
           (is_last ? std::max(delete_retention_, producer_expiration_) : delete_retention_);
  }

  // The log's own encoding loses nothing of other batches, and joins small ones.
  bool rewrites(const BatchView& batch) const override {
    const auto stored = view_stored(batch);
    return stored && (stored->header.codec() != 0 || stored->header.log_append_time() ||
                      stored->header.resent());
  }

  Result<Buffer> rewrite(const BatchView& batch, const KeptRecords& kept) override {
    return compact_stored_batch(batch.encoded->bytes, kept, levels_);
  }

  void finish(Offset end) override { state_.note_compacted(as_number(end)); }

 private:
  PartitionState& state_;
  const Millis delete_retention_;
  const Millis producer_expiration_;
  const CompressionLevels levels_;
  std::unordered_set<std::int64_t> needs_marker_;  // producer ids
};

}  // namespace

Compaction partition_compaction(Compaction topic, const CompressionLevels& levels,
                                const Context& context, PartitionState& state) {
  topic.remove_keyless = true;
  topic.expire_when_idle = true;
  topic.limit = [&state] {
    return Offset{detail::limit(Deletion::compaction, state.list_holds()).offset};
  };
  topic.discard = [&state](const BatchView& view) {
    const auto stored = view_stored(view);
    if (!stored || !stored->header.transactional() || stored->header.control()) return false;
    return state.read_producers([&](const ProducerState& producers) {
      return producers.is_aborted(stored->header.producer.id, stored->header.base_offset);
    });
  };
  topic.batches = [&context, &state, levels, retention = topic.delete_retention] {
    return std::make_shared<PartitionPass>(context, state, retention, levels);
  };
  return topic;
}

}  // namespace varve::inline v0::stream
