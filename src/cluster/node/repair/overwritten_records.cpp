#include "cluster/node/repair/overwritten_records.hpp"

#include <string>
#include <vector>

#include "cluster/node/repair/replica_files.hpp"
#include "stream/partition/partition_log.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

// `headers` come before the record's own.
Result<void> append_copy(Log& to, const RecordView& record, std::vector<Header> headers) {
  for (const Header& header : record.headers) headers.push_back(header);
  VARVE_TRY(
      to.append(Record{record.key, record.value, headers, record.timestamp}, {.ack = Ack::os}));
  return {};
}

}  // namespace

Result<std::shared_ptr<Log>> OverwrittenRecords::open(bool creates) {
  const std::lock_guard lock(mutex_);
  if (log_) return log_;
  VARVE_TRY_ASSIGN(auto storage, context_.volume->open("_overwritten", creates));
  varve::Options options;
  options.epoch = CopyEpoch::next;
  options.reserve_bytes = 16u << 10;
  options.segment_age = std::chrono::days(1);
  options.retention.age = std::chrono::days(7);
  options.reuse_segments = false;  // erased records must not stay in a spare file
  options.cipher = context_.options.cipher;
  options.environment = context_.options.environment;
  VARVE_TRY_ASSIGN(Log log, Log::open(std::move(storage), std::move(options)));
  return log_ = std::make_shared<Log>(std::move(log));
}

void OverwrittenRecords::close() {
  const std::lock_guard lock(mutex_);
  log_.reset();
}

Result<void> OverwrittenRecords::copy(const LocalReplica& replica, OffsetRange offsets) {
  VARVE_TRY_ASSIGN(const Log source, open_for_reading(context_, replica));
  VARVE_TRY_ASSIGN(const auto target, open(true));
  const std::string folder = folder_of(replica);
  Reader reader = source.reader(offsets.begin, {offsets.end, Visible::appended});
  for (const RecordView& record : reader) {
    const std::string offset = std::to_string(record.offset.value);
    VARVE_TRY(append_copy(*target, record,
                          {{"varve.folder", bytes(folder)}, {"varve.offset", bytes(offset)}}));
  }
  VARVE_TRY(target->sync());
  return reader.status();
}

// A crash in between leaves the other records twice.
Result<void> OverwrittenRecords::rewrite_without(const std::string& folder) {
  VARVE_TRY_ASSIGN(const auto log, open(false));
  const auto is_erased = [&](const RecordView& record) {
    return text((*record.headers.begin()).value.value_or(Bytes())) == folder;
  };
  bool has_any = false;
  for (const RecordView& record : log->reader(log->start_offset()))
    has_any = has_any || is_erased(record);
  if (!has_any) return {};
  VARVE_TRY_ASSIGN(const Offset end, log->roll());
  Reader reader = log->reader(log->start_offset(), {end, Visible::appended});
  for (const RecordView& record : reader)
    if (!is_erased(record)) VARVE_TRY(append_copy(*log, record, {}));
  VARVE_TRY(reader.status());
  VARVE_TRY(log->sync());
  return log->truncate_prefix(end);
}

void OverwrittenRecords::erase(const LocalReplica& replica) {
  const std::lock_guard lock(writing_);
  (void)rewrite_without(folder_of(replica));
}

void OverwrittenRecords::save(const LocalReplica& replica, OffsetRange offsets) {
  const std::lock_guard lock(writing_);
  const Result<void> copied = copy(replica, offsets);
  if (!copied) close();  // a log that has failed must be opened again
  context_.log(LogLevel::warn, "records_overwritten",
               {{"folder", folder_of(replica)},
                {"begin", stream::as_number(offsets.begin)},
                {"end", stream::as_number(offsets.end)},
                {"error", copied ? std::string() : copied.error().message()}});
}

}  // namespace varve::inline v0::cluster
