// LogModel: how one of the explorer's logs is opened, and what it must hold after a crash.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "checkpoint_journal.hpp"
#include "disks.hpp"
#include "pin_journal.hpp"
#include "reader_journal.hpp"
#include "replica_journal.hpp"
#include "support/journal.hpp"
#include "support/lone_replicator.hpp"
#include "support/run_codec.hpp"
#include "support/small_log.hpp"
#include "value_journal.hpp"
#include "varve/journal.hpp"

namespace varve::test {

using SharedJournal = std::shared_ptr<varve::Journal>;

struct LogKind {
  bool is_replica = false;  // each entry has one record, so indexes equal offsets
  bool compacts = false;
  bool stores_checkpoints = false;
  bool has_reader = false;
  bool grows = false;   // its segments start small, so appends prepare their own pages
  bool reuses = false;  // its small segments are reused, shrunk in steps and truncated in place
  bool earns_zeros = false;  // each process begins with many small syncs
  std::uint64_t retention_bytes = 0;
};

inline constexpr std::uint32_t zeroed_segment_bytes = 16 * small_segment;

struct OpenLog {
  Log log;
  ReplicaLog* replica = nullptr;  // null unless it is the writer of a replica
  std::shared_ptr<SettableEnvironment> clock{};
};

// A value: each crashed state gets its own copy.
struct LogModel {
  LogModel(std::uint64_t seed, const LogKind& of)
      : kind(of),
        records(seed,
                {.usual_bytes_max = 2000,
                 .large_bytes_max = 9000,
                 .large_one_in = 12,
                 .plain_one_in = 2},
                of.compacts ? 5 : 0) {}

  // `journal` may be null.
  Result<OpenLog> open(const std::shared_ptr<StorageBackend>& storage, std::uint64_t seed,
                       const SharedJournal& journal, Access access = Access::read_write) const {
    Options options = small_log();
    options.access = access;
    options.journal = journal;
    if (kind.grows) {
      options.segment_bytes = 4 * small_segment;
      options.reserve_bytes = small_segment;
      // As a partition with write caching.
      if (!journal) options.sync.every_bytes = small_segment;
    }
    if (kind.earns_zeros) options.segment_bytes = zeroed_segment_bytes;
    options.reuse_segments = kind.reuses;
    options.retention.bytes = kind.retention_bytes;
    if (kind.compacts) {
      Compaction& compaction = options.compaction.emplace();
      compaction.delete_retention = std::chrono::milliseconds(0);
      compaction.key_map_bytes = 1;
    }
    const auto clock = std::make_shared<SettableEnvironment>(seed);
    options.environment = clock;
    options.codecs = {run_codec()};
    std::shared_ptr<LoneReplicator> replicator;
    if (kind.is_replica && access == Access::read_write) {
      options.replicator = replicator = std::make_shared<LoneReplicator>();
      replicator->agrees = false;
    }
    auto log = Log::open(storage, std::move(options));
    if (!log) return log.error();
    return OpenLog{*std::move(log), replicator ? &replicator->log() : nullptr, clock};
  }

  // A failed sync may lose as much as a power loss does.
  void note(Crash crash) {
    if (crash == Crash::kill && !may_fail) return;
    records.lost_power();
    reader.lost_power();
    replica.lost_power();
    has_lost_power = true;
  }

  // Returns what is wrong with a log that was just opened. It must keep all it has from then on.
  std::string check(const OpenLog& opened) {
    const Log& log = opened.log;
    std::string what = check_records(log);
    if (what.empty()) what = checkpoints.check(log);
    if (what.empty()) what = pins.check(log);
    if (what.empty()) what = values.check(log);
    if (what.empty()) what = reader.check(log);
    if (what.empty() && opened.replica != nullptr) what = replica.check(*opened.replica);
    if (what.empty() && log.durable_offset() != log.end_offset())
      what = "what was recovered is not durable";
    return what;
  }

  std::string check_records(const Log& log) {
    if (!log.recovery().lost.empty())
      return "records are reported as lost: " + log.recovery().lost.front().what;
    return records.check(log, Survived::process_death);
  }

  LogKind kind;
  Journal records;
  PinJournal pins{};
  ValueJournal values{};
  ReaderJournal reader{};
  CheckpointJournal checkpoints{};
  ReplicaJournal replica{};
  Offset compacted_below{};
  bool may_fail = false;        // its disk or its journal has had an injected fault
  bool is_closed = false;       // without an error, so it needs no journal
  bool has_lost_power = false;  // since it was closed
};

}  // namespace varve::test
