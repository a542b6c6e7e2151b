// What readers see of a replicated log whose end is taken back, and becomes something else, while
// they read.
#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/lone_replicator.hpp"
#include "support/temp_dir.hpp"
#include "support/workload.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

using std::chrono::milliseconds;

// A replica's log, and the same as another process sees it.
struct Replicated {
  explicit Replicated(std::shared_ptr<StorageBackend> storage = make_memory_storage())
      : log(open_log(storage, options())), other(open_log(storage, read_only())) {}

  Options options() const {
    Options options = small_log();
    options.replicator = replicator;
    return options;
  }
  void put(char what, std::size_t bytes, int times = 1) {
    for (; times > 0; --times) REQUIRE(append_text(log, std::string(bytes, what)));
  }
  ReplicaLog& entries() const { return replicator->log(); }

  std::shared_ptr<LoneReplicator> replicator = std::make_shared<LoneReplicator>();
  Log log;
  Log other;
};

std::string drain(Reader& reader) {
  std::string read;
  for (const RecordView& record : reader) read += record.value ? text(*record.value)[0] : '?';
  const auto status = reader.status();
  INFO((status ? std::string() : status.error().message()));
  REQUIRE(status);
  return read;
}

TEST_CASE("replica readers: whoever has caught up goes on with what came instead",
          "[log][replica]") {
  Replicated replica;
  replica.put('a', 700, 3);
  const ReplicaPoint agreed = replica.entries().end();
  replica.replicator->agrees = false;
  while (replica.log.segments().size() < 2) replica.put('b', 6000);
  Reader here = replica.log.reader({0});
  Reader there = replica.other.reader({0});
  CHECK(drain(here) == "aaa");
  CHECK(drain(there) == "aaa");
  REQUIRE(replica.entries().truncate(agreed.index));
  replica.replicator->agrees = true;
  replica.put('c', 700, 40);
  CHECK(drain(here) == std::string(40, 'c'));
  CHECK(drain(there) == std::string(40, 'c'));
}

TEST_CASE("replica readers: who opened the log while it was made sees what is agreed on",
          "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::optional<Log> early;
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (!early && op == StorageOp::open && name == detail::replica_name)
      early = open_log(storage, read_only());
  });
  Replicated replica(storage);
  REQUIRE(early);
  replica.replicator->agrees = false;
  replica.put('a', 10);
  CHECK(early->high_watermark() == Offset{0});
  CHECK(early->end_offset() == Offset{1});
  replica.entries().commit({1});
  CHECK(read_values(*early, {0}).size() == 1);
}

TEST_CASE("replica readers: who read a replica reads on when it was salvaged", "[log][replica]") {
  const auto storage = make_memory_storage();
  std::optional<Replicated> replica(std::in_place, storage);
  replica->put('a', 10, 3);
  const Log other = open_log(storage, read_only());
  CHECK(read_values(other, {0}).size() == 3);
  replica.reset();
  REQUIRE(storage->remove(detail::replica_name));
  REQUIRE(salvage(*storage));
  Log alone = open_log(storage);
  REQUIRE(append_text(alone, "b"));
  CHECK(other.wait({3}, std::chrono::seconds(5)));
}

TEST_CASE("replica readers: a closed log still reads what was agreed on, though the rest is gone",
          "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log closed = open_log(storage, replica.options());
  for (int i = 0; i < 3; ++i) REQUIRE(append_text(closed, "a"));
  const ReplicaPoint agreed = replica.log().end();
  replica.replicator->agrees = false;
  fill_segments(closed, 2, 6000);
  Reader reader = closed.reader({0});
  REQUIRE(closed.close());
  Log log = open_log(storage, replica.options());
  REQUIRE(replica.log().truncate(agreed.index));
  REQUIRE(log.close());
  for (int i = 0; i < 3; ++i) CHECK(reader.advance());
  CHECK(!reader.next().value());
}

