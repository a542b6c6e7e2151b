// A backup holds no lock and no pin. Each change of the log finishes while a backup is stalled, at
// any of its storage calls, and the backup is then the log as it was before that change or after it.
#include <algorithm>
#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "support/lone_replica.hpp"
#include "support/sweep.hpp"
#include "support/temp_dir.hpp"
#include "varve/varve.hpp"

namespace varve::test::stalled_backup {
namespace {

enum class Kind : std::uint8_t { queue, replica };

struct State {
  explicit State(const Log& log) : start(log.start_offset()) {
    Reader reader = log.reader(start, {.visible = Visible::appended});
    for (const RecordView& record : reader) records[record.offset] = text(*record.value);
    REQUIRE(reader.status());
    if (auto stored = log.last_checkpoint().value()) checkpoint = stored->read_all().value();
    const std::vector<NamedPin> pins = log.pins().value();
    if (!pins.empty()) position = pins.front().offset;
  }
  friend bool operator==(const State&, const State&) = default;

  Offset start;
  std::map<Offset, std::string> records;
  std::string checkpoint;
  std::optional<Offset> position;  // of the queue's worker
};

// Three sealed segments and an active one. The queue is bounded, and its worker is in the first
// segment. The replica's last records are not committed.
struct Subject {
  Subject(Kind kind, const std::shared_ptr<StorageBackend>& inner)
      : storage(std::make_shared<FaultyStorage>(inner)) {
    Options options = small_log();
    options.reuse_segments = true;
    replicator->compacts = true;
    if (kind == Kind::replica) options.replicator = replicator;
    if (kind == Kind::queue) options.log_bytes_max = std::uint64_t{6} * small_segment;
    options.delete_consumed = kind == Kind::queue;
    log = open_log(storage, options);
    if (kind == Kind::queue) worker = log->open_reader("worker", {.ack = Ack::os}).value();
    REQUIRE(append(35, "old"));
    if (kind == Kind::queue) REQUIRE(work(10));
    if (kind == Kind::replica) {
      committed = replicator->log().end();
      replicator->log().release(committed);
      replicator->agrees = false;
    }
    REQUIRE((append(15, "old") && log->sync() && log->tick()));
  }

  Result<void> append(int records, const std::string& word) {
    for (int i = 0; i < records; ++i) {
      const std::uint64_t offset = log->end_offset().value;
      const std::string key = std::to_string(offset % 2 == 0 ? offset : offset % 8);
      const std::string value = word + std::to_string(offset) + std::string(1000, ' ');
      const auto appended = log->append({.key = bytes(key), .value = bytes(value)}, os_ack);
      if (!appended) return appended.error();
    }
    return {};
  }

  bool work(int jobs) {
    while (jobs-- > 0 && worker->advance()) {
    }
    return worker->commit().has_value();
  }

  // The worker goes on with other records at the same offsets.
  bool continue_at(Offset offset) {
    worker.reset();
    worker = log->open_reader("worker", {.ack = Ack::os}).value();
    return log->end_offset() == offset && append(12, "new") && work(100);
  }

