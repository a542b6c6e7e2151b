#include "varve/key_index.hpp"

#include <array>
#include <atomic>
#include <chrono>
#include <fstream>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "support/comes_true.hpp"
#include "support/compacted_replica.hpp"
#include "support/log_tools.hpp"
#include "support/run_codec.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/append/conditions.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/log_store.hpp"

namespace varve::test {
namespace key_index_tests {

using Latest = std::optional<varve::OwnedRecord>;
using Texts = std::vector<std::string>;

std::string value_of(const KeyIndex& index, AnyBytes key) {
  const Latest record = index.find(key).value();
  return record ? record->value.value() : "(absent)";
}

Texts rest_of(KeyIndex::Listing listing) {
  Texts values;
  while (const Latest record = listing.next().value()) values.push_back(record->value.value());
  return values;
}

void count_up(KeyIndex& index, const std::string& key, Ack ack) {
  const auto add_one = [&](const Latest& latest, varve::Batch& batch) {
    batch.add(key, std::to_string(latest ? std::stoi(latest->value.value()) + 1 : 1));
  };
  index.update(key, add_one, {ack}).value();
}

struct Map {
  Options options() const {
    Options options = small_log();
    options.environment = clock;
    options.compaction = Compaction{.delete_retention = std::chrono::seconds(1)};
    options.codecs = {packed.codec};
    return options;
  }
  void put(AnyBytes key, AnyBytes value) { REQUIRE(log.append(key, value, os_ack)); }
  void erase(AnyBytes key) { REQUIRE(log.append({.key = key}, os_ack)); }
  void compact() {
    REQUIRE(log.roll());
    clock->set(now_ms += 2000);
    REQUIRE(log.compact());
  }
  // Damages or repairs the frame of that record.
  void flip(Offset offset) const {
    std::optional<FrameInfo> found;
    REQUIRE(dump(*storage, [&](const FrameInfo& frame) {
      if (frame.base_offset == offset && !found) found = frame;
      if (frame.base_offset == offset && frame.body_bytes > 100) found = frame;
      return true;
    }));
    REQUIRE(storage->flip_bit(found.value().file, 8 * (found.value().position.value + 100)));
  }

  std::int64_t now_ms = 1'000'000;
  const Compression packed{run_codec()};
  std::shared_ptr<SettableEnvironment> clock = std::make_shared<SettableEnvironment>();
  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, options());
  KeyIndex index{log};
};

TEST_CASE("key index: finds keys in any form, with default options", "[log][key_index]") {
  const TempDir dir;
  Log opened = Log::open(dir.path() / "log").value();
  const KeyIndex index(opened);
  std::optional<Log> log(std::move(opened));
  CHECK(value_of(index, "k") == "(absent)");
  REQUIRE(log->append(varve::Batch().add("k", "old").add("no key").add("", "").add("k", "new")));
  CHECK(value_of(index, std::string("k")) == "new");
  CHECK(value_of(index, std::vector<std::uint8_t>{'k'}) == "new");
  CHECK(value_of(index, std::array{std::byte{'k'}}) == "new");
  CHECK(value_of(index, std::string_view("k\0", 2)) == "(absent)");
  CHECK(value_of(index, "").empty());
  CHECK(index.find("k").value() == log->read({3}).value());
  REQUIRE(log->append_async({.key = "k"}, os_ack, {}));
  CHECK(value_of(index, "k") == "(absent)");
  log.reset();
  CHECK(fails_with(index.find("k"), Errc::closed));
  CHECK(fails_with(index.records(), Errc::closed));
}

TEST_CASE("key index: keeps no deleted segment while it is idle", "[log][key_index]") {
  const TempDir dir;
  Log log =
      Log::open(dir.path(), {.background = Background::manual, .reuse_segments = false}).value();
  Log other = Log::open(dir.path(), {.access = Access::read_only}).value();
  KeyIndex index(GENERATE(false, true) ? other : log);
  REQUIRE(log.append(varve::Batch().add("a", "1").add("b", "2")));
  if (GENERATE(false, true)) REQUIRE(log.roll());
  std::optional<KeyIndex::Listing> listing;
  SECTION("after a lookup") { CHECK(value_of(index, "a") == "1"); }
  SECTION("after a refused change") {
    CHECK(!index.append_if("a", {}, varve::Batch().add("a", "3")));
  }
  SECTION("before a listing") { listing = index.records().value(); }
  SECTION("after a listing") {
    for (listing = index.records().value(); listing->next().value();) {
    }
  }
  SECTION("after a part of a listing") { CHECK(index.records().value().next().value()); }
  REQUIRE(log.roll());
  REQUIRE(log.append("c", "3"));
  REQUIRE(log.truncate_prefix({2}));
  REQUIRE(log.tick());
  CHECK(value_of(KeyIndex(other), "c") == "3");  // a read-only log learns of the trim as it is read
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);)
    if (line.find(dir.path().string()) != line.npos && line.ends_with("(deleted)")) FAIL(line);
  CHECK(value_of(index, "a") == "(absent)");
  CHECK(value_of(index, "c") == "3");
}

