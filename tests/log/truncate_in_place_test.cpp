// Log::truncate_suffix leaves the whole frames of a large segment in their file.
#include "support/comes_true.hpp"
#include "support/lost_manifest.hpp"
#include "support/reusing_log.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

// A log with the default options and one segment of 2 MB.
struct LargeSegment {
  LargeSegment() {
    for (int i = 0; i < 2000; ++i) REQUIRE(append_text(log, value_at(i)));
  }
  static std::string value_at(int i) { return std::to_string(i) + std::string(1000, 'x'); }

  std::shared_ptr<StorageBackend> storage = make_memory_storage();
  std::shared_ptr<SettableEnvironment> clock = std::make_shared<SettableEnvironment>(1, 0);
  Log log = open_log(storage, {.background = Background::manual, .environment = clock});
};

TEST_CASE("truncate_suffix: at most the frame with the new end is copied", "[log][truncate]") {
  LargeSegment large;
  Log& log = large.log;
  if (GENERATE(false, true)) REQUIRE(log.roll());
  const std::string first = log.segments().front().file;
  const std::uint64_t id = header_of(copy_files(*large.storage).at(first)).id;
  const int end = GENERATE(1500, 1501, 1502, 1999);
  const std::vector<std::string> kept = read_values(log, {}, {.until = Offset{0} + unsigned(end)});
  REQUIRE(log.truncate_suffix(Offset{0} + unsigned(end)));

  CHECK(header_of(copy_files(*large.storage).at(first)).id == id);
  const std::vector<SegmentInfo> segments = log.segments();
  REQUIRE(segments.size() <= 2);
  if (segments.size() == 2) CHECK(segments.back().bytes < 3 * 4096);
  CHECK(read_values(log, {}) == kept);
  REQUIRE(append_text(log, "next", {}));
  const auto killed = memory_with(copy_files(*large.storage));
  CHECK(verify(*killed).value().intact());
  CHECK(read_values(open_log(killed, {}), Offset{0} + unsigned(end - 1)) ==
        std::vector<std::string>{kept.back(), "next"});
}

