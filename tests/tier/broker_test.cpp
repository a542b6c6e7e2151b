// Tiered topics of a broker.
#include "varve/stream/broker.hpp"

#include <future>

#include "archive_rig.hpp"
#include "stream/api/service.hpp"
#include "support/comes_true.hpp"
#include "support/temp_dir.hpp"
#include "varve/tier/stores.hpp"

namespace varve::test {
namespace {

using stream::Isolation;
using Numbers = std::vector<std::int64_t>;

Numbers numbers(std::int64_t begin, std::int64_t end) {
  Numbers all;
  for (; begin < end; ++begin) all.push_back(begin);
  return all;
}

class ShiftedClock final : public Environment {
 public:
  Timestamp now() noexcept override {
    return std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now()) +
           std::chrono::hours(hours_ahead);
  }
  std::uint64_t random() noexcept override {
    return std::uint64_t{std::random_device()()} << 32 | std::random_device()();
  }
  std::atomic<int> hours_ahead{0};
};

// One partition of the topic "t". A record's timestamp and value follow from its number.
struct TieredBroker {
  std::shared_ptr<HookedStore> store = std::make_shared<HookedStore>();
  std::shared_ptr<stream::Volume> volume = stream::make_memory_volume();
  std::shared_ptr<ShiftedClock> clock = std::make_shared<ShiftedClock>();
  stream::TopicConfig defaults{};
  std::optional<stream::Broker> broker{};

  static stream::TopicConfig tiered() {
    return {{"remote.storage.enable", "true"},
            {"local.retention.bytes", "1"},
            {"segment.bytes", "16384"}};
  }

  Result<void> open(bool restore = false) {
    broker.reset();
    stream::BrokerOptions options;
    options.environment = clock;
    options.topic_defaults = defaults;
    options.expiration_interval = std::chrono::milliseconds(20);
    options.tier = {.store = store,
                    .restore = restore,
                    .interval = std::chrono::milliseconds(10),
                    .force_restore = restore,  // so that no attempt has to watch the store
                    .deletion_delay = {}};
    return stream::Broker::open(volume, options).and_then([&](stream::Broker opened) {
      broker.emplace(std::move(opened));
      return Result<void>();
    });
  }
  void create(stream::TopicConfig config = tiered()) {
    open().value();
    broker->create_topic("t", {.config = std::move(config)}).value();
  }

  static void write(stream::Producer& producer, std::int64_t begin, std::int64_t end) {
    for (auto number = static_cast<std::uint64_t>(begin); begin < end; ++begin, ++number) {
      const std::string value = archived_value(number);
      Record record;
      record.value = bytes(value);
      record.timestamp = archived_time(number);
      producer.append("t", record).value();
    }
  }
  void write(std::int64_t begin, std::int64_t end) {
    auto producer = broker->producer().value();
    write(producer, begin, end);
  }

  // The numbers of the next `count` records.
  Numbers read(std::int64_t from, std::size_t count,
               Isolation isolation = Isolation::read_committed) {
    auto consumer = broker->consumer({"t"}, {.isolation = isolation}).value();
    consumer.seek({"t", 0, {static_cast<std::uint64_t>(from)}}).value();
    Numbers found;
    while (found.size() < count) {
      const auto message = consumer.next(std::chrono::seconds(60)).value();
      REQUIRE(message);
      found.push_back((message->record.timestamp - archived_time(0)).count() / 10);
      REQUIRE((text(*message->record.value) ==
               archived_value(static_cast<std::uint64_t>(found.back()))));
    }
    return found;
  }

  stream::OffsetResult look_up(std::int64_t timestamp) const {
    return broker->service()->ask(stream::ListOffset{{"t", 0}, timestamp});
  }
  std::int64_t start() const { return look_up(stream::ListOffset::earliest).offset; }
  std::int64_t local_start() const { return look_up(stream::ListOffset::earliest_local).offset; }
  void await_local_start(std::int64_t offset) const {
    REQUIRE(comes_true([&] { return local_start() >= offset; }));
  }