TEST_CASE("key index: grows, and follows trims and restarts", "[log][key_index]") {
  Map map;
  for (int i = 0; i < 6000; ++i) {
    map.put(std::to_string(i), std::to_string(i));
    if (i == 3000) REQUIRE(map.log.truncate_prefix({2000}));
    if (i % 700 == 0) CHECK(value_of(map.index, std::to_string(i)) == std::to_string(i));
  }
  CHECK(rest_of(map.index.records().value()) == read_values(map.log, {2000}));
  CHECK(value_of(map.index, "1999") == "(absent)");
  for (const Offset start : {Offset{5}, offset_max - 1}) {
    REQUIRE(restart_at(map.log, start));
    map.put("only", "one");
    CHECK(rest_of(map.index.records().value()) == Texts{"one"});
  }
}

TEST_CASE("key index: a tombstone counts that was compacted before it was read",
          "[log][key_index]") {
  Map map;
  map.put("k", "old");
  REQUIRE(map.log.roll());
  CHECK(value_of(map.index, "k") == "old");
  map.erase("k");
  map.compact();
  map.compact();
  REQUIRE(read_values(map.log, {}).empty());
  CHECK(value_of(map.index, "k") == "(absent)");
}

TEST_CASE("key index: a discarded batch supersedes nothing", "[log][key_index]") {
  const bool deletes = GENERATE(false, true);
  Map map;
  map.put("k", "kept");
  varve::Batch batch;
  batch.add("padding", std::string(500, 'x'));
  if (deletes) batch.add_tombstone("k");
  if (!deletes) batch.add("k", "aborted");
  REQUIRE(map.log.append(batch, {.compression = &map.packed}));
  CHECK(value_of(map.index, "k") == (deletes ? "(absent)" : "aborted"));
  REQUIRE(map.log.set_compaction(Compaction{.discard = [](const BatchView&) { return true; }}));
  map.compact();
  CHECK(rest_of(map.index.records().value()) == Texts{"kept"});
}

TEST_CASE("key index: damage fails the keys that it may hide, until it is repaired",
          "[log][key_index]") {
  Map map;
  for (const std::string& value : Texts{"old", std::string(200, 'n')}) {
    map.put("k", value);
    REQUIRE(map.log.roll());
  }
  map.put("later", "1");
  map.flip({1});
  for (const char* key : {"k", "unknown"})
    CHECK(map.index.find(key).error().damaged_offsets() == OffsetRange{{1}, {2}});
  CHECK(fails_with(map.index.records(), Errc::corrupt, {"salvage"}));
  CHECK(value_of(map.index, "later") == "1");
  map.flip({1});
  CHECK(value_of(map.index, "k") == std::string(200, 'n'));
}

TEST_CASE("key index: a listing has each key once while the log changes", "[log][key_index]") {
  Map map;
  for (const char* key : {"a", "b", "c", "d"}) map.put(key, key);
  KeyIndex::Listing listing = map.index.records().value();
  CHECK(listing.next().value().value().value == "a");
  for (const char* key : {"a", "b", "e"}) map.put(key, "new");
  map.erase("c");
  map.compact();
  const Texts rest = rest_of(std::move(listing));
  CHECK(rest == Texts{"new", "d"});

  map.put("f", "f");
  KeyIndex::Listing later = map.index.records().value();
  REQUIRE(map.log.truncate_suffix(map.log.end_offset() - 1));
  for (int i = 0; i < 2; ++i) CHECK(fails_with(later.next(), Errc::offset_out_of_range));
}

TEST_CASE("key index: append_if fails only if its key has changed", "[log][key_index]") {
  Map map;
  const varve::Batch next = varve::Batch().add("k", "next");
  map.put("k", "1");
  const Latest seen = map.index.find("k").value();
  CHECK(fails_with(map.index.append_if("k", std::nullopt, next), Errc::conflict, {"offset 0"}));
  CHECK(fails_with(map.index.append_if("k", seen, next, {.expected_end = Offset{1}}),
                   Errc::invalid_argument));
  CHECK(map.index.update("k", [](const Latest&, varve::Batch&) {}).value().empty());
  Log looking = open_log(map.storage, read_only());
  CHECK(fails_with(KeyIndex(looking).append_if("k", seen, next), Errc::read_only));
  SECTION("another key") {
    map.put("other", "1");
    CHECK(map.index.append_if("k", seen, next).value().begin == Offset{2});
  }
  SECTION("another record at the same offset") {
    REQUIRE(map.log.truncate_suffix({0}));
    map.put("k", "2");
    CHECK(fails_with(map.index.append_if("k", seen, next), Errc::conflict));
  }
}

