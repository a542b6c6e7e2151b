// Runs each change of a log's structure inside each other one, at every storage call of the outer
// change. The result must be that of some order in which they run one after the other.
// Each step of the background is such a change too.
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "support/lone_replica.hpp"
#include "support/reusing_log.hpp"
#include "support/sweep.hpp"
#include "varve/detail/base/log_space.hpp"
#include "varve/varve.hpp"

namespace varve::test::change_pairs {
namespace {

enum class Shape : std::uint8_t { plain, replica, drained_replica };

template <class T>
std::string code_of(const Result<T>& result) {
  return result.has_value() ? "ok" : result.error().code().message();
}

class Subject;

// Work of the background. `make_due` leaves it for the next tick.
struct Step {
  std::string name;
  std::function<void(Subject&)> make_due;
  std::function<bool(Subject&)> is_due;
};

struct Setting {
  Shape shape = Shape::plain;
  const Step* step = nullptr;
};

// A log with four old segments that it has not opened yet, a rolled one and an active one. On a
// replica the last records are not committed. A drained replica has only entries without records.
class Subject {
 public:
  explicit Subject(Setting setting) : shape_(setting.shape), rolls_(setting.step != nullptr) {
    const Shape shape = setting.shape;
    replicator->compacts = true;
    open();
    first_epoch_ = log->epoch();
    fill(64);
    REQUIRE(log->roll());
    open();
    environment_->set(now_ms_);
    fill(20);
    if (setting.step != nullptr) setting.step->make_due(*this);
    if (shape == Shape::plain) return;
    if (shape == Shape::drained_replica) REQUIRE(log->roll());
    committed = replicator->log().end();
    replicator->log().release(committed);
    replicator->agrees = false;
    shape == Shape::replica ? fill(20) : drain();
  }

  // Passes every offset that the log has had, so that a stale plan would delete new records. Beside a
  // step they are also sealed, perhaps under the name of the segment that the step has begun with.
  std::string append() {
    std::vector<std::string> keys(120);
    std::vector<Record> batch;
    for (std::string& key : keys) {
      key = "new" + std::to_string(batch.size());
      batch.push_back({.key = bytes(key), .value = bytes("new")});
    }
    const std::string appended = code_of(log->append(batch));
    return rolls_ ? appended + ", " + code_of(log->roll()) : appended;
  }

  void fill(int records) {
    for (int i = 0; i < records; ++i) {
      const std::uint64_t offset = log->end_offset().value;
      const std::string key = std::to_string(offset % 2 == 0 ? offset : offset % 8);
      std::string value = mark_of(offset, log->epoch());
      value.resize(1000, 'x');
      REQUIRE(log->append({.key = bytes(key), .value = bytes(value)}, os_ack));
    }
  }

  // Whether a file has the record that the log first had at this offset.
  bool stores(std::uint64_t offset) const {
    return any_file_holds(*storage, mark_of(offset, first_epoch_));
  }