TEST_CASE("truncate_suffix: the rest of the file is freed beside a reader", "[log][truncate]") {
  LargeSegment large;
  Log& log = large.log;
  Reader reader = log.reader({1999});
  const RecordView view = *reader.next().value();
  REQUIRE(log.truncate_suffix({1500}));
  large.clock->set(55'000);
  REQUIRE(log.tick());
  CHECK(text(*view.value) == LargeSegment::value_at(1999));
  const SegmentInfo shortened = log.segments().front();
  CHECK(large.storage->stat(shortened.file).value().size == shortened.bytes);
  CHECK(read_values(log, {}).size() == 1500);
}

TEST_CASE("truncate_suffix: a read-only log goes on after the rest is freed", "[log][truncate]") {
  LargeSegment large;
  const Log tailer = open_log(large.storage, {.access = Access::read_only});
  REQUIRE(large.log.truncate_suffix({1500}));
  if (GENERATE(false, true))
    REQUIRE(large.log.truncate_suffix(large.log.segments().front().offsets.end));
  const Offset next = append_text(large.log, "next", {}).value();
  REQUIRE(large.log.close());
  REQUIRE(comes_true([&] {
    (void)tailer.wait(tailer.end_offset(), std::chrono::milliseconds(1));
    return tailer.end_offset() == next + 1;
  }));
  CHECK(read_values(tailer, next) == std::vector<std::string>{"next"});
}

TEST_CASE("truncate_suffix: a later segment with the file's name is not cut", "[log][truncate]") {
  LargeSegment large;
  Log& log = large.log;
  REQUIRE(log.truncate_suffix({1500}));
  const std::string shortened = log.segments().front().file;
  REQUIRE(log.truncate_suffix({0}));
  for (int i = 0; i < 2000; ++i) REQUIRE(append_text(log, LargeSegment::value_at(i)));
  REQUIRE(log.segments().front().file == shortened);
  REQUIRE(log.roll());
  REQUIRE(append_text(log, "last"));
  large.clock->set(55'000);
  REQUIRE(log.tick());
  REQUIRE(log.close());

  CHECK(verify(*large.storage).value().intact());
  CHECK(read_values(open_log(large.storage, {}), {}).size() == 2001);
}

TEST_CASE("truncate_suffix: a linked snapshot keeps the removed records", "[log][truncate]") {
  LargeSegment large;
  Log& log = large.log;
  REQUIRE(log.roll());
  REQUIRE(append_text(log, "last"));
  const auto copy = make_memory_storage();
  REQUIRE(log.snapshot(*copy, {.share = true}).value().shared == 1);
  REQUIRE(log.truncate_suffix({1500}));
  REQUIRE(log.close());
  CHECK(read_values(open_log(copy, {}), {}).size() == 2001);
}

TEST_CASE("truncate_suffix: salvage without a manifest restores nothing", "[log][truncate]") {
  LargeSegment large;
  const Offset end{GENERATE(1500U, 1501U, 1502U, 1503U)};  // one is the end of a frame
  // A truncation without reuse leaves a copy, whose id has no order.
  if (GENERATE(false, true)) {
    REQUIRE(large.log.close());
    REQUIRE(open_log(large.storage, {.reuse_segments = false}).truncate_suffix({1900}));
    large.log = open_log(large.storage, {.background = Background::manual});
  }
  REQUIRE(large.log.truncate_suffix(end));
  SECTION("with a later record") { REQUIRE(append_text(large.log, "next", {})); }
  SECTION("at once") {}
  SECTION("after the copy of the last frame was removed too") {
    REQUIRE(large.log.truncate_suffix(large.log.segments().back().offsets.begin));
  }
  Files files = copy_files(*large.storage);
  lose_manifest(files);
  const auto damaged = memory_with(files);
  REQUIRE(salvage(*damaged));
  CHECK(read_values(open_log(damaged, {}), {}) == read_values(large.log, {}));
}

// What salvage finds in a copy of the files that lacks the manifest.
std::vector<std::string> salvaged_values(StorageBackend& storage) {
  Files files = copy_files(storage);
  lose_manifest(files);
  const auto damaged = memory_with(files);
  REQUIRE(salvage(*damaged));
  return read_values(open_log(damaged, {}), {});
}

TEST_CASE("truncate_suffix: an end between frames holds without the manifest", "[log][truncate]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const Options options{.background = Background::manual};
  Log log = open_log(storage, options);
  const std::vector<std::string> kept(3, std::string(GENERATE(10U, 700'000U), 'x'));
  for (const std::string& value : {kept[0], kept[1], kept[2], std::string("removed")})
    REQUIRE(append_text(log, value, {Ack::disk}));
  REQUIRE(log.truncate_suffix({3}));
  if (GENERATE(false, true)) {
    REQUIRE(append_text(log, "removed too", {Ack::disk}));
    REQUIRE(log.truncate_suffix({3}));
  }

  // Recovery and closing drop the empty segment that names the end.
  const auto left = storage->copy_after_kill(make_memory_storage()).value();
  const auto check = [&] {
    const auto cut = left->copy_after_kill(make_memory_storage()).value();
    REQUIRE(cut->cut_power({.keep = 0}));
    CHECK((salvaged_values(*cut) == kept));
  };
  check();
  left->on_call([&](StorageOp op, std::string_view) {
    if (op == StorageOp::sync_names) check();
  });
  const Log recovered = open_log(left, options);
  left->on_call({});
  check();
  storage->on_call([&](StorageOp op, std::string_view) {
    if (op == StorageOp::sync_names)
      CHECK((salvaged_values(*storage->copy_after_kill(make_memory_storage()).value()) == kept));
  });
  REQUIRE(log.close());
  storage->on_call({});
}

TEST_CASE("truncate_suffix: the segment after a tail is replaced in one step", "[log][truncate]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, {.background = Background::manual, .reuse_segments = true});
  for (const char* value : {"kept", "kept", "removed"})
    REQUIRE(append_text(log, value, {Ack::disk}));
  REQUIRE(log.truncate_suffix({2}));
  const std::array<Record, 2> batch{{{.value = bytes("new")}, {.value = bytes("cut")}}};
  REQUIRE(log.append(batch));
  int kills = 0;
  storage->on_call([&](StorageOp op, std::string_view) {
    if (op != StorageOp::rename) return;
    ++kills;
    const auto values = salvaged_values(*storage->copy_after_kill(make_memory_storage()).value());
    CHECK(values.at(2) == "new");
  });
  REQUIRE(log.truncate_suffix({3}));
  storage->on_call({});
  CHECK(kills != 0);
}

TEST_CASE("truncate_suffix: a read-only log that reloads meanwhile notices it", "[log][truncate]") {
  const auto files = make_memory_storage();
  const auto watched = std::make_shared<FaultyStorage>(files);
  Log log = open_log(files, {.background = Background::manual});
  for (int i = 0; i < 4; ++i) REQUIRE(append_text(log, "old", {Ack::disk}));
  const Log tailer = open_log(watched, {.access = Access::read_only});
  Reader reader = tailer.reader({4});
  // The tailer has read the manifest of the trim when the file gets shorter.
  watched->on_call([&](StorageOp op, std::string_view) {
    if (op == StorageOp::list && log.end_offset() == Offset{4}) CHECK(log.truncate_suffix({2}));
  });
  REQUIRE(log.truncate_prefix({1}));
  REQUIRE(comes_true([&] { return tailer.end_offset() == Offset{2}; }));
  watched->on_call({});
  for (int i = 0; i < 4; ++i) REQUIRE(append_text(log, "new", {Ack::disk}));
  REQUIRE(comes_true([&] { return tailer.end_offset() == Offset{6}; }));
  CHECK(fails_with(reader.next(), Errc::offset_out_of_range, {"truncated at offset 2"}));
}

TEST_CASE("truncate_suffix: without reuse, the removed records leave at once", "[log][truncate]") {
  LargeSegment large;
  REQUIRE(large.log.close());
  Log log = open_log(large.storage, {.reuse_segments = false});
  REQUIRE(log.truncate_suffix({1500}));
  CHECK_FALSE(any_file_holds(*large.storage, LargeSegment::value_at(1999)));
}

}  // namespace
}  // namespace varve::test