TEST_CASE("key index: records that wait for their sync are hidden, but not overwritten",
          "[log][key_index]") {
  Map map;
  REQUIRE(map.log.append("k", "1"));
  std::promise<void> release;
  std::atomic<bool> syncs = false;
  map.storage->on_call([&, released = release.get_future().share()](StorageOp op, auto) {
    if (op == StorageOp::sync && !syncs.exchange(true)) released.wait();
  });
  auto waiting = std::async(std::launch::async, [&] { return map.log.append("k", "10"); });
  CHECK(comes_true([&] { return syncs.load(); }));
  CHECK(value_of(map.index, "k") == "1");
  auto counting = std::async(std::launch::async, [&] { count_up(map.index, "k", Ack::os); });
  CHECK(comes_true([&] { return map.log.metrics().appends_refused > 0; }));
  release.set_value();
  counting.get();
  CHECK(waiting.get());
  map.storage->on_call({});
  CHECK(value_of(map.index, "k") == "11");
}

TEST_CASE("key index: threads lose no update while the log is compacted", "[log][key_index]") {
  Options options;
  options.segment_bytes = small_segment;
  options.compaction = Compaction{.min_dirty_ratio = 0.01, .delete_retention = {}};
  Log log = open_log(make_memory_storage(), options);
  KeyIndex shared(log);
  const auto work = [&](const std::string& own, Ack ack) {
    KeyIndex index(log);
    for (int i = 0; i < 300; ++i) {
      count_up(shared, "all", ack);
      count_up(index, own, ack);
      log.append(own + " padding", std::string(300, 'x'), os_ack).value();
      if (!index.find(own + " padding").value()) return false;
      log.append({.key = own + " padding"}, os_ack).value();
      if (index.find(own + " padding").value()) return false;
    }
    return true;
  };
  std::vector<std::future<bool>> threads;
  for (const Ack ack : {Ack::os, Ack::disk, Ack::disk})
    threads.push_back(std::async(std::launch::async, work, std::to_string(threads.size()), ack));
  for (auto& thread : threads) CHECK(thread.get());
  CHECK(value_of(shared, "all") == "900");
  for (const char* own : {"0", "1", "2"}) CHECK(value_of(shared, own) == "300");
}

TEST_CASE("key index: fails with its log", "[log][key_index]") {
  Map map;
  map.put("k", "never durable");
  CHECK(value_of(map.index, "k") == "never durable");
  map.storage->inject({.ops = {StorageOp::sync}});
  CHECK(!map.log.sync());
  CHECK(fails_with(map.index.find("k"), Errc::failed));
}

TEST_CASE("key index: a replica shows what is committed, also after it was replaced",
          "[log][key_index]") {
  CompactedReplica leader;
  CompactedReplica follower(2);
  KeyIndex leading(*leader.log);
  const KeyIndex following(*follower.log);
  for (CompactedReplica* replica : {&leader, &follower}) {
    REQUIRE(replica->log->append("trimmed", "t"));
    REQUIRE(replica->log->append("gone", "g"));
    REQUIRE(replica->log->roll());
  }
  follower.entries().release(follower.entries().end());
  REQUIRE(follower.log->truncate_prefix({1}));
  CHECK(rest_of(following.records().value()) == Texts{"g"});

  // Appends of other replicas come between the check and the append.
  Texts overtaking{"other", "n"};
  leader.replicator->conditions = [&](const AppendOptions& options) {
    if (!overtaking.empty()) {
      REQUIRE(leader.log->append(overtaking.front(), "10"));
      overtaking.erase(overtaking.begin());
    }
    return detail::check_conditions(options, leader.entries().end().offset, {});
  };
  count_up(leading, "n", Ack::quorum);
  CHECK(value_of(leading, "n") == "11");
  leader.replicator->agrees = false;
  REQUIRE(leader.log->append({.key = "gone"}, os_ack));
  CHECK(value_of(leading, "gone") == "g");
  leader.entries().commit(leader.log->end_offset());
  CHECK(value_of(leading, "gone") == "(absent)");
  REQUIRE(leader.log->roll());
  leader.entries().release(leader.entries().end());
  for (int pass = 0; pass < 2; ++pass) {
    leader.environment->set(leader.now_ms += delete_retention_ms);
    REQUIRE(leader.log->compact());
  }
  REQUIRE(follower.install(*leader.image()));
  follower.entries().commit(leader.log->end_offset());
  CHECK(rest_of(following.records().value()) ==
        read_values(*follower.log, follower.log->start_offset()));
  CHECK(value_of(following, "gone") == "(absent)");
}

}  // namespace key_index_tests
}  // namespace varve::test
