#include "stream/partition/partition_log.hpp"

#include <algorithm>
#include <utility>

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/log.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

class LocalLog final : public PartitionLog {
 public:
  explicit LocalLog(std::shared_ptr<Log> log) : owner_(std::move(log)), log_(*owner_) {}

  std::int64_t start_offset() const override { return from_log(log_.start_offset()); }
  std::int64_t end_offset() const override { return from_log(log_.end_offset()); }
  std::int64_t committed_offset() const override { return from_log(log_.durable_offset()); }
  std::uint64_t size_bytes() const override { return log_.metrics().bytes; }

  Result<void> append(const EncodedBatch& batch, std::int64_t offset) override {
    return log_.submit({&batch, 1}, to_log(offset), Ack::os);
  }
  Result<void> commit() override { return log_.sync(); }

  Result<void> read(std::int64_t begin, std::int64_t end, const Visitor& visit,
                    std::int64_t* resume) const override {
    Reader reader = log_.reader(to_log(begin), {.until = to_log(end)});
    for (;;) {
      const auto batch = reader.next_batch(batch_codec_id);
      if (!batch.has_value()) {
        if (resume != nullptr) *resume = from_log(reader.next_offset());
        return batch.error();
      }
      if (!*batch) return {};
      VARVE_TRY_ASSIGN(const bool more, visit(**batch));
      if (!more) return {};
    }
  }

  Result<std::int64_t> find(Timestamp time) const override {
    return log_.find(time).transform(from_log);
  }

  std::optional<Timestamp> max_timestamp() const override {
    std::optional<Timestamp> newest;
    for (const SegmentInfo& segment : log_.segments()) newest = std::max(newest, segment.newest);
    return newest;
  }

  Result<void> truncate_prefix(std::int64_t offset) override {
    return log_.truncate_prefix(to_log(offset));
  }
  Result<void> set_policies(const Retention& retention,
                            const std::optional<Compaction>& compaction) override {
    VARVE_TRY(log_.set_retention(retention));
    return log_.set_compaction(compaction);
  }
  Result<void> close() override { return log_.close(); }
  Log* local() override { return &log_; }

 private:
  static Offset to_log(std::int64_t offset) { return {static_cast<std::uint64_t>(offset)}; }
  static std::int64_t from_log(Offset offset) { return static_cast<std::int64_t>(offset.value); }

  const std::shared_ptr<Log> owner_;
  Log& log_;
};

}  // namespace

std::shared_ptr<PartitionLog> wrap_log(std::shared_ptr<Log> log) {
  return std::make_shared<LocalLog>(std::move(log));
}

Result<std::shared_ptr<PartitionLog>> open_local_log(Volume& volume, PartitionLogSpec spec) {
  auto storage = volume.open(spec.folder, spec.options.create);
  if (!storage) {
    if (spec.options.create || !detail::is_missing(storage.error())) return storage.error();
    return std::shared_ptr<PartitionLog>();
  }
  spec.options.create = true;  // a crash may have left the folder empty
  VARVE_TRY_ASSIGN(Log log, Log::open(*std::move(storage), std::move(spec.options)));
  return wrap_log(std::make_shared<Log>(std::move(log)));
}

}  // namespace varve::inline v0::stream