  std::shared_ptr<FaultyStorage> storage;
  std::shared_ptr<LoneReplicator> replicator = std::make_shared<LoneReplicator>();
  std::optional<Log> log;
  std::optional<Reader> worker;
  ReplicaPoint committed{};
};

struct Change {
  std::string name;
  std::function<bool(Subject&)> run;
  bool reuses_offsets = false;
};

// More than the log's limit, so every segment of the backup is deleted, and its space is needed.
bool pass_many_jobs(Subject& on) {
  bool passed = true;
  for (int round = 0; round < 12 && passed; ++round) passed = on.work(100) && on.append(10, "old");
  return passed && on.log->start_offset() > Offset{50};
}

std::vector<Change> changes_of(Kind kind) {
  std::vector<Change> all{
      {"compact", [](Subject& on) { return on.log->compact().value().records_removed > 0; }},
      {"truncate_prefix", [](Subject& on) { return on.log->truncate_prefix({8}).has_value(); }},
      {"checkpoint", [](Subject& on) { return on.log->checkpoint({33}, bytes("s")).has_value(); }}};
  if (kind == Kind::replica) {
    const auto cut = [](Subject& on) {
      return on.replicator->log().truncate(on.committed.index) && on.append(12, "new");
    };
    const auto reset = [](Subject& on) {
      return on.replicator->log().restart({500, {300}}) && on.append(12, "new");
    };
    all.insert(all.end(), {{"cut", cut, true}, {"reset", reset, true}});
    return all;
  }
  const auto truncate = [](Subject& on) {
    return on.log->truncate_suffix({20}) && on.continue_at({20});
  };
  const auto restart = [](Subject& on) { return restart_at(*on.log, {0}) && on.continue_at({0}); };
  all.insert(all.end(), {{"appends to a bounded queue", pass_many_jobs},
                         {"truncate_suffix", truncate, true},
                         {"restart_at", restart, true}});
  return all;
}

// The copy may lack what was deleted meanwhile, and have what was appended and worked off.
bool is_as_before(const State& copy, const State& before, const State& after,
                  const Change& change) {
  const auto is_copied = [&](const auto& record) {
    const auto found = copy.records.find(record.first);
    return record.first < copy.start || (found != copy.records.end() && *found == record);
  };
  const auto is_old = [](const auto& record) { return record.second.starts_with("old"); };
  const auto furthest = change.reuses_offsets ? before.position : after.position;
  return std::ranges::all_of(before.records, is_copied) &&
         std::ranges::all_of(copy.records, is_old) && copy.checkpoint == before.checkpoint &&
         copy.start <= std::max(before.start, after.start) && copy.position >= before.position &&
         copy.position <= furthest && copy.position.value_or(copy.start) >= copy.start;
}

// Returns false if the backup makes no more than `call` storage calls.
bool check_stall(Subject& subject, const Change& change, bool share, std::uint64_t call) {
  const State before(*subject.log);
  const auto to = std::make_shared<FaultyStorage>(make_memory_storage());
  std::future<bool> changed;
  bool has_finished = false;
  const auto stall = [&, backup = std::this_thread::get_id()](StorageOp, std::string_view) {
    if (std::this_thread::get_id() != backup || call-- != 0) return;
    changed = std::async(std::launch::async, [&] { return change.run(subject); });
    has_finished = changed.wait_for(std::chrono::seconds(20)) == std::future_status::ready;
  };
  for (const auto& storage : {to, subject.storage}) storage->on_call(stall);
  const auto taken = subject.log->snapshot(*to, {.share = share, .time_percent = 100});
  if (changed.valid()) changed.wait();
  for (const auto& storage : {to, subject.storage}) storage->on_call({});
  INFO((taken ? std::string() : taken.error().message()));
  REQUIRE(taken);
  if (!changed.valid()) return false;
  REQUIRE((has_finished && changed.get()));
  const State after(*subject.log);
  const State copy(open_log(to));
  CAPTURE(copy.start.value, copy.records.size(), copy.position.value_or(offset_max).value);
  CHECK((copy == after || is_as_before(copy, before, after, change)));
  return true;
}

TEST_CASE("stalled backup: every change finishes, and the backup is right", "[log][snapshot]") {
  const Kind kind = GENERATE(Kind::queue, Kind::replica);
  const bool share = GENERATE(false, true);
  for (const Change& change : changes_of(kind)) {
    std::uint64_t call = 0;
    for (;; call += 3 * sweep_step()) {
      CAPTURE(kind, share, change.name, call);
      Subject subject(kind, make_memory_storage());
      if (!check_stall(subject, change, share, call)) break;
    }
    CHECK(call > 30);
  }
}

TEST_CASE("stalled backup: it ends beside a writer that keeps truncating", "[log][snapshot]") {
  Subject subject(Kind::queue, make_memory_storage());
  const State before(*subject.log);
  const auto to = std::make_shared<FaultyStorage>(make_memory_storage());
  int truncations = 0;
  to->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::sync || !name.ends_with(".log")) return;
    REQUIRE(subject.log->truncate_suffix({48}));
    REQUIRE((subject.append(2, "new") && subject.work(1)));
    ++truncations;
  });
  subject.log->snapshot(*to, {.time_percent = 100}).value();
  to->on_call({});
  CHECK(truncations > 0);
  CHECK((State(open_log(to)) == before));
}

// There a replica cuts files that the backup has mapped, and reuse depends on leases.
TEST_CASE("stalled backup: the same with the files of a directory", "[log][snapshot]") {
  const Kind kind = GENERATE(Kind::queue, Kind::replica);
  for (const Change& change : changes_of(kind)) {
    for (std::uint64_t call = 0;; call += 29 * sweep_step()) {
      CAPTURE(kind, change.name, call);
      const TempDir directory;
      Subject subject(kind, open_file_storage(directory.path(), false).value());
      if (!check_stall(subject, change, false, call)) break;
    }
  }
}

}  // namespace
}  // namespace varve::test::stalled_backup