TEST_CASE("replica readers: a segment's larger file is told also after the disk was full",
          "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  const std::string text(3000, 'e');
  const std::vector entry{control(text)};
  REQUIRE(replica.log().append(entry));
  REQUIRE(replica.log().sync());
  const Log other = open_log(storage, read_only());
  for (int i = 0; i < 5; ++i) REQUIRE(replica.log().append(entry));  // too much for the first
  storage->inject({.ops = {StorageOp::write},
                   .name = std::string(detail::manifest_name),
                   .error = std::make_error_code(std::errc::no_space_on_device)});
  REQUIRE(append_text(log, "agreed on", {}));
  storage->clear_faults();
  REQUIRE(log.sync());
  CHECK(other.wait({0}, std::chrono::seconds(5)));
}

TEST_CASE("replica readers: a segment that was cut is read as far as it goes by now",
          "[log][replica]") {
  Replicated replica;
  replica.put('a', 700, 31);
  const ReplicaPoint agreed = replica.entries().end();
  replica.replicator->agrees = false;
  const std::size_t segments = replica.log.segments().size();
  while (replica.log.segments().size() < segments + 2) replica.put('b', 6000);
  // These open it as it was: the one afterwards, by the list it has, the other now.
  Reader early = replica.log.reader({0});
  REQUIRE(early.next().has_value());
  Reader there = replica.other.reader({0}, {.visible = Visible::appended});
  while (there.next_offset() < replica.log.end_offset()) REQUIRE(there.next().has_value());
  REQUIRE(replica.entries().truncate(agreed.index));
  CHECK(drain(early) == std::string(30, 'a'));
  replica.replicator->agrees = true;
  replica.put('c', 700, 40);
  const std::string all = std::string(31, 'a') + std::string(40, 'c');
  for (const Log* const log : {&replica.log, &replica.other}) {
    Reader reader = log->reader({0});
    CHECK(drain(reader) == all);
  }
  for (ReplicaPoint at = replica.entries().start().value(); at != replica.entries().end();) {
    const auto read = replica.entries().read(at, 4000);
    REQUIRE(read);
    at = read->end;
  }
}

TEST_CASE(
    "replica readers: who reads what is not agreed on gets records, or is told that they went",
    "[log][replica]") {
  Replicated replica;
  replica.put('a', 10, 4);
  const ReplicaPoint agreed = replica.entries().end();
  replica.replicator->agrees = false;
  const std::string old(10, 'b');
  const bool in_batches = GENERATE(true, false);  // in the midst of an entry, or between two
  if (in_batches)
    REQUIRE(replica.log.append(std::vector<Record>(10, {.value = bytes(old)})));
  else
    replica.put('b', 10, 10);
  const int more = GENERATE(0, 3, 20);
  const Log& log = GENERATE(true, false) ? replica.log : replica.other;
  const std::size_t size = GENERATE(23u, 300u);
  const bool agrees = GENERATE(false, true);
  CAPTURE(in_batches, more, &log == &replica.other, size, agrees);

  Reader reader = log.reader({0}, {.visible = Visible::appended});
  for (int i = 0; i < 6; ++i) REQUIRE(reader.next().value());
  const std::string_view held = text(*reader.record().value);
  REQUIRE(replica.entries().truncate(agreed.index));
  CHECK(held == old);  // it is the reader's until it goes on
  replica.replicator->epoch = {2};
  replica.replicator->agrees = agrees;
  replica.put('c', size, more);
  std::uint64_t offset = 6;
  bool told = false;
  for (int i = 0; i < 40; ++i) {
    const auto read = reader.next();
    if (!read.has_value()) {
      INFO(read.error().message());
      REQUIRE(read.error() == Errc::offset_out_of_range);
      told = true;
    } else if (*read) {
      CHECK((*read)->offset.value == offset++);
      REQUIRE((*read)->value);
      CHECK(text(*(*read)->value) == ((*read)->epoch.value == 2 ? std::string(size, 'c') : old));
    }
  }
  CHECK((told || more > 0));
  CHECK(offset >= std::min<std::uint64_t>(4 + static_cast<std::uint64_t>(more), 24));
}

