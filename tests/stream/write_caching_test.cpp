#include <fstream>

#include "stream/partition/partition.hpp"
#include "stream/partition/side_files.hpp"
#include "stream/partition/write_cache.hpp"
#include "stream/rig.hpp"
#include "stream/topic/topic_rules.hpp"
#include "stream/topic/topic_settings.hpp"
#include "support/child.hpp"
#include "support/mounts.hpp"
#include "support/paths.hpp"
#include "support/temp_dir.hpp"

namespace varve::stream {
namespace {

// The topic "t" has the synced record "a", and "b" in the page cache.
struct CachedTopic {
  explicit CachedTopic(TopicConfig config = {}) {
    config.insert({{"write.caching", "true"}, {"flush.ms", "86400000"}});
    rig.create("t", 1, config);
    wake("a");
    REQUIRE(rig.read() == Strings{"a"});
    syncs_before = syncs();
    REQUIRE(rig.produce(batch_of({"b"})).status.ok());
  }
  // An idle partition syncs this record, and then stores its mark.
  void wake(const std::string& value) {
    REQUIRE(rig.produce(batch_of({value})).status.ok());
    REQUIRE(comes_true([&] { return is_marked(); }));
  }
  bool is_marked() const {
    const auto folder =
        Partition::folder_name({"t", 0}, rig.broker->service()->catalog().topic("t")->id);
    const auto stored = SideFiles{"_cached"}.read(*rig.volume, folder);
    return stored && stored->find("boot") != std::string::npos;
  }
  std::uint64_t syncs() const { return rig.volume->folder("t-0")->calls(StorageOp::sync); }
  int losses() const { return events->count("write_cache_lost"); }

