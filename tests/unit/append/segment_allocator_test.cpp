#include "varve/detail/append/segment_allocator.hpp"

#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::detail {
namespace {

struct AllocatorBench {
  explicit AllocatorBench(
      std::shared_ptr<FaultyStorage> files = std::make_shared<FaultyStorage>(make_memory_storage()))
      : core(files, {1, 2}, test::small_log()), storage(std::move(files)) {}

  LogCore core;
  std::shared_ptr<FaultyStorage> storage;
  SegmentAllocator allocator{core, 7};
};

TEST_CASE("segment allocator: each spare becomes one segment with its own id and salt",
          "[append]") {
  AllocatorBench bench;
  CHECK_FALSE(bench.allocator.has_spare());
  REQUIRE(bench.allocator.prepare());
  REQUIRE(bench.allocator.prepare());
  CHECK(bench.allocator.has_spare());
  const auto first = bench.allocator.take({0}).value();
  CHECK_FALSE(bench.allocator.has_spare());
  CHECK(first->id() == 7);
  CHECK(bench.storage->stat(segment_name({0})));
  REQUIRE(bench.allocator.prepare());
  const auto second = bench.allocator.take({9}).value();
  CHECK(second->id() == 8);
  CHECK(second->shared_file()->header.salt != first->shared_file()->header.salt);
  REQUIRE(bench.allocator.prepare());
  bench.allocator.discard();
  CHECK_FALSE(bench.storage->stat(spare_name));
}

TEST_CASE("segment allocator: makes room for frames larger than a segment", "[append]") {
  AllocatorBench bench;
  REQUIRE(bench.allocator.prepare());
  REQUIRE(bench.allocator.prepare(50'000));
  const auto segment = bench.allocator.take({0}).value();
  segment->begin({}, {}, sync_lag_unknown);
  CHECK(segment->fits_frame(50'000));
  const auto larger = bench.allocator.enlarge(*segment, 500'000).value();
  CHECK(larger->fits_frame(500'000));
  CHECK(larger->id() == segment->id());
  CHECK(larger->position() == segment->position());
  CHECK(test::fails_with(bench.allocator.prepare(segment_bytes_limit), Errc::batch_too_large));
}

TEST_CASE("segment allocator: only a rename of unknown outcome fails the log", "[append]") {
  AllocatorBench bench;
  REQUIRE(bench.allocator.prepare());
  REQUIRE(bench.storage->open(segment_name({0}), OpenMode::create));
  CHECK(test::fails_with(bench.allocator.take({0}), Errc::corrupt, {"move it"}));
  bench.storage->inject({.ops = {StorageOp::rename}, .error = Errc::no_space});
  CHECK(test::fails_with(bench.allocator.take({1}), Errc::no_space));
  CHECK(bench.allocator.has_spare());
  CHECK_FALSE(bench.core.failure.happened());
  bench.storage->inject({.ops = {StorageOp::rename}});
  CHECK_FALSE(bench.allocator.take({1}));
  CHECK(bench.core.failure.happened());
}

}  // namespace
}  // namespace varve::detail
