#include "stream/health/diagnosis.hpp"
#include "stream/rig.hpp"

namespace varve::stream {
namespace {

// Enough for partition 0 of "t" to take a lease.
Strings produce_until_journaled(Rig& rig) {
  rig.create("t", 2);
  Strings values{"a", "b", "c", "d", "e"};
  for (const std::string& value : values) REQUIRE(rig.produce(batch_of({value})).status.ok());
  return values;
}

TEST_CASE("journal: a partition is durable without a sync of its own, unless it is turned off") {
  const bool enabled = GENERATE(true, false);
  Rig rig([&](BrokerOptions& options) { options.journal_bytes = enabled ? 1u << 20 : 0; });
  Strings values = produce_until_journaled(rig);
  const std::uint64_t syncs = rig.volume->folder("t-0")->calls(StorageOp::sync);
  REQUIRE(rig.produce(batch_of({values.emplace_back("f")})).status.ok());
  CHECK(rig.volume->folder("t-0")->calls(StorageOp::sync) == syncs + (enabled ? 0 : 1));
  CHECK((rig.volume->folder("_journal") != nullptr) == enabled);
  rig.cut_power();
  CHECK(rig.read() == values);
}

TEST_CASE("journal: a broker can turn direct I/O off, and reports it") {
  struct Report final : Logger {
    LogLevel level() const noexcept override { return LogLevel::info; }
    void log(const LogEvent& event) override {
      if (event.name == "journal_direct_io")
        is_off = std::get<std::string_view>(event.fields[1].value) == "off";
    }
    std::atomic<bool> is_off{false};
  };
  const auto report = std::make_shared<Report>();
  const bool direct_io = GENERATE(true, false);
  Rig rig([&](BrokerOptions& options) {
    options.journal_direct_io = direct_io;
    options.logger = report;
  });
  produce_until_journaled(rig);
  CHECK(report->is_off == !direct_io);
}

TEST_CASE("journal: a volume that is not a directory has none") {
  const auto volume = make_memory_volume();
  Broker broker = Broker::open(volume).value();
  REQUIRE(broker.producer().value().append("t", {.value = bytes("v")}));
  CHECK_FALSE(volume->open("_journal", false).has_value());
}

TEST_CASE("journal: a broker continues after its sync has failed") {
  Rig rig;
  Strings values = produce_until_journaled(rig);
  rig.volume->folder("_journal")->inject({.ops = {StorageOp::sync}});
  for (const char* value : {"f", "g"})
    REQUIRE(rig.produce(batch_of({values.emplace_back(value)})).status.ok());
  CHECK(known_findings(rig.service()).at(0).check == "journal-damaged");
  rig.cut_power();
  CHECK(rig.read() == values);
}

TEST_CASE("journal: damage takes only the partitions offline that need it") {
  const auto events = std::make_shared<EventNames>();
  Rig rig([&](BrokerOptions& options) { options.logger = events; });
  produce_until_journaled(rig);
  rig.volume->lose_power();
  rig.broker.reset();
  rig.volume->restore_power({0, 0.0});
  const bool deleted = GENERATE(true, false);
  REQUIRE((deleted ? rig.volume->remove("_journal")
                   : rig.volume->folder("_journal")->flip_bit("MANIFEST", 300)));
  rig.restart();
  CHECK(rig.produce(batch_of({"refused"})).status.message.find("journal") != std::string::npos);
  CHECK(rig.produce(batch_of({"other"}), {"t", 1}).status.ok());
  CHECK(events->count("partition_offline") == 1);
  CHECK(events->count("journal_damaged") == (deleted ? 0 : 1));
  CHECK(std::ranges::count(known_findings(rig.service()), "journal-damaged", &Finding::check) ==
        (deleted ? 0 : 1));
}

}  // namespace
}  // namespace varve::stream
