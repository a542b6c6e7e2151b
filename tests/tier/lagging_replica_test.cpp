// A tiered replica whose log ends before its leader's begins.
#include "site.hpp"

namespace varve::test {
namespace {

// Stops all nodes, and leaves the archive with only its first two objects.
void lose_later_objects(Site& site) {
  site.stop();
  const Strings objects = site.segments();
  for (std::size_t i = 2; i < objects.size(); ++i) site.store->remove(objects[i], {}).value();
}

// Node 3 is stopped with the first 40 records, and the others have deleted more from their disks.
struct LaggingSite : Site {
  explicit LaggingSite(stream::TopicConfig later = tiered()) : Site(3) {
    create(tiered("-1"));
    write("before", 40);
    REQUIRE(comes_true([&] { return values_of(folder(3)).size() == 40; }));
    await_archived();
    nodes.stop(3);
    write("missed", 60);
    alter(std::move(later));
    await_trimmed();
  }

  // Otherwise node 3 may trim its log before the leader reaches it, and so keep a shorter copy.
  void lift_local_limit(stream::TopicConfig config = tiered()) {
    config.erase("local.retention.bytes");
    alter(std::move(config));
  }

  void await_reset() {
    REQUIRE(comes_true([&] {
      const auto log = Log::open(folder(3), {.access = Access::read_only});
      return log && log->start_offset() > Offset{40};
    }));
  }
};

TEST_CASE("lagging replica: restored records that nobody else has are kept", "[tier]") {
  stream::TopicConfig config = Site::tiered();
  config["retention.bytes"] = "280000";  // more than the topic's objects have
  LaggingSite site(config);
  site.lift_local_limit(config);
  site.back_up("old");
  site.nodes.start({1, 2});
  REQUIRE(site.end() == 100);
  REQUIRE(site.offset(stream::ListOffset::earliest) == 0);
  const std::string first = site.segments().at(0);
  SECTION("they were deleted") { site.delete_records(50); }
  SECTION("later records made them expire") { site.write("undone", 100); }
  SECTION("the topic was deleted") { site.broker().remove_topic("t").value(); }
  SECTION("an object was lost") { site.store->remove(first, {}).value(); }
  REQUIRE(comes_true([&] { return !site.has_all({first}); }));
  site.restore("old");
  site.start();
  site.await_reset();
  CHECK(Site::values_of(site.await_kept_copy(3)) == tagged("before", 40));
  CHECK(site.events("replica_kept") == 1);
}

TEST_CASE("lagging replica: it is kept if the object with its last records is lost", "[tier]") {
  LaggingSite site;
  site.lift_local_limit();
  lose_later_objects(site);
  site.start();
  CHECK(Site::values_of(site.await_kept_copy(3)) == tagged("before", 40));
}

TEST_CASE("lagging replica: without a leader it trims only what the archive still has", "[tier]") {
  Site site(5);
  site.create(Site::tiered("40000"), {4, 5, 3});
  site.write("before", 40);
  // Without a leader, a replica trims only up to its stored commit index. This trim stores it.
  REQUIRE(comes_true([&] { return site.local_start(3) > 0; }));
  REQUIRE(comes_true([&] { return site.released(3) > 25; }));  // beyond two objects
  site.nodes.stop(3);
  const std::int64_t old_start = site.local_start(3);
  site.write("missed", 60);
  site.alter(Site::tiered());
  site.await_trimmed();
  lose_later_objects(site);
  const std::string prefix = tier::find_archives(*site.store).value().at(0);
  const auto archive = tier::Archive::open(site.store, {.prefix = prefix});
  const auto archived = static_cast<int>(archive.value().offsets().end.value);

  site.nodes.start({1, 2, 3});
  REQUIRE(comes_true([&] { return site.local_start(3) > old_start; }));
  site.start();
  const Strings kept = Site::values_of(site.await_kept_copy(3));
  CHECK(tagged("before", archived) + kept == tagged("before", 40));
}

TEST_CASE("lagging replica: one that reopens while it waits to be kept is not deleted", "[tier]") {
  // The event is logged by the job that keeps a copy, so it stands for a slow disk.
  struct SlowKeeping final : Logger {
    void log(const LogEvent& event) override {
      next->log(event);
      if (event.name == "replica_kept") std::this_thread::sleep_for(450ms);
    }
    std::shared_ptr<Logger> next;
  };
  constexpr int count = 12;
  Site site(3);
  site.create();
  Strings topics = tagged("more", count - 1);
  for (const std::string& topic : topics)
    site.broker().create_topic(topic, {.config = Site::tiered()}).value();
  topics.emplace_back("t");
  site.nodes.settle();
  const auto write_all = [&](int records) {
    stream::Producer producer = site.broker().producer().value();
    const std::string value(5000, 'x');
    for (int i = 0; i < records; ++i)
      for (const std::string& topic : topics)
        producer.append(topic, {.value = bytes(value)}).value();
  };
  write_all(2);
  site.nodes.settle();
  site.nodes.stop(3);
  write_all(10);
  REQUIRE(comes_true([&] { return site.local_start(1) > 5 && site.local_start(2) > 5; }));
  site.stop();
  for (const std::string& key : site.segments()) site.store->remove(key, {}).value();
  const auto slow = std::make_shared<SlowKeeping>();
  slow->next = site.nodes.node(3).events;
  site.nodes.node(3).broker_options.logger = slow;
  site.nodes.node(3).broker_options.tier.interval = 900ms;  // how long it stays open
  site.start();
  REQUIRE(comes_true([&] { return site.events("replica_discarded") > 0; }));
  site.nodes.settle();
  CHECK(
      comes_true([&] { return site.events("replica_kept") == site.events("replica_discarded"); }));
}

TEST_CASE("lagging replica: expired records are not kept", "[tier]") {
  using Limit = std::pair<const char*, const char*>;
  const auto [name, value] = GENERATE(Limit{"retention.bytes", "30000"},
                                      Limit{"retention.bytes", "100"}, Limit{"retention.ms", "1"});
  CAPTURE(name, value);
  stream::TopicConfig config = Site::tiered();
  config[name] = value;
  LaggingSite site(config);
  REQUIRE(comes_true([&] { return site.offset(stream::ListOffset::earliest) > 40; }));
  site.stop();  // so that no leader has the missed records in memory
  site.start();
  site.await_reset();
  CHECK(site.events("replica_kept") + site.events("tier_records_kept") == 0);
}

TEST_CASE("lagging replica: in an outage it waits only while it has undeleted records", "[tier]") {
  LaggingSite site;
  site.stop();
  site.store->go_down();
  site.start();
  site.write("during", 20);
  std::this_thread::sleep_for(1s);  // time for a wrong reset
  CHECK(Site::values_of(site.folder(3)) == tagged("before", 40));
  SECTION("the store returns") { site.store->before({}); }
  SECTION("the records are deleted") { site.delete_records(40); }
  site.await_reset();
  site.move_to({3, 1, 2});
  CHECK(site.read(100) == tagged("during", 20));
  CHECK(site.events("replica_kept") == 0);
}

}  // namespace
}  // namespace varve::test
