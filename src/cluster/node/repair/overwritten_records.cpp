#include "cluster/node/repair/overwritten_records.hpp"

#include <string>
#include <vector>

#include "cluster/node/replicas/replica_files.hpp"
#include "stream/partition/partition_log.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {

Result<std::shared_ptr<Log>> OverwrittenRecords::open(bool creates) {
  const std::lock_guard lock(mutex_);
  if (log_) return log_;
  VARVE_TRY_ASSIGN(auto storage, context_.volume->open("_overwritten", creates));
  varve::Options options;
  options.reserve_bytes = 16u << 10;
  options.segment_age = std::chrono::days(1);
  options.retention.age = std::chrono::days(7);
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
    std::vector<Header> headers{{"varve.folder", bytes(folder)}, {"varve.offset", bytes(offset)}};
    for (const Header& header : record.headers) headers.push_back(header);
    VARVE_TRY(target->append(Record{record.key, record.value, headers, record.timestamp},
                             {.ack = Ack::os}));
  }
  VARVE_TRY(target->sync());
  return reader.status();
}

void OverwrittenRecords::save(const LocalReplica& replica, OffsetRange offsets) {
  const Result<void> copied = copy(replica, offsets);
  if (!copied) close();  // a log that has failed must be opened again
  context_.log(LogLevel::warn, "records_overwritten",
               {{"folder", folder_of(replica)},
                {"begin", stream::as_number(offsets.begin)},
                {"end", stream::as_number(offsets.end)},
                {"error", copied ? std::string() : copied.error().message()}});
}

}  // namespace varve::inline v0::cluster
