#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "support/log_files.hpp"
#include "support/small_log.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/state/segment_cache.hpp"
#include "varve/faulty_storage.hpp"

namespace varve {
namespace {

using namespace detail;

SegmentMeta meta_of(std::uint64_t id, std::uint64_t base, std::uint64_t end) {
  SegmentMeta meta;
  meta.id = id;
  meta.base_offset = base;
  meta.end_offset = end;
  meta.sealed = true;
  return meta;
}

TEST_CASE("segment set: a list finds the segment that holds an offset", "[segment_set]") {
  SegmentList list;
  CHECK(!list.find(0));
  for (const SegmentMeta& meta : {meta_of(1, 10, 20), meta_of(2, 20, 35), meta_of(4, 40, 41)})
    list.sealed.push_back(meta);
  CHECK(!list.find(9));
  CHECK(list.find(10)->id == 1);
  CHECK(list.find(19)->id == 1);
  CHECK(list.find(20)->id == 2);
  CHECK(list.find(34)->id == 2);
  CHECK(!list.find(35));
  CHECK(!list.find(39));
  CHECK(list.find(40)->id == 4);
  CHECK(!list.find(41));
}

TEST_CASE("segment set: a roll is seen when it is published, and not before", "[segment_set]") {
  Watermarks marks;
  CurrentVersion set(marks, nullptr);
  const std::uint64_t before = set.list_number();
  const auto old = set.list();
  CurrentVersion::Roll roll(set);
  CHECK(set.list()->sealed.empty());
  CHECK(set.list_number() == before);
  roll.publish(RolledSegment{meta_of(1, 0, 5)}, nullptr);
  CHECK(set.list_number() > before);
  CHECK(set.list()->sealed.size() == 1);
  CHECK(set.rolled_count() == 1);
  CHECK(old->sealed.empty());  // whoever holds the old list keeps it
}

struct OpenedSet {
  std::shared_ptr<FaultyStorage> storage;
  Manifest manifest;
  Watermarks marks;
  CurrentVersion current{marks, nullptr};
  std::shared_ptr<test::SettableEnvironment> clock = std::make_shared<test::SettableEnvironment>();
  Options options;
  mutable std::atomic<int> wakes{0};
  mutable Tasks tasks{Background::thread};
  std::unique_ptr<SegmentCache> set;