TEST_CASE(
    "replica readers: who subscribes to what is not agreed on may go on with what came instead",
    "[log][replica]") {
  Replicated replica;
  replica.put('a', 10, 4);
  const ReplicaPoint agreed = replica.entries().end();
  replica.replicator->agrees = false;
  replica.put('b', 10, 10);
  const bool agrees = GENERATE(false, true);
  CAPTURE(agrees);
  std::string seen;
  const auto instead = [&](const RecordView& record) {
    seen += text(*record.value)[0];
    if (record.offset == Offset{5}) {
      (void)replica.entries().truncate(agreed.index);
      replica.replicator->agrees = agrees;
      for (int i = 0; i < 20; ++i) (void)append_text(replica.log, std::string(300, 'c'));
    }
    return record.offset < Offset{23};
  };
  const auto subscription =
      replica.log.subscribe({0}, instead, {.visible = Visible::appended, .skip_lost = true});
  REQUIRE(subscription);
  REQUIRE(comes_true([&] { return !subscription->active(); }));
  CHECK(subscription->status());
  CHECK(seen == "aaaabb" + std::string(18, 'c'));
}

TEST_CASE("replica readers: what was taken back is not found by its time", "[log][replica]") {
  const auto clock = std::make_shared<SettableEnvironment>(1, 1'000);
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Options options = replica.options();
  options.environment = clock;
  options.index_interval_bytes = 1024;
  Log log = open_log(storage, options);
  const auto seal = [&] {  // the same segment, as long as before
    while (log.segments().size() < 2) REQUIRE(append_text(log, std::string(500, 'x')));
    REQUIRE(log.sync());
    REQUIRE(log.tick());
  };
  REQUIRE(append_text(log, std::string(500, 'x')));
  const ReplicaPoint agreed = replica.log().end();
  replica.replicator->agrees = false;
  seal();
  const Log other = open_log(storage, read_only());
  CHECK(read_values(other, {0}).size() == 1);
  REQUIRE(replica.log().truncate(agreed.index));
  replica.replicator->agrees = true;
  clock->set(2'000);
  seal();
  const Timestamp later(milliseconds(1'500));
  CHECK(log.find(later).value() == Offset{1});
  CHECK(other.find(later).value() == Offset{1});
}

TEST_CASE("replica readers: another process that looked amid a cut looks again", "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Replicated replica(storage);
  replica.put('a', 700, 3);
  const ReplicaPoint agreed = replica.entries().end();
  replica.replicator->agrees = false;
  while (replica.log.segments().size() < 2) replica.put('b', 3000);
  CHECK(read_values(replica.other, {0}).size() == 3);
  // Once when the manifest says where the log is to end, and all after that is still there; and
  // again when that is being written over.
  std::vector<StorageOp> looks{StorageOp::write, StorageOp::sync_names};
  storage->on_call([&](StorageOp op, std::string_view name) {
    const bool now = !looks.empty() && op == looks.back() &&
                     (op == StorageOp::sync_names || name.ends_with(".log"));
    if (!now) return;
    looks.pop_back();
    std::this_thread::sleep_for(milliseconds(25));
    (void)replica.other.wait({0}, milliseconds(0));
  });
  REQUIRE(replica.entries().truncate(agreed.index));
  storage->on_call(nullptr);
  REQUIRE(looks.empty());
  replica.replicator->agrees = true;
  replica.put('c', 1300, 20);
  Reader reader = replica.other.reader({0});
  CHECK(drain(reader) == "aaa" + std::string(20, 'c'));
}

// A record that says which one it is, at both ends.
std::string text_of(std::uint64_t tag, std::size_t bytes) {
  const std::string mark = std::to_string(tag) + ".";
  return mark + std::string(bytes, 'x') + mark;
}

// Reads what was agreed on until it is over: `tags` has which record each offset must be. What was
// wrong.
std::string follow(const Log& log, const std::vector<std::atomic<std::uint64_t>>& tags,
                   const std::atomic<bool>& over) {
  Reader reader = log.reader({0});
  for (std::uint64_t next = 0;;) {
    const bool last = over;
    if (reader.advance()) {
      const RecordView& record = reader.record();
      if (record.offset.value != next) return "a gap before " + std::to_string(next);
      const std::string_view read = record.value ? text(*record.value) : std::string_view();
      const std::string mark = std::to_string(tags[next]) + ".";
      if (!read.starts_with(mark) || !read.ends_with(mark))
        return "another record at " + std::to_string(next);
      ++next;
    } else if (const auto status = reader.status(); !status) {
      return status.error().message();
    } else if (last) {
      return next == log.high_watermark().value ? "" : "it ends at " + std::to_string(next);
    } else {
      (void)reader.wait(milliseconds(1));
    }
  }
}

TEST_CASE("replica readers: what was agreed on is read in order, whatever is taken back meanwhile",
          "[log][replica]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  Random random(seed);
  const TempDir directory;
  Replicated replica(open_file_storage(directory.path() / "log", true).value());
  replica.replicator->agrees = false;
  std::vector<std::atomic<std::uint64_t>> tags(1u << 17);
  std::atomic<bool> over{false};
  std::array<std::string, 4> wrong;
  {
    std::vector<std::jthread> readers;
    for (std::size_t i = 0; i < wrong.size(); ++i)
      readers.emplace_back(
          [&, i] { wrong[i] = follow(i % 2 == 0 ? replica.log : replica.other, tags, over); });
    struct Entry {
      ReplicaPoint end{};
      std::uint64_t tag = 0;
    };
    std::vector<Entry> open;  // not agreed on
    std::uint64_t tag = 0;
    for (int round = 0; round < 400; ++round) {
      for (std::uint64_t i = random.below(20); i > 0; --i) {
        const std::size_t bytes = random.below(random.one_in(10) ? 5000 : 200);
        REQUIRE(append_text(replica.log, text_of(++tag, bytes)));
        open.push_back({replica.entries().end(), tag});
      }
      const auto agreed = static_cast<std::ptrdiff_t>(random.below(open.size() + 1));
      for (const Entry& one : std::span(open).first(static_cast<std::size_t>(agreed))) {
        tags[one.end.offset.value - 1] = one.tag;
        replica.entries().commit(one.end.offset);
      }
      open.erase(open.begin(), open.begin() + agreed);
      if (open.empty() || !random.one_in(3)) continue;
      open.resize(random.below(open.size()) + 1);
      REQUIRE(replica.entries().truncate(open.back().end.index - 1));
      open.pop_back();
    }
    over = true;
  }
  for (const std::string& one : wrong) CHECK(one == "");
}

TEST_CASE("replica readers: a cut is told though its writer died before it could",
          "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::optional<Replicated> replica(std::in_place, storage);
  const Log other = open_log(storage, read_only());
  replica->put('a', 700, 3);
  const ReplicaPoint agreed = replica->entries().end();
  replica->replicator->agrees = false;
  while (replica->log.segments().size() < 3) replica->put('b', 6000);
  Reader early = other.reader({0}, {.visible = Visible::appended});
  CHECK(drain(early).starts_with("aaab"));
  REQUIRE(replica->log.sync());
  REQUIRE(replica->log.tick());
  storage->inject({.ops = {StorageOp::sync}, .name = "MANIFEST"});  // it is written, but not told
  REQUIRE(!replica->entries().truncate(agreed.index));
  storage->clear_faults();
  (void)other.end_offset();
  replica.reset();

  // A tailer that is not told finds the cut by a timer, so the reads below may pass by chance.
  const auto state = storage->open(detail::replica_name, OpenMode::read).value();
  const auto cuts = [&] { return detail::ReplicaState::read_shown(*state).value().value().cuts; };
  const std::uint64_t told = cuts();
  replica.emplace(storage);
  CHECK(cuts() != told);
  replica->replicator->epoch = {2};
  replica->put('c', 1300, 20);
  Reader late = other.reader({0});
  CHECK(drain(late) == "aaa" + std::string(20, 'c'));
}

}  // namespace
}  // namespace varve::test
