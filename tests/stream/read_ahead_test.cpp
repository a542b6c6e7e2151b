// What was read ahead is served only while a fetch would have found the same.
#include "stream/partition/read_ahead.hpp"

#include <filesystem>
#include <fstream>
#include <string>

#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

// Its executor is not started, so ReadAhead::start() reads at once.
struct AheadRig {
  static constexpr std::int64_t records = 12;
  static constexpr std::size_t limit = 350'000;

  explicit AheadRig(stream::Millis lifetime = std::chrono::hours(1))
      : ahead(std::make_shared<stream::ReadAhead>(context, lifetime)) {
    const std::string value(100'000, 'v');
    for (std::int64_t i = 0; i < records; ++i) log->append({.value = bytes(value)}).value();
    view.log = std::make_shared<stream::PartitionLog>(log);
    view.stable = view.high_watermark = view.end = records;
  }
  AheadRig(const AheadRig&) = delete;
  AheadRig& operator=(const AheadRig&) = delete;
  ~AheadRig() { context.executor.stop(); }

  // Afterwards only a part that was read before has that record.
  void damage(std::int64_t record) const {
    std::fstream(directory.path() / log->segments().front().file)
        .seekp(record * 100'000 + 50'000)
        .put('!');
  }

  // Returns the offset after what it got.
  std::int64_t read(std::int64_t offset) {
    stream::FetchedPartition out;
    (void)ahead->read(view, offset, limits, out);
    CHECK(out.size_bytes() <= limits.bytes_max);
    return offset;
  }

  TempDir directory;
  stream::Context context{};
  std::shared_ptr<Log> log = std::make_shared<Log>(Log::open(directory.path()).value());
  stream::PartitionView view;
  stream::ReadLimits limits{.end = records,
                            .bytes_max = limit,
                            .lender = std::make_shared<stream::BatchLender>(context.executor)};
  std::shared_ptr<stream::ReadAhead> ahead;
};

}  // namespace

TEST_CASE("read ahead: a part is served once, as it was verified") {
  AheadRig rig;
  rig.ahead->start(rig.view, 2, AheadRig::records, AheadRig::limit);
  rig.damage(2);
  SECTION("with the same limit") { CHECK(rig.read(2) == 5); }
  SECTION("a larger fetch goes on after it") {
    rig.limits.bytes_max = 2 * AheadRig::limit - 50'000;
    CHECK(rig.read(2) == 8);
  }
  CHECK(rig.read(2) == 2);
}

TEST_CASE("read ahead: a part is dropped if the fetch may not see all of it") {
  AheadRig rig;
  rig.ahead->start(rig.view, 2, AheadRig::records, AheadRig::limit);
  rig.damage(2);
  SECTION("its end is lower") { rig.limits.end = 4; }
  SECTION("its limit is lower") { rig.limits.bytes_max = 250'000; }
  SECTION("the records are deleted") { rig.view.start = 3; }
  SECTION("there is a new leader") { ++rig.view.leader_epoch; }
  SECTION("aborted transactions have left the list") { ++rig.view.aborted_revision; }
  SECTION("it cannot borrow") { rig.limits.lender = nullptr; }
  CHECK(rig.read(2) == 2);
}

TEST_CASE("read ahead: it stops before damage") {
  AheadRig rig;
  rig.damage(3);
  rig.ahead->start(rig.view, 2, AheadRig::records, AheadRig::limit);
  rig.ahead->start(rig.view, 3, AheadRig::records, AheadRig::limit);
  CHECK(rig.read(2) == 3);
  CHECK(rig.read(3) == 3);
}

TEST_CASE("read ahead: it holds no more than one fetch") {
  AheadRig rig;
  rig.context.options.fetch_bytes_max = AheadRig::limit;
  rig.ahead->start(rig.view, 0, AheadRig::records, AheadRig::limit);
  rig.ahead->start(rig.view, 4, AheadRig::records, AheadRig::limit);
  CHECK(rig.read(0) == 3);
  rig.ahead->start(rig.view, 8, AheadRig::records, AheadRig::limit);
  rig.damage(4);
  rig.damage(8);
  CHECK(rig.read(4) == 4);
  CHECK(rig.read(8) == 11);
}

TEST_CASE("read ahead: a part that no fetch takes releases its log") {
  AheadRig rig(stream::Millis(1));
  rig.ahead->start(rig.view, 0, AheadRig::records, AheadRig::limit);
  CHECK(rig.view.log.use_count() == 2);
  rig.context.executor.start(3).value();
  CHECK(comes_true([&] { return rig.view.log.use_count() == 1; }));
}

}  // namespace varve::test