  std::shared_ptr<EventNames> events = std::make_shared<EventNames>();
  Rig rig{[this](BrokerOptions& options) { options.logger = events; }};
  std::uint64_t syncs_before = 0;
};

TEST_CASE("write caching: a power loss is reported once, and groups are rewound") {
  CachedTopic topic;
  Rig& rig = topic.rig;
  CHECK(rig.read() == Strings{"a", "b"});
  REQUIRE(rig.commit({"g"}, 2) == Errc::none);
  CHECK(topic.losses() == 0);
  rig.cut_power();
  CHECK(rig.produce(batch_of({"c"})).base_offset == 1);
  CHECK(rig.committed("g").offset == 1);
  rig.broker.reset();
  rig.cut_power();
  CHECK(rig.read() == Strings{"a", "c"});
  CHECK(topic.losses() == 1);
}

TEST_CASE("write caching: each power loss begins a leader epoch that shows the truncation") {
  CachedTopic topic;
  Rig& rig = topic.rig;
  for (int losses = 0; losses < 2; ++losses) {
    rig.cut_power();
    topic.wake("c");
    REQUIRE(rig.offset(ListOffset::latest).leader_epoch == losses + 1);
  }
  rig.restart();
  for (std::int32_t epoch = 0; epoch <= 2; ++epoch) {
    CHECK(rig.ask(EndOfEpoch{{"t", 0}, epoch, 2}).offset == epoch + 1);
    const FetchedPartition fetched = rig.fetch(epoch);
    CHECK(parse_batch_header(fetched.batches).value().leader_epoch == epoch);
  }
  CHECK(rig.ask(EndOfEpoch{{"t", 0}, 0, 0}).status.code == Errc::fenced_leader_epoch);
  CHECK(comes_true(
      [&] { return rig.service().catalog().topic("t")->partitions[0].leader_epoch == 2; }));
}

// The cluster simulator checks that such a crash keeps the cached records.
TEST_CASE("write caching: a crash without a reboot is not reported as a loss") {
  CachedTopic topic;
  topic.rig.volume->restore_power({0, 1.0});  // the page cache outlives the process
  topic.rig.volume->lose_power();
  topic.rig.broker.reset();
  topic.rig.volume->restore_power({0, 1.0});
  topic.rig.volume->boots -= 2;
  topic.rig.restart();
  CHECK(topic.rig.read() == Strings{"a", "b"});
  CHECK(topic.losses() == 0);
}

TEST_CASE("write caching: a volume's id changes with a remount, and not with a new container") {
  const test::TempDir root;
  test::Child child([&](const test::PipeEnd&, const test::PipeEnd&) {
    const test::Ext4 disk(root.path() / "image", root.path() / "volume");
    if (!test::leave_mounts() || !disk.make("16M", "") || !disk.mount()) return test::cannot_mount;
    const auto id = [&] { return open_file_volume(disk.path() / "broker").value()->boot_id(); };
    const std::string first = id();
    if (first.empty() || !test::leave_mounts() || id() != first) return 1;
    if (!disk.unmount() || !disk.mount()) return 2;
    return id() != first ? 0 : 3;
  });
  const int status = child.wait();
  if (status == test::cannot_mount)
    WARN("skipped: ext4 cannot be mounted here");
  else
    CHECK(status == 0);
}

TEST_CASE("write caching: an idle partition loses nothing, and caches again when it is used") {
  CachedTopic topic(TopicConfig{{"flush.ms", "1"}});
  REQUIRE(comes_true([&] { return !topic.is_marked(); }));
  REQUIRE(topic.rig.offset(ListOffset::latest).offset == 2);  // the mark's removal is durable
  topic.rig.cut_power();
  CHECK(topic.rig.read() == Strings{"a", "b"});
  CHECK(topic.losses() == 0);
  topic.wake("c");
}

TEST_CASE("write caching: a transaction is synced, with all before it") {
  CachedTopic topic;
  {
    Producer producer = topic.rig.broker->producer({.transactional_id = "x"}).value();
    auto transaction = producer.begin().value();
    REQUIRE(producer.append("t", {.value = bytes("c")}));
    REQUIRE(transaction.commit());
  }
  topic.rig.cut_power();
  CHECK(comes_true([&] { return topic.rig.read() == Strings{"a", "b", "c"}; }));
}

TEST_CASE("write caching: turning it off syncs the cached records") {
  CachedTopic topic;
  REQUIRE(topic.rig.broker->alter_topic("t", {.config = {{"write.caching", "false"}}}));
  REQUIRE(topic.rig.produce(batch_of({"c"})).status.ok());
  topic.rig.cut_power();
  CHECK(topic.rig.read() == Strings{"a", "b", "c"});
  CHECK(topic.losses() == 0);
}

TEST_CASE("write caching: each limit starts a sync, and its failure counts as a loss") {
  // One batch fits into 150 bytes, and takes more than half of them.
  CachedTopic topic(GENERATE(true, false) ? TopicConfig{{"flush.ms", "1"}}
                                          : TopicConfig{{"flush.bytes", "150"}});
  REQUIRE(comes_true([&] { return topic.syncs() > topic.syncs_before; }));
  topic.rig.volume->folder("t-0")->inject({.ops = {StorageOp::sync}});
  (void)topic.rig.produce(batch_of({"c"}));
  REQUIRE(comes_true([&] { return topic.events->count("partition_offline") == 1; }));
  topic.rig.restart();
  CHECK(topic.rig.produce(batch_of({"d"})).status.ok());
  CHECK(topic.losses() == 1);
}

TEST_CASE("write caching: an append beyond a limit waits for a sync") {
  const Clock::time_point start{};
  UnsyncedWindow window({1000, 1s});
  CHECK(window.admit({1, 600, start}, 0));
  CHECK(window.admit({2, 400, start}, 0));
  CHECK_FALSE(window.admit({3, 1, start}, 0));
  CHECK(window.admit({4, 1, start + 1s}, 1));
  CHECK_FALSE(window.admit({5, 1, start + 1001ms}, 1));
  CHECK(window.admit({6, 1, start + 1h}, 5));

  CachedTopic topic(TopicConfig{{"flush.bytes", "1000"}});
  topic.rig.volume->folder("t-0")->inject({.ops = {StorageOp::sync}});
  CHECK_FALSE(topic.rig.produce(batch_of({std::string(1000, 'c')})).status.ok());
}

TEST_CASE("write caching: a partition that cannot store its mark syncs its records") {
  CachedTopic topic;
  topic.rig.broker.reset();
  topic.rig.volume->folder("_cached")->inject({.ops = {StorageOp::write}});
  topic.rig.restart();
  REQUIRE(topic.rig.produce(batch_of({"c"})).status.ok());
  CHECK(comes_true([&] { return topic.events->count("write_cache_mark_failed") == 1; }));
  REQUIRE(topic.rig.produce(batch_of({"d"})).status.ok());
  topic.rig.cut_power();
  CHECK(topic.rig.read() == Strings{"a", "b", "c", "d"});
}

TEST_CASE("write caching: it needs a write quorum of most replicas") {
  const auto limits = [](TopicConfig config) {
    config.emplace("write.caching", "true");
    return resolve_settings(config, {}, 3).value().write_caching;
  };
  CHECK(limits({}) == FlushLimits{32u << 20, 2s});
  CHECK_FALSE(limits({{"write.quorum", "1"}}));
  CHECK_FALSE(limits({{"flush.ms", "0"}}));
  CHECK_FALSE(resolve_settings({{"flush.ms", "5"}}, {}).value().write_caching);
}

TEST_CASE("write caching: a mark keeps its format, and a partial or unknown one means a loss") {
  const int version = GENERATE(1, 2);
  std::ifstream golden(test::tests_dir /
                       ("stream/golden/cache_mark_v" + std::to_string(version) + ".txt"));
  const std::string stored(std::istreambuf_iterator<char>(golden), {});
  CacheMark mark{12, "boot 5f0c", {{{1, 17}, {2, 42}}}};
  if (version == 2) mark.epochs.starts = {{1, 17}, {32'000'000, 42}, {32'000'001, 42}};
  CHECK(CacheMark::decode(stored) == mark);
  CHECK(CacheMark::decode("2 0,17@9,42@8 synced\n").state == "lost");
  for (std::size_t size = 0; size < stored.size(); ++size)
    CHECK(CacheMark::decode(stored.substr(0, size)).state == "lost");
  CHECK(CacheMark::decode("2 0 synced\n").state == "lost");
  CHECK(CacheMark::decode("1 99999999999 synced\n").state == "lost");
}

}  // namespace
}  // namespace varve::stream
