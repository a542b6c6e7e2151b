// Folders that were deleted behind the broker's back.
#include "stream/rig.hpp"
#include "support/temp_dir.hpp"
#include "varve/stream/backup.hpp"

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

TEST_CASE("missing folders: the lag in an offline partition is an error, not zero") {
  Rig rig;
  rig.create();
  REQUIRE(rig.produce(batch_of({"x"})).status.ok());
  REQUIRE(rig.commit({"g"}, 0) == Errc::none);
  CHECK(rig.broker->groups().value().at(0).positions.at(0).lag == 1);
  const std::string folder = "t-0." + to_text(rig.service().catalog().topic("t")->id);
  rig.broker.reset();
  rig.volume->remove(folder).value();
  rig.restart();
  const auto groups = rig.broker->groups();
  REQUIRE_FALSE(groups);
  CHECK(groups.error() == Errc::storage_error);
  CHECK_THAT(groups.error().message(), Catch::Contains("partition 0 of 't' is offline"));
}

// On real files, whose deletion an open log notices.
struct RunningBroker {
  RunningBroker() {
    broker->create_topic("t", {.partitions = 2}).value();
    REQUIRE(produce(0).base_offset == 0);
  }
  ProduceResult produce(std::int32_t partition) {
    return wait_for<ProduceResult>([&](auto done) {
      broker->service()->produce(make_produce_request({"t", partition}, batch_of({"x"}), Ack::disk),
                                 std::move(done));
    });
  }
  // Deletes the folders that begin with `prefix`, or only their files.
  void wipe(std::string_view prefix, bool keeps_folders) const {
    for (const auto& entry : std::filesystem::directory_iterator(directory.path())) {
      if (!entry.path().filename().string().starts_with(prefix)) continue;
      std::filesystem::remove_all(entry.path());
      if (keeps_folders) std::filesystem::create_directory(entry.path());
    }
  }
  // Appends until the log has failed and was reopened, which ends in an error with `reason`.
  void require_refusal(const std::string& reason) {
    REQUIRE(comes_true([&] {
      const ProduceResult result = produce(0);
      CHECK_FALSE((result.status.ok() && result.base_offset == 0));
      return result.status.message.find(reason) != std::string::npos;
    }));
  }

  test::TempDir directory;
  std::optional<Broker> broker = Broker::open(directory.path()).value();
};

TEST_CASE("missing folders: a running partition never issues an offset again") {
  RunningBroker rig;
  const bool keeps_folders = GENERATE(true, false);
  rig.wipe("_producers", keeps_folders);
  rig.wipe("t-0.", keeps_folders);
  rig.require_refusal(keeps_folders ? "were durable" : "is missing");
  CHECK(rig.produce(1).status.ok());
}

TEST_CASE("missing folders: an emptied broker stops writing, and does not start as a new one") {
  RunningBroker rig;
  rig.wipe("", GENERATE(true, false));
  rig.require_refusal("were deleted while the broker ran");
  CHECK_FALSE(rig.produce(1).status.ok());
  const auto found = wait_for<Findings>(
      [&](const auto& done) { rig.broker->service()->direct().probe_disk(done); });
  CHECK(found.at(0).check == "disk-failed");
  rig.broker.reset();
  CHECK(Broker::open(rig.directory.path()).error() == varve::Errc::corrupt);
  rig.wipe("", false);
  CHECK(Broker::open(rig.directory.path()));
}

TEST_CASE("missing folders: a stopped broker that lost its metadata needs a salvage") {
  RunningBroker rig;
  rig.broker.reset();
  const std::filesystem::path directory = rig.directory.path();
  const auto [prefix, keeps_folders] =
      GENERATE(std::pair("", true), std::pair("_metadata", true), std::pair("_metadata", false));
  rig.wipe(prefix, keeps_folders);
  for (int start = 0; start < 2; ++start) {
    const auto refused = Broker::open(directory);
    REQUIRE_FALSE(refused);
    CHECK(refused.error() == varve::Errc::corrupt);
    CHECK_THAT(refused.error().message(),
               Catch::Contains("_metadata is missing") && Catch::Contains("varve salvage"));
  }
  CHECK(std::ranges::any_of(verify_broker(directory).value(), [](const VerifiedFolder& one) {
    return one.folder == "_metadata" && !one.report.intact();
  }));
  CHECK(!restore_broker(directory, test::TempDir().path() / "copy"));
  CHECK(salvage_broker(directory).value().at(0).folder == "_metadata");
  rig.broker = Broker::open(directory).value();
  rig.broker->create_topic("t").value();
  CHECK(rig.produce(0).base_offset == 0);
}

TEST_CASE("missing folders: a broker does not start without a table that it had") {
  const std::string folder = GENERATE("_groups", "_transactions");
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