  stream::FetchResult fetch(const std::vector<std::int64_t>& offsets) const {
    stream::FetchRequest request{.wait = std::chrono::seconds(60)};
    for (const std::int64_t offset : offsets) request.partitions.push_back({{"t", 0}, offset});
    return stream::wait_for<stream::FetchResult>(
        [&](const auto& done) { broker->service()->fetch(request, done); });
  }
  std::vector<tier::ObjectInfo> objects() const { return store->list("partitions/", {}).value(); }
};

TEST_CASE("tiered topic: the last tiered offset is listed until record time expires it", "[tier]") {
  TieredBroker rig;
  stream::TopicConfig config = TieredBroker::tiered();
  config["retention.ms"] = "3600000";
  rig.create(config);
  const auto latest = [&] { return rig.look_up(stream::ListOffset::latest_tiered).offset; };
  CHECK(latest() == -1);
  rig.write(0, 200);
  rig.await_local_start(100);
  CHECK(comes_true([&] { return latest() == rig.local_start() - 1; }));
  CHECK(rig.start() == 0);
  rig.broker->alter_topic("t", {.retention = {.by_timestamp = true}, .config = config}).value();
  CHECK(comes_true([&] { return rig.start() >= 100 && latest() == -1; }));
}

TEST_CASE("tiered topic: consumers cross the boundary by offset and time, also after a restart",
          "[tier]") {
  TieredBroker rig;
  rig.create();
  rig.write(0, 120);
  rig.await_local_start(100);
  CHECK(rig.broker->tier_metrics().uploads >= 8);
  for (int run = 0; run < 2; ++run) {
    CHECK(rig.start() == 0);
    CHECK(rig.read(0, 120) == numbers(0, 120));
    CHECK(rig.read(37, 83) == numbers(37, 120));
    for (const std::int64_t number : {0, 41, 119})
      CHECK(rig.look_up(1000 + 10 * number - 5).offset == number);
    CHECK(rig.look_up(stream::ListOffset::max_timestamp).offset == 119);
    rig.open().value();
  }
}

TEST_CASE("tiered topic: read-committed consumers skip archived aborted records", "[tier]") {
  TieredBroker rig;
  rig.create();
  Numbers committed;
  {
    auto producer = rig.broker->producer({.transactional_id = "x"}).value();
    std::int64_t next = 0;
    bool commit = false;
    for (const std::int64_t size : {2, 2, 30, 3, 1, 1, 2, 25, 4, 30}) {
      auto transaction = producer.begin().value();
      TieredBroker::write(producer, next, next + size);
      if (size == 30 && !commit) {  // nothing of an open transaction is uploaded
        REQUIRE(comes_true([&] { return rig.broker->tier_metrics().pending_bytes > 20'000; }));
        CHECK(rig.local_start() == 0);
      }
      (commit ? transaction.commit() : transaction.abort()).value();
      for (std::int64_t i = 0; i < size; ++i, ++next)
        if (commit) committed.push_back(next);
      commit = !commit;
    }
  }
  rig.await_local_start(90);
  rig.open().value();
  CHECK(rig.read(0, committed.size()) == committed);
  CHECK(rig.read(0, 100, Isolation::read_uncommitted) == numbers(0, 100));
  // This starts after an abort marker of the same producer in the same object.
  CHECK(rig.read(3, committed.size()) == committed);

  rig.volume = stream::make_memory_volume();
  rig.open(true).value();
  CHECK(rig.read(0, 35) == Numbers(committed.begin(), committed.begin() + 35));
  const auto id = rig.broker->service()->ask(stream::InitProducer{});
  CHECK(id.producer.id >= std::int64_t{1} << 40);
}

TEST_CASE("tiered topic: an outage keeps the records on disk and shows in the metrics", "[tier]") {
  TieredBroker rig;
  rig.create();
  rig.write(0, 40);
  rig.await_local_start(25);
  rig.store->go_down();
  rig.open().value();
  rig.write(40, 100);
  REQUIRE(comes_true([&] { return rig.broker->tier_metrics().failing > 0; }));
  CHECK(rig.broker->tier_metrics().pending_bytes > 50'000);
  CHECK(prometheus_text(rig.broker->tier_metrics()).find("\nvarve_tier_failing 1\n") !=
        std::string::npos);
  CHECK(rig.start() == 0);
  CHECK(rig.read(40, 60) == numbers(40, 100));
  CHECK(rig.fetch({0})[0].status.code == stream::Errc::storage_error);

  rig.store->before({});
  rig.await_local_start(85);
  CHECK(comes_true([&] { return rig.broker->tier_metrics().failing == 0; }));
  CHECK(rig.read(0, 100) == numbers(0, 100));
}

TEST_CASE("tiered topic: a stalled download holds up neither appends nor tail reads", "[tier]") {
  TieredBroker rig;
  rig.create();
  rig.write(0, 120);
  rig.await_local_start(100);
  std::promise<void> release;
  rig.store->before(
      [released = release.get_future().share()](std::string_view operation, std::string_view key) {
        if (operation == "get" && key.ends_with(".segment")) released.wait();
        return Result<void>();
      });
  // More cold fetches than the broker has threads.
  std::vector<std::future<stream::FetchResult>> cold(9);
  for (std::size_t i = 0; i < cold.size(); ++i) {
    cold[i] = std::async(std::launch::async,
                         [&rig, i] { return rig.fetch({static_cast<std::int64_t>(i) * 10}); });
  }
  CHECK(
      comes_true([&] { return rig.broker->service()->counters().fetches_waiting == cold.size(); }));
  rig.write(120, 121);
  const stream::FetchResult mixed = rig.fetch({0, 120});
  release.set_value();
  CHECK((mixed[0].status.ok() && mixed[0].batches.empty() && !mixed[1].batches.empty()));
  for (auto& fetch : cold) CHECK_FALSE(fetch.get()[0].batches.empty());
}

TEST_CASE("tiered topic: a lost object is an error, never a jump", "[tier]") {
  TieredBroker rig;
  rig.create();
  rig.write(0, 60);
  rig.await_local_start(45);
  const auto lost = GENERATE(std::size_t{1}, std::size_t{1000});
  rig.broker.reset();
  const auto objects = rig.objects();
  for (std::size_t i = 0; i < std::min(lost, objects.size()); ++i)
    rig.store->remove(objects[i].key, {}).value();
  rig.open().value();
  rig.write(60, 100);
  rig.await_local_start(85);
  CHECK(rig.start() == 0);
  const stream::Status status = rig.fetch({0})[0].status;
  CHECK(status.code == stream::Errc::storage_error);
  CHECK(status.message.find("missing") != std::string::npos);
  CHECK(rig.read(60, 40) == numbers(60, 100));
}

TEST_CASE("tiered topic: retention, DeleteRecords and deletion remove objects", "[tier]") {
  TieredBroker rig;
  stream::TopicConfig config = TieredBroker::tiered();
  config["retention.ms"] = "3600000";
  rig.create(config);
  rig.write(0, 120);
  rig.await_local_start(100);
  const std::size_t all = rig.objects().size();
  const auto deleted = rig.broker->service()->ask(stream::DeleteRecords{{"t", 0}, 50});
  CHECK(deleted.offset == 50);
  CHECK(rig.fetch({49})[0].status.code == stream::Errc::offset_out_of_range);
  CHECK(rig.look_up(0).offset == 50);
  CHECK(comes_true([&] { return rig.objects().size() <= all - 3; }));

  config["retention.bytes"] = "60000";
  rig.broker->alter_topic("t", {.config = config}).value();
  REQUIRE(comes_true([&] { return rig.start() > 70; }));
  rig.open().value();
  CHECK(rig.start() > 70);
  CHECK(rig.read(100, 20) == numbers(100, 120));
  rig.clock->hours_ahead = 2;
  CHECK(comes_true([&] { return rig.start() >= 100; }));

  rig.write(120, 150);
  rig.store->go_down();
  rig.broker->remove_topic("t").value();
  rig.open().value();
  rig.store->before({});
  CHECK(comes_true([&] { return rig.store->list("", {}).value().size() == 2; }));
}

TEST_CASE("tiered topic: history expires while the store is too full for uploads", "[tier]") {
  TieredBroker rig;
  stream::TopicConfig config = TieredBroker::tiered();
  config["retention.ms"] = "7200000";
  rig.create(config);
  rig.write(0, 60);
  rig.await_local_start(45);
  rig.store->before([](std::string_view operation, std::string_view key) -> Result<void> {
    if (operation == "put" && key.ends_with(".segment")) return Errc::no_space;
    return {};
  });
  rig.clock->hours_ahead = 1;
  rig.write(60, 100);
  REQUIRE(comes_true([&] { return rig.broker->tier_metrics().failing > 0; }));
  rig.clock->hours_ahead = 2;
  CHECK(comes_true([&] { return rig.broker->tier_metrics().archived_bytes == 0; }));
  CHECK(rig.start() >= 45);
  CHECK(rig.read(60, 40) == numbers(60, 100));
  rig.clock->hours_ahead = 3;  // now those that were never uploaded expire too
  CHECK(comes_true([&] { return rig.start() >= 85; }));
}

TEST_CASE("tiered topic: a broker moves to an empty store only if nothing is tiered", "[tier]") {
  const TempDir dir;
  const auto volume = stream::make_memory_volume();
  const auto open = [&](const char* name) {
    stream::BrokerOptions options;
    options.tier.store = tier::open_store((dir.path() / name).string()).value();
    return stream::Broker::open(volume, options);
  };
  open("trial").value().create_topic("plain").value();
  open("real").value().create_topic("t", {.config = TieredBroker::tiered()}).value();
  CHECK(error_of(open("typo")) == Errc::invalid_argument);
}

TEST_CASE("tiered topic: a broker is rebuilt from the store, which has one owner", "[tier]") {
  TieredBroker rig;
  CHECK(error_of(rig.open(true)) == Errc::invalid_argument);
  rig.create();
  rig.broker->create_topic("empty", {.partitions = 3, .config = TieredBroker::tiered()}).value();
  rig.broker->create_topic("plain").value();
  rig.write(0, 60);
  rig.await_local_start(45);
  rig.broker.reset();
  const auto old_volume = std::exchange(rig.volume, stream::make_memory_volume());
  CHECK(error_of(rig.open()).context().find("--tier-restore") != std::string::npos);
  // Each attempt gets one request further.
  for (int allowed = 0; !rig.broker; ++allowed) {
    rig.store->before([left = std::make_shared<std::atomic<int>>(allowed)](auto, auto) {
      return --*left >= 0 ? Result<void>() : Errc::timed_out;
    });
    (void)rig.open(true);
    REQUIRE(allowed < 100);
  }
  rig.store->before({});
  rig.open(true).value();
  const auto topics = rig.broker->topics().value();
  REQUIRE(topics.size() == 2);
  CHECK(topics[0].partitions.size() == 3);
  CHECK(topics[1].config == TieredBroker::tiered());
  const std::int64_t end = rig.local_start();
  CHECK(end >= 45);
  rig.write(end, 120);
  rig.await_local_start(100);
  CHECK(rig.read(0, 120) == numbers(0, 120));

  rig.volume = old_volume;
  CHECK(error_of(rig.open(true)).context().find("owns it now") != std::string::npos);
  rig.store = std::make_shared<HookedStore>();
  CHECK(error_of(rig.open()) == Errc::invalid_argument);
}

TEST_CASE("tiered topic: settings that would lose history are refused", "[tier]") {
  TieredBroker rig;
  rig.create({{"segment.bytes", "16384"}});
  rig.write(0, 60);
  const auto alter = [&](stream::TopicConfig changes) {
    changes.merge(TieredBroker::tiered());
    return rig.broker->alter_topic("t", {.config = changes});
  };
  alter({}).value();
  rig.await_local_start(45);
  CHECK(rig.read(0, 60) == numbers(0, 60));
  for (const stream::TopicConfig& bad : std::vector<stream::TopicConfig>{
           {{"remote.storage.enable", "false"}},
           {{"cleanup.policy", "compact,delete"}},
           {{"retention.bytes", "10"}, {"local.retention.bytes", "11"}},
           {{"retention.ms", "10"}, {"local.retention.ms", "-1"}}})
    CHECK(error_of(alter(bad)) == stream::Errc::invalid_config);

  // A default sticks to the topics that it applied to, and spares compacted ones.
  rig.broker->create_topic("earlier").value();
  rig.defaults = {{"remote.storage.enable", "true"}};
  rig.open().value();
  rig.broker->create_topic("later").value();
  rig.broker->create_topic("compacted", {.compaction = Compaction()}).value();
  rig.defaults = {};
  rig.open().value();
  const auto topics = rig.broker->topics().value();
  for (const stream::TopicInfo& topic : topics)
    CHECK(topic.config.contains("remote.storage.enable") == (topic.name != "compacted"));

  rig.store = nullptr;
  CHECK(error_of(rig.open()).context().find("--tier") != std::string::npos);
}

}  // namespace
}  // namespace varve::test
