#include "stream/partition/partition_log.hpp"

#include <algorithm>

#include "stream/base/context.hpp"
#include "stream/partition/partition_space.hpp"
#include "varve/detail/base/log_file.hpp"
#include "varve/detail/base/log_handle.hpp"
#include "varve/detail/base/log_space.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {

Result<std::shared_ptr<PartitionLog>> PartitionLog::open(
    Context& context, const std::string& folder, Options options,
    const std::shared_ptr<PartitionSpace>& space, bool bypasses_journal) {
  auto storage = context.volume->open(folder, options.create);
  if (!storage) {
    if (options.create || !detail::is_missing(storage.error())) return storage.error();
    return std::shared_ptr<PartitionLog>();
  }
  options.create = true;         // a crash may have left the folder empty
  options.keep_settings = true;  // they are the topic's, and only the broker knows its holds
  VARVE_TRY_ASSIGN(options.journal, context.journal.get(context));
  // A log that has crashed with a lease keeps the journal for one more opening.
  if (bypasses_journal && !detail::may_need_journal(**storage)) options.journal = nullptr;
  space->set_recovering(true);
  VARVE_TRY_ASSIGN(Log log,
                   Log::open(make_metered_storage(*std::move(storage), space), std::move(options)));
  space->set_recovering(false);
  // Only an operator's deletion ends inside a segment. It waits for the erasure only on request.
  if (context.options.reuse_segments.value_or(true)) detail::erase_trimmed_records(log);
  return std::make_shared<PartitionLog>(std::make_shared<Log>(std::move(log)));
}

Result<void> PartitionLog::read(std::int64_t begin, std::int64_t end, const Visitor& visit,
                                std::int64_t* resume) const {
  Reader reader = detail::reader_ignoring_close(*log_, as_offset(begin), {.until = as_offset(end)});
  for (;;) {
    const auto batch = reader.next_batch(batch_codec_id);
    if (!batch.has_value()) {
      if (resume != nullptr) *resume = as_number(reader.next_offset());
      return batch.error();
    }
    if (!*batch) return {};
    VARVE_TRY_ASSIGN(const bool more, visit(**batch));
    if (!more) return {};
  }
}

std::optional<Timestamp> PartitionLog::append_time_at(std::int64_t offset) const {
  constexpr std::size_t remembered_max = 4;
  offset = std::max(offset, start_offset());
  std::unique_lock lock(mutex_);
  const auto known = std::ranges::find_if(
      append_times_, [offset](const auto& one) { return one.first == offset; });
  if (known != append_times_.end()) {
    std::rotate(known, known + 1, append_times_.end());
    return append_times_.back().second;
  }
  lock.unlock();
  std::optional<Timestamp> time;
  (void)read(offset, end_offset(), [&](const BatchView& batch) -> Result<bool> {
    time = batch.append_time;
    return false;
  });
  if (!time) return time;
  lock.lock();
  if (append_times_.size() == remembered_max) append_times_.erase(append_times_.begin());
  append_times_.emplace_back(offset, *time);
  return time;
}

}  // namespace varve::inline v0::stream
