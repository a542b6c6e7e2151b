// Folders that were deleted behind the broker's back.
#include "stream/rig.hpp"

namespace varve::stream {
namespace {

TEST_CASE("missing folders: a partition stays offline until its folder is back") {
  const bool clean_stop = GENERATE(true, false);
  const auto events = std::make_shared<EventNames>();
  Rig rig([&](BrokerOptions& options) { options.logger = events; });
  rig.create("t", 2);
  rig.produce(batch_of({"lost"}));
  const std::string folder = "t-0." + to_text(rig.service().catalog().topic("t")->id);
  if (!clean_stop) rig.volume->lose_power();
  rig.broker.reset();
  rig.volume->restore_power({0, 0.0});
  rig.volume->remove(folder).value();

  for (int start = 0; start < 2; ++start) {
    rig.restart();
    const Status status = rig.produce(batch_of({"x"})).status;
    CHECK(status.code == Errc::storage_error);
    CHECK_THAT(status.message, Catch::Contains(folder + " is missing"));
    CHECK(rig.fetch(0).status.code == Errc::storage_error);
    CHECK(rig.service().counters().partitions_offline == 1);
    CHECK(rig.fetch(0, Isolation::read_committed, {"t", 1}).status.ok());  // it never had a folder
  }

  rig.volume->open(folder, true).value();
  rig.restart();
  CHECK(rig.produce(batch_of({"new"})).base_offset == 0);
  CHECK(events->count("partition_truncated") == (clean_stop ? 1 : 0));
}

TEST_CASE("missing folders: a broker does not start without a table that it had") {
  const std::string folder = GENERATE("_metadata", "_groups", "_transactions");
  Rig rig;
  rig.create();
  rig.init("id");
  REQUIRE(rig.commit({"g"}, 1) == Errc::none);
  rig.cut_power();
  rig.broker.reset();
  rig.volume->remove(folder).value();

  for (int start = 0; start < 2; ++start) {
    const auto broker = Broker::open(rig.volume, rig.options);
    REQUIRE_FALSE(broker);
    CHECK(broker.error() == varve::Errc::corrupt);
    CHECK_THAT(broker.error().message(), Catch::Contains(folder + " is missing"));
  }
  rig.volume->open(folder, true).value();
  CHECK(Broker::open(rig.volume, rig.options));
}

}  // namespace
}  // namespace varve::stream
