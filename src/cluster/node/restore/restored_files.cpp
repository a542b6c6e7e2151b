#include "cluster/node/restore/restored_files.hpp"

#include <algorithm>

#include "cluster/node/repair/replica_files.hpp"
#include "cluster/restore/cuts.hpp"
#include "raft/node/recover.hpp"
#include "stream/partition/partition_log.hpp"
#include "stream/partition/producer_snapshots.hpp"
#include "stream/table/table_format.hpp"
#include "stream/transaction/restores.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

// Any other error may pass, and must not make a worse copy win.
bool is_unusable_copy(const Error& error) {
  return error == varve::Errc::corrupt || error == varve::Errc::invalid_argument ||
         error == varve::Errc::not_a_log || detail::is_missing(error);
}

Result<ReplicaCopy> measure_copy(stream::Context& broker, const LocalReplica& replica) {
  const auto last = last_entry_of(broker, replica);
  if (!last && !is_unusable_copy(last.error())) return last.error();
  if (!last) return ReplicaCopy{replica.group, replica.generation};
  VARVE_TRY_ASSIGN(const Log log, open_for_reading(broker, replica));
  return ReplicaCopy{replica.group, replica.generation, last->epoch.value, last->index,
                     stream::as_number(log.end_offset())};
}

// Marks the copy as unreadable if it is damaged.
Result<Changes> read_closed_table(stream::Context& broker, ReplicaCopy& copy,
                                  std::string_view prefix) {
  if (copy.index == 0) return Changes();
  VARVE_TRY_ASSIGN(const Log log, open_for_reading(broker, {copy.group}));
  stream::TableMap table;
  Reader reader = log.reader(log.start_offset(), {.visible = Visible::appended});
  for (const RecordView& record : reader)
    if (record.key && text(*record.key).starts_with(prefix)) table.apply(stream::to_change(record));
  const Result<void> read = reader.status();
  if (read) return table.scan("");
  if (!is_unusable_copy(read.error())) return read.error();
  copy.index = 0;
  return Changes();
}

}  // namespace

Result<Metadata> peek_metadata(NodeCore& core) {
  ReplicaCopy copy{.group = metadata_group, .index = 1};
  auto read = read_closed_table(core.broker, copy, "");
  if (!read && detail::is_transient(read.error())) return read.error();
  Changes stored = std::move(read).value_or(Changes());
  Metadata found;
  const bool is_known =
      found.apply(with_current_addresses(std::move(stored), core.identity.relocation), 0)
          .has_value();
  return is_known ? found : Metadata();
}

Result<DirectorySurvey> survey_directory(NodeCore& core, const Identity& identity) {
  stream::Context& broker = core.broker;
  DirectorySurvey found;
  VARVE_TRY_ASSIGN(found.metadata_copy,
                   measure_copy(broker, {metadata_group, {}, identity.generation}));
  VARVE_TRY_ASSIGN(Changes stored, read_closed_table(broker, found.metadata_copy, ""));
  if (!found.metadata.apply(with_current_addresses(std::move(stored), identity.relocation), 0))
    return stream::undecodable_table(broker, metadata_folder);
  if (!found.metadata.cluster()) found.metadata_copy.index = 0;
  const std::string& name = broker.options.restore_name;
  found.is_restoring = core.local.is_new_restore(name);
  if (!found.is_restoring) return found;
  // Stored data may have the names only in the coordinator's table. If it cannot be read, another
  // node shows the name.
  ReplicaCopy coordinator = measure_copy(broker, {coordinator_group}).value_or(ReplicaCopy());
  const Changes names =
      read_closed_table(broker, coordinator, stream::restore_prefix).value_or(Changes());
  found.is_restoring =
      std::ranges::count(names, stream::restore_entry(name).key, &KeyValue::key) == 0;
  return found;
}

Result<std::vector<ReplicaCopy>> survey_replicas(NodeCore& core) {
  std::vector<ReplicaCopy> found;
  VARVE_TRY_ASSIGN(const auto replicas, core.local.replicas());
  for (const LocalReplica& replica : replicas) {
    VARVE_TRY_ASSIGN(ReplicaCopy copy, measure_copy(core.broker, replica));
    // Finding its cut needs all of it.
    if (replica.group == coordinator_group)
      VARVE_TRY(read_closed_table(core.broker, copy, stream::restore_prefix));
    if (copy.index > 0 || replica.has_begun) found.push_back(copy);
  }
  return found;
}

Result<LogCuts> find_cuts(NodeCore& core, LogCuts logs) {
  if (std::ranges::any_of(logs,
                          [](const auto& one) { return one.copy.group == coordinator_group; })) {
    VARVE_TRY_ASSIGN(const Log log, open_for_reading(core.broker, {coordinator_group}));
    VARVE_TRY(cut_coordinator(log, logs));
    return logs;
  }
  VARVE_TRY_ASSIGN(const auto replicas, core.local.replicas());
  for (LogCut& cut : logs) {
    const auto replica = std::ranges::find(replicas, cut.copy.group, &LocalReplica::group);
    if (replica == replicas.end())
      return Error(stream::Errc::invalid_request, "this node has no such replica");
    VARVE_TRY_ASSIGN(const Log log, open_for_reading(core.broker, *replica));
    const Result<void> done = cut_partition(log, cut);
    if (!done && !is_unusable_copy(done.error())) return done.error();
    if (!done) cut.problem = done.error().message();
  }
  return logs;
}

Result<void> restore_replica(stream::Context& broker, const LocalReplica& replica,
                             std::int64_t end) {
  const std::string folder = folder_of(replica);
  VARVE_TRY_ASSIGN(const ReplicaCopy copy, measure_copy(broker, replica));
  if (copy.end > end) VARVE_TRY(stream::remove_producer_snapshot(*broker.volume, folder));
  VARVE_TRY_ASSIGN(const auto storage, broker.volume->open(folder, false));
  VARVE_TRY_ASSIGN(const Offset reached,
                   raft::restore_alone(storage->describe(), stream::as_offset(end),
                                       broker.journal.get(broker).value_or(nullptr)));
  const std::int64_t now = stream::as_number(reached);
  if (now < copy.end) {
    broker.log(LogLevel::warn, "restore_truncated",
               {{"folder", folder}, {"begin", now}, {"end", copy.end}});
  }
  if (now > end) {
    broker.log(LogLevel::error, "restore_incomplete",
               {{"folder", folder},
                {"reason", "a commit that other logs lack is compacted, and cannot be undone"}});
  }
  return {};
}

}  // namespace varve::inline v0::cluster