  explicit OpenedSet(const test::Files& files = test::make_closed_log({.durable = 700})) {
    storage = std::make_shared<FaultyStorage>(test::memory_with(files));
    const auto loaded = load_manifest(*storage);
    REQUIRE(loaded.has_value());
    manifest = **loaded;
    REQUIRE(manifest.segments.size() >= 3);
    options.index_interval_bytes = 1024;
    options.environment = clock;
    set = std::make_unique<SegmentCache>(current, storage, manifest.log, options, tasks);
    tasks.add(Work::close_idle, [this](Deadline&) { ++wakes; });
    auto list = std::make_shared<SegmentList>();
    list->sealed = SegmentTable(manifest.segments);
    current.publish(nullptr, std::make_shared<LogVersion>(LogVersion{.segments = std::move(list)}));
  }
};

TEST_CASE("segment set: a segment whose end has moved is mapped again", "[segment_set]") {
  const OpenedSet bench;
  const SegmentMeta& meta = bench.manifest.segments[0];
  const test::Files files = test::copy_files(*bench.storage);
  const auto frames = test::record_frames_of(files.at(meta.name()));
  SegmentMeta shorter = meta;
  shorter.end_position = static_cast<std::uint32_t>(frames.back().position.value);
  REQUIRE(bench.set->open(meta));
  const auto cut = bench.set->open(shorter);
  REQUIRE(cut);
  CHECK(cut->file()->mapping->size() == shorter.end_position);
}

TEST_CASE("segment set: opened segments are kept open, with their indexes", "[segment_set]") {
  const OpenedSet bench;
  const SegmentMeta& meta = bench.manifest.segments[0];
  const auto first = bench.set->open(meta);
  REQUIRE(first);
  CHECK(first->index().is_mapped());
  CHECK(first->file()->mapping->size() == meta.end_position);
  const std::uint64_t opens = bench.storage->calls(StorageOp::open);
  const auto second = bench.set->open(meta);
  REQUIRE(second);
  CHECK(second->file() == first->file());
  CHECK(bench.storage->calls(StorageOp::open) == opens);
  bench.set->forget_below(meta.end_offset);
  const auto third = bench.set->open(meta);
  REQUIRE(third);
  CHECK(third->file() != first->file());
  CHECK(first->file()->mapping->data() != nullptr);  // still whole for who holds it
}

TEST_CASE("segment set: what is listed no more is not kept open", "[segment_set]") {
  OpenedSet bench;
  const SegmentMeta meta = bench.manifest.segments[0];
  const auto list = std::make_shared<SegmentList>(*bench.current.list());
  SegmentMeta now = meta;
  SECTION("it was replaced") { now.id += 100; }
  SECTION("it ends elsewhere") { now.end_position += 8; }
  std::vector<SegmentMeta> sealed = list->sealed.all();
  sealed[0] = now;
  list->sealed = SegmentTable(sealed);
  bench.current.publish(nullptr, std::make_shared<LogVersion>(LogVersion{.segments = list}));
  const auto first = bench.set->open(meta);  // by an older list
  const auto second = bench.set->open(meta);
  REQUIRE(first);
  REQUIRE(second);
  CHECK(first->file() != second->file());
}

TEST_CASE("segment set: what another process removed is closed by who watches, not by readers",
          "[segment_set]") {
  const OpenedSet bench(test::make_closed_log({.durable = 2000}));
  const std::vector<SegmentMeta>& segments = bench.manifest.segments;
  REQUIRE(segments.size() > 7);
  Options options;
  options.access = Access::read_only;
  SegmentCache set(bench.current, bench.storage, bench.manifest.log, options, bench.tasks);
  std::vector<std::weak_ptr<const SegmentFile>> files;
  for (std::size_t i = 0; i < 7; ++i) files.emplace_back(set.open(segments[i]).value().file());
  const auto open = [&] {
    return std::count_if(files.begin(), files.end(),
                         [](const auto& one) { return !one.expired(); });
  };
  CHECK(test::comes_true([&] { return bench.wakes == 1; }));
  CHECK(open() == 7);
  set.forget({segments[0]});
  CHECK(open() == 7);
  CHECK(set.close_removed([&](std::uint64_t id) { return id != segments[1].id; }));
  CHECK(open() == 5);
  CHECK(set.close_removed([&](std::uint64_t id) { return id != segments[2].id; }));
  CHECK(open() == 4);
  set.close();
  CHECK(open() == 0);
}

TEST_CASE("segment set: the timer runs only while a segment is mapped", "[segment_set]") {
  const OpenedSet bench;
  SegmentCache& cache = *bench.set;
  const std::vector<SegmentMeta>& segments = bench.manifest.segments;
  CHECK(!cache.close_idle());
  const std::weak_ptr<const SegmentFile> idle = cache.open(segments[0]).value().file();
  const std::weak_ptr<const SegmentFile> used = cache.open(segments[1]).value().file();
  std::int64_t now_ms = 1'000'000;
  const auto after = [&](std::int64_t ms) {
    bench.clock->set(now_ms += ms);
    return cache.close_idle().has_value();
  };
  const std::int64_t period = SegmentCache::idle_period.count();
  CHECK(after(0));
  CHECK(after(period - 1));
  CHECK(!idle.expired());
  REQUIRE(cache.open(segments[1]));
  CHECK(after(1));
  CHECK(idle.expired());
  CHECK(!used.expired());
  CHECK(!after(GENERATE_COPY(period, -period)));  // a clock that is set back does not keep it
  CHECK(used.expired());
  CHECK(test::comes_true([&] { return bench.wakes == 1; }));
  REQUIRE(cache.open(segments[0]));
  CHECK(test::comes_true([&] { return bench.wakes == 2; }));
}

TEST_CASE("segment set: without its index a segment finds things all the same", "[segment_set]") {
  auto files = test::make_closed_log({.durable = 700});
  const OpenedSet with(files);
  files.erase(index_name({0}));
  const OpenedSet without(files);
  const SegmentMeta& meta = with.manifest.segments[0];
  const auto indexed = with.set->open(meta);
  const auto rebuilt = without.set->open(meta);
  REQUIRE(indexed);
  REQUIRE(rebuilt);
  REQUIRE(indexed->index().is_mapped());
  REQUIRE(!rebuilt->index().is_mapped());
  CHECK(rebuilt->index().size() == indexed->index().size());
  for (std::uint64_t offset = 0; offset < meta.end_offset; ++offset)
    CHECK(indexed->find(Offset{offset})->position == rebuilt->find(Offset{offset})->position);
}

TEST_CASE("segment set: what is not the segment is refused by name", "[segment_set]") {
  auto files = test::make_closed_log({.durable = 700});
  const auto names = test::segment_names(files);
  SECTION("another one in its place") { std::swap(files[names[0]], files[names[1]]); }
  SECTION("too short") { files[names[0]].resize(8000); }
  SECTION("a damaged header block") { test::flip_bit(files[names[0]], 300); }
  const OpenedSet bench(files);
  const auto open = bench.set->open(bench.manifest.segments[0]);
  REQUIRE(!open);
  CHECK(open.error() == Errc::corrupt);
  CHECK(open.error().context().find(names[0]) != std::string::npos);
}

TEST_CASE("segment set: an I/O error is not taken for damage", "[segment_set]") {
  const OpenedSet bench;
  const auto op = GENERATE(StorageOp::open, StorageOp::map, StorageOp::read);
  bench.storage->inject({.ops = {op}, .name = ".log"});
  const auto open = bench.set->open(bench.manifest.segments[0]);
  REQUIRE(!open);
  CHECK(open.error().code() == std::errc::io_error);
  CHECK(bench.set->open(bench.manifest.segments[0]));  // nothing of it was kept
}

}  // namespace
}  // namespace varve