  // Longer than removed records may stay on the disk.
  void pass_minute() { environment_->set(now_ms_ += 60'000); }

  void reopen_with_segment_age() {
    segment_age_ = std::chrono::seconds(30);
    open();
  }

  // What a program sees, which must also be what a power loss leaves.
  std::string state() {
    const auto ticked = log->tick();
    REQUIRE((ticked || ticked.error() == Errc::closed));
    const std::string live = ticked && log->sync() ? describe() : "";
    REQUIRE(storage->cut_power({.seed = 1, .keep = 0}));
    open();
    std::string recovered = describe();
    if (!live.empty()) REQUIRE(recovered == live);
    REQUIRE(log->close());
    REQUIRE(verify(*storage).value().intact());
    return recovered;
  }

  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<LoneReplicator> replicator = std::make_shared<LoneReplicator>();
  std::optional<Log> log;
  ReplicaPoint committed{};

 private:
  void open() {
    log.reset();
    Options options = small_log();
    options.environment = environment_;
    options.reuse_segments = true;
    options.segment_age = segment_age_;
    if (shape_ != Shape::plain) options.replicator = replicator;
    log = open_log(storage, options);
  }

  static std::string mark_of(std::uint64_t offset, Epoch epoch) {
    return "<" + std::to_string(offset) + " in " + std::to_string(epoch.value) + ">";
  }

  void drain() {
    ReplicaLog& entries = replicator->log();
    REQUIRE(entries.append(std::vector{control("commit")}));
    REQUIRE(entries.sync());
    entries.set_positions({{{"worker", committed.offset, committed.offset}}});
    REQUIRE(log->truncate_prefix(committed.offset));
    entries.release(committed = entries.end());
  }

  // Only the latest record of each key counts, so it does not matter how far compaction has come.
  std::string describe() const {
    std::map<std::string, std::uint64_t> latest;
    Reader reader = log->reader(log->start_offset(), {.visible = Visible::appended});
    for (const RecordView& record : reader)
      latest[std::string(text(*record.key))] = record.offset.value;
    REQUIRE(reader.status());
    std::string all = std::to_string(log->start_offset().value) + " to " +
                      std::to_string(log->end_offset().value);
    if (auto checkpoint = log->last_checkpoint().value())
      all += ", " + checkpoint->read_all().value();
    std::string keys;
    for (const auto& [key, offset] : latest) keys += key + "@" + std::to_string(offset);
    return all + ", " + std::to_string(latest.size()) + " keys with hash " +
           std::to_string(std::hash<std::string>()(keys));
  }

  Shape shape_;
  bool rolls_;
  Epoch first_epoch_{};
  std::int64_t now_ms_ = 2'000'000;
  std::chrono::milliseconds segment_age_{0};
  std::shared_ptr<SettableEnvironment> environment_ = std::make_shared<SettableEnvironment>();
};

struct Change {
  std::string name;
  std::function<std::string(Subject&)> run;
  bool excludes_replicator = false;  // its calls of the ReplicaLog, appends among them
};

Result<void> set_short_retention(Subject& on) {
  return on.log->set_retention({.age = std::chrono::seconds(500)});
}

std::vector<Change> changes_of(Shape shape) {
  const auto expire = [](Subject& on) {
    const auto set = set_short_retention(on);
    return code_of(set ? on.log->tick() : set);
  };
  std::vector<Change> all{
      {"tick", [](Subject& on) { return code_of(on.log->tick()); }},
      {"roll", [](Subject& on) { return code_of(on.log->roll()); }},
      {"retention", expire},
      {"truncate_prefix", [](Subject& on) { return code_of(on.log->truncate_prefix({40})); }},
      {"checkpoint", [](Subject& on) { return code_of(on.log->checkpoint({50}, bytes("state"))); }},
      {"compact", [](Subject& on) { return code_of(on.log->compact()); }},
      {"close", [](Subject& on) { return code_of(on.log->close()); }, shape != Shape::plain}};
  if (shape == Shape::plain) {
    all.push_back(
        {"truncate_suffix", [](Subject& on) { return code_of(on.log->truncate_suffix({25})); }});
    all.push_back({"skip_to", [](Subject& on) { return code_of(on.log->skip_to({100})); }});
    all.push_back({"restart_at", [](Subject& on) { return code_of(restart_at(*on.log, {10})); }});
    return all;
  }
  const auto cut = [](Subject& on) {
    return code_of(on.replicator->log().truncate(on.committed.index));
  };
  const auto reset = [](Subject& on) {
    return code_of(on.replicator->log().restart({500, {300}}));
  };
  all.push_back({"cut", cut, true});
  all.push_back({"reset", reset, true});
  return all;
}

// The steps that erase removed records.
std::vector<Step> erasing_steps() {
  const auto leave_tail = [](Subject& on) {
    REQUIRE(on.log->truncate_suffix({8}));
    on.fill(76);
    on.pass_minute();
  };
  const auto leave_head = [](Subject& on) {
    detail::erase_trimmed_records(*on.log);
    REQUIRE((on.log->truncate_prefix({10}) && on.log->tick()));
    on.pass_minute();
  };
  const auto leave_files = [](Subject& on) {
    REQUIRE((on.log->tick() && on.log->truncate_prefix({25})));  // the spare needs no old file
    on.pass_minute();
  };
  const auto reuse_file = [](Subject& on) {
    drop_first(*on.log);
    REQUIRE(on.log->roll());
    on.fill(1);
    REQUIRE(free_names(*on.storage).empty());
    on.pass_minute();
  };
  const auto stores_removed = [](Subject& on) { return on.stores(9); };
  return {{"erasing a tail", leave_tail, stores_removed},
          {"erasing a head", leave_head, stores_removed},
          {"freeing dropped files", leave_files, stores_removed},
          {"erasing a reused file", reuse_file, stores_removed}};
}

// Sealing, preparing a segment, retention and dropping commits are due in the changes above.
std::vector<Step> background_steps() {
  const auto age_segment = [](Subject& on) {
    on.reopen_with_segment_age();
    on.fill(1);
    on.pass_minute();
  };
  const auto has_unsealed_records = [](Subject& on) {
    const SegmentInfo last = on.log->segments().back();
    return !last.sealed && !last.offsets.empty();
  };
  const auto defer_trim = [](Subject& on) {
    const Pin pin = on.log->pin({0}).value();
    REQUIRE(on.log->checkpoint({20}, bytes("earlier state")));
  };
  const auto ask_for_compaction = [](Subject& on) {
    REQUIRE(on.log->set_compaction(Compaction{}));
  };
  std::vector<Step> all = erasing_steps();
  all.insert(all.end(), {{"rolling by age", age_segment, has_unsealed_records},
                         {"a deferred trim", defer_trim,
                          [](Subject& on) { return on.log->start_offset() < Offset{15}; }},
                         {"compaction", ask_for_compaction,
                          [](Subject& on) { return on.log->metrics().compactions == 0; }}});
  return all;
}

struct Results {
  std::string outer{}, inner{}, append{};

  std::string with_state(Subject& subject) const {
    return outer + "; " + inner + "; " + append + "; " + subject.state();
  }
};

// The inner change is followed by an append, and the outer one has three places among them.
std::set<std::string> serial_outcomes(Setting setting, const Change& outer, const Change& inner) {
  std::set<std::string> outcomes;
  for (int place = 0; place < 3; ++place) {
    Subject subject(setting);
    Results results;
    if (place == 0) results.outer = outer.run(subject);
    results.inner = inner.run(subject);
    if (place == 1) results.outer = outer.run(subject);
    results.append = subject.append();
    if (place == 2) results.outer = outer.run(subject);
    outcomes.insert(results.with_state(subject));
  }
  return outcomes;
}

// A checkpoint is refused if its state may include records that were truncated while it was saved.
std::set<std::string> allowed_outcomes(Setting setting, const Change& outer, const Change& inner) {
  const Change refused{"", [](Subject&) { return code_of<void>(Errc::offset_out_of_range); }};
  std::set<std::string> outcomes = serial_outcomes(setting, outer, inner);
  if (outer.name == "checkpoint") outcomes.merge(serial_outcomes(setting, refused, inner));
  if (inner.name == "checkpoint") outcomes.merge(serial_outcomes(setting, outer, refused));
  // That change is two calls. If the log is closed between them, the tick does nothing.
  const Change only_set{"", [](Subject& on) { return code_of(set_short_retention(on)); }};
  if (outer.name == "retention" && inner.name == "close")
    outcomes.merge(serial_outcomes(setting, only_set, inner));
  return outcomes;
}

// Starts `work` on a thread, and returns once that has finished or waits for a lock.
std::future<void> run_until_blocked(std::function<void()> work) {
  std::promise<std::filesystem::path> started;
  auto status_file = started.get_future();
  auto done = std::async(
      std::launch::async, [started = std::move(started), work = std::move(work)]() mutable {
        started.set_value(std::filesystem::canonical("/proc/thread-self") / "stat");
        work();
      });
  std::ifstream status(status_file.get());
  for (std::string line;
       done.wait_for(std::chrono::microseconds(200)) != std::future_status::ready;)
    if (!std::getline(status.seekg(0), line) || line.find(") S ") != std::string::npos) break;
  return done;
}

// Nullopt if the outer change makes no more than `call` storage calls. Advances `call`: by more
// while the inner change has to wait, since it then runs at the same later point.
std::optional<std::string> nested_outcome(Setting setting, const Change& outer, const Change& inner,
                                          std::uint64_t& call) {
  Subject subject(setting);
  Results results;
  std::future<void> nested;
  subject.storage->on_call(
      [&, left = call, caller = std::this_thread::get_id()](StorageOp, std::string_view) mutable {
        if (std::this_thread::get_id() != caller || left-- != 0) return;
        nested = run_until_blocked([&] {
          results.inner = inner.run(subject);
          if (!outer.excludes_replicator) results.append = subject.append();
        });
        const bool waits = nested.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
        call += std::max<std::uint64_t>(sweep_step(), waits ? 5 : 1);
      });
  results.outer = outer.run(subject);
  const bool has_nested = nested.valid();
  if (has_nested) nested.get();
  subject.storage->on_call({});
  if (!has_nested) return std::nullopt;
  if (outer.excludes_replicator) results.append = subject.append();
  return results.with_state(subject);
}

// Begins at that storage call of the outer change, and returns the number of runs.
std::uint64_t check_pair(Setting setting, const Change& outer, const Change& inner,
                         std::uint64_t call) {
  const std::set<std::string> allowed = allowed_outcomes(setting, outer, inner);
  for (std::uint64_t runs = 0;; ++runs) {
    INFO(inner.name << " at call " << call << " of " << outer.name);
    const auto outcome = nested_outcome(setting, outer, inner, call);
    if (!outcome) return runs;
    CAPTURE(*outcome, allowed);
    CHECK(allowed.contains(*outcome));
  }
}

void check_pairs(Shape shape) {
  const std::vector<Change> changes = changes_of(shape);
  std::uint64_t pairs = 0;
  std::uint64_t runs = 0;
  for (const Change& outer : changes)
    for (const Change& inner : changes)
      if (!outer.excludes_replicator || !inner.excludes_replicator)
        runs += check_pair({shape}, outer, inner, pairs++ % sweep_step());
  CHECK(runs > swept(pairs));
}

TEST_CASE("changes: two at once act as one after the other", "[log][version]") {
  check_pairs(Shape::plain);
}

TEST_CASE("changes: two at once on a replica act as one after the other", "[log][version]") {
  check_pairs(GENERATE(Shape::replica, Shape::drained_replica));
}

TEST_CASE("changes: each runs inside each step of the background", "[log][version]") {
  std::vector<Change> changes = changes_of(Shape::plain);
  // The next segment then has the name of the first one.
  changes.push_back({"restart_at 0", [](Subject& on) { return code_of(restart_at(*on.log, {})); }});
  // A step gives up if the log is closed meanwhile.
  const Change tick{"tick", [](Subject& on) {
                      const auto ticked = on.log->tick();
                      return !ticked && ticked.error() == Errc::closed ? "ok" : code_of(ticked);
                    }};
  std::uint64_t pairs = 0;
  for (const Step& step : background_steps()) {
    CAPTURE(step.name);
    Subject alone({.step = &step});
    REQUIRE(step.is_due(alone));
    REQUIRE(alone.log->tick());
    REQUIRE(!step.is_due(alone));
    std::uint64_t runs = 0;
    for (const Change& inner : changes)
      runs += check_pair({.step = &step}, tick, inner, pairs++ % sweep_step());
    CHECK(runs > 0);
  }
}

}  // namespace
}  // namespace varve::test::change_pairs
