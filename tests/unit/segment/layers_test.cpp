// Store, Index and Segment as examples/layers.cpp uses them.
#include "support/log_tools.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/store/store.hpp"

namespace varve::detail {
namespace {

TEST_CASE("layers: a store reads back its sealed and open frames", "[layers]") {
  std::vector<std::byte> memory(4096);
  Store store(memory.data(), 3, {0});
  store.write({}, bytes("body"), 1, sync_lag_unknown);
  CHECK(text(store.frames().read({0}).value().body) == "body");
  CHECK(store.frames().read(store.position()).value().state == FrameState::blank);
  CHECK(store.frames().read({8192}).value().state == FrameState::blank);
  const Record record{.value = bytes("value")};
  store.open({}, sync_lag_unknown);
  store.reserve(1);
  store.add(encode_record(store.tail(), record, measure(record), 0, 0), true);
  store.publish();
  const Frame open = store.frames().read(store.position()).value();
  CHECK(open.state == FrameState::open);
  CHECK(open.count == 1);
}

TEST_CASE("layers: an index sees entries that are added later", "[layers]") {
  CHECK_FALSE(Index().find(Offset{5}));
  const auto entries = std::make_shared<GrowingIndex>(1024);
  const Index index(entries);
  entries->add({10, 4096, no_time});
  entries->add({20, 8192, 500});
  CHECK(index.size() == 2);
  CHECK_FALSE(index.find(Offset{9}));
  CHECK(index.find(Offset{19}).value().position == 4096);
  CHECK(index.find(Timestamp(std::chrono::milliseconds(501))).value().offset == 20);
}

TEST_CASE("layers: a segment of a log opens alone, and outlives its file", "[layers]") {
  const auto storage = make_memory_storage();
  Log log = test::open_log(storage);
  test::fill_segments(log, 3);
  REQUIRE(log.close());
  const Manifest manifest = load_manifest(*storage).value().value();
  const SegmentMeta& meta = manifest.segments[1];
  CHECK(test::fails_with(Segment::open(*storage, meta, {}, 4096), Errc::corrupt));
  const Segment segment = Segment::open(*storage, meta, manifest.log, 4096).value();
  CHECK(segment.index().is_mapped());
  REQUIRE(storage->remove(meta.name()));

  const SegmentFrames frames = segment.frames();
  const IndexEntry last = segment.find(Offset{meta.end_offset - 1}).value();
  CHECK(frames.read({last.position}).value().header.base_offset == last.offset);
  SegmentWalk walk = frames.walk();
  while (!walk.ended()) {
    const Frame frame = walk.read().value();
    REQUIRE(frame.good());
    walk.accept(frame);
  }
  CHECK(walk.state().next_offset == meta.end_offset);
}

}  // namespace
}  // namespace varve::detail
