// Compaction, retention and Kafka's topic settings on a single node.
#include <fstream>

#include <fmt/format.h>

#include "stream/cleanup_suite.hpp"
#include "stream/format/aborted_list.hpp"
#include "stream/format/compacted_batch.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/topic/topic_rules.hpp"
#include "support/paths.hpp"
#include "varve/inspect.hpp"
#include "varve/log.hpp"
#include "varve/stream/codec.hpp"

namespace varve::stream {
namespace {

TEST_CASE("cleanup: a quiet topic loses tombstones, keyless records and spent markers") {
  Rig rig([](BrokerOptions& options) { options.expiration_interval = 20ms; });
  suite::check_quiet_compaction(rig, *rig.clock);
  rig.broker.reset();
  rig.volume->remove("_producers").value();
  rig.clock->advance(25h);  // the producer expires
  rig.restart();
  CHECK(
      suite::comes_true_in_time(*rig.clock, [&] { return suite::markers_in(rig.fetch(0)) == 3; }));
  CHECK(rig.read() == Strings{"zipped", "c1", "a2", "e1"});
}

TEST_CASE("cleanup: an abort whose marker is gone hides no later transaction") {
  Rig rig;
  rig.create();
  TransactionalClient client(rig, "id");
  for (const bool commit : {false, true}) {
    client.write(commit ? "committed" : "aborted");
    REQUIRE(client.end(commit) == Errc::none);
  }
  REQUIRE(comes_true([&] { return suite::markers_in(rig.fetch(0)) == 2; }));

  // A fetch that has read the aborted batch just before the pass.
  FetchedPartition torn = rig.fetch(0);
  const std::vector<BatchHeader> headers = suite::headers_in(torn);
  const auto marker = torn.batches.begin() + static_cast<std::ptrdiff_t>(headers[0].size);
  torn.batches.erase(marker, marker + static_cast<std::ptrdiff_t>(headers[1].size));
  drop_unmarked_aborts(torn);
  std::int64_t next = 0;
  CHECK(values_in(torn, next).empty());
  CHECK(next == 1);

  suite::start_compaction(rig);
  REQUIRE(
      suite::comes_true_in_time(*rig.clock, [&] { return suite::markers_in(rig.fetch(0)) == 1; }));
  CHECK(values_in(rig.fetch(next), next) == Strings{"committed"});
  rig.cut_power();  // the snapshot still lists the abort
  CHECK(rig.read() == Strings{"committed"});
}

TEST_CASE("cleanup: an empty batch in the place of an abort marker hides no later transaction") {
  // A waiting fetch has found nothing at offset 1, and then the producer's next transaction.
  FetchedPartition fetched;
  fetched.aborted.push_back({7, 0, 1});
  fetched.batches.resize(BatchHeader::bytes);
  seal_batch(fetched.batches, {.base_offset = 1});
  Buffer later = batch_of({"committed"}, {{}, {7, 0}, 1, true});
  BatchHeader header = parse_batch_header(later).value();
  header.base_offset = 2;
  seal_batch(later, header);
  fetched.batches.insert(fetched.batches.end(), later.begin(), later.end());
  drop_unmarked_aborts(fetched);
  std::int64_t next = 1;
  CHECK(values_in(fetched, next) == Strings{"committed"});
}

TEST_CASE("cleanup: a waiting fetch returns no aborted record that was removed meanwhile") {
  Rig rig([](BrokerOptions& options) { options.expiration_interval = 20ms; });
  rig.create();
  TransactionalClient client(rig, "id");
  client.write("aborted");
  REQUIRE(client.end(false) == Errc::none);
  REQUIRE(comes_true([&] { return !rig.fetch(0).aborted.empty(); }));
  auto waiting = rig.start<FetchResult>(
      &Service::fetch, FetchRequest{{{{"t", 0}, 0}}, Isolation::read_committed, 1h, 1000});
  suite::start_compaction(rig);
  REQUIRE(suite::comes_true_in_time(*rig.clock, [&] { return rig.fetch(0).aborted.empty(); }));
  rig.produce(batch_of({std::string(1000, 'x')}));
  std::int64_t next = 0;
  CHECK(std::ranges::count(values_in(waiting.get().at(0), next), "aborted") == 0);
}

TEST_CASE("cleanup: a partition restored from before a pass shows no aborted record") {
  Rig rig([](BrokerOptions& options) { options.expiration_interval = 20ms; });
  rig.create("t", 1, {{"segment.bytes", "65536"}});
  TransactionalClient client(rig, "id");
  client.write("aborted");
  REQUIRE(client.end(false) == Errc::none);
  REQUIRE(comes_true([&] { return !rig.fetch(0).aborted.empty(); }));
  const Strings kept{std::string(40'000, 'x'), std::string(40'000, 'y'), "z"};
  rig.produce(batch_of({kept[0]}));
  rig.produce(batch_of({kept[1]}));
  rig.restart();
  rig.produce(batch_of({kept[2]}));  // the snapshot is behind the end now
  const auto copy = [](const auto& from, const auto& to) {
    Log::open(from, {.access = Access::read_only}).value().snapshot(*to).value();
  };
  const auto backup = make_memory_storage();
  copy(rig.volume->folder("t-0"), backup);

  REQUIRE(suite::alter(rig, {{"cleanup.policy", ConfigOp::set, "compact"}}) == Errc::none);
  REQUIRE(suite::comes_true_in_time(*rig.clock, [&] { return rig.fetch(0).aborted.empty(); }));
  const std::string folder = "t-0." + to_text(rig.service().catalog().topic("t")->id);
  REQUIRE(suite::alter(rig, {{"cleanup.policy", ConfigOp::set, "delete"}}) == Errc::none);
  rig.broker.reset();
  rig.volume->remove(folder).value();
  copy(backup, rig.volume->open(folder, true).value());
  rig.restart();
  CHECK(rig.read() == kept);
}

TEST_CASE("cleanup: a batch keeps its codec, timestamps and headers") {
  Rig rig;
  rig.create();
  const auto codec = compress::all_codecs().at(GENERATE(0u, 1u, 2u, 3u));
  const std::string large(100'000, 'x');
  const Header header{"name", bytes("value")};
  const Record records[] = {{bytes("a"), bytes("a1"), {}, Timestamp(9ms)},
                            {bytes("b"), bytes(large), {&header, 1}, Timestamp(7ms)},
                            {bytes("a"), bytes("a2"), {}, Timestamp(-1ms)},
                            {bytes("c"), {}, {}, Timestamp(8ms)}};
  const Buffer batch = encode_batch(records, {}, {{codec}}).value();
  rig.produce(batch);
  suite::start_compaction(rig);
  REQUIRE(suite::comes_true_in_time(*rig.clock, [&] {
    return rig.read() == Strings{large, "a2"};
  }));
  CHECK(suite::headers_in(rig.fetch(2)).at(0).codec() == static_cast<int>(codec->id()));
  CHECK(rig.offset(ListOffset::max_timestamp).timestamp == 7);
  std::int64_t next = 3;
  CHECK(values_in(rig.fetch(next), next).empty());
  CHECK(next == 4);

  rig.broker.reset();
  const auto folder = rig.volume->folder("t-0");
  CHECK(verify(*folder).value().intact());
  const Log log =
      Log::open(folder, {.access = Access::read_only, .codecs = {batch_codec()}}).value();
  CHECK(log.segments().at(0).bytes < batch.size() + 5000);
  Strings seen;
  Reader reader = log.reader({});
  for (const RecordView& one : reader) {
    seen.push_back(fmt::format("{} {} {} {}", one.offset.value, text(*one.key),
                               one.timestamp.time_since_epoch().count(), one.headers.size()));
  }
  CHECK(seen == Strings{"1 b 7 1", "2 a -1 0"});
}

// The file has the stored batch, and then what the codec makes of it.
TEST_CASE("golden: a compacted batch is written and decoded byte for byte") {
  const Record records[] = {{bytes("a"), bytes("1")}, {bytes("b"), bytes("2")}, {bytes("a")}};
  const Buffer batch = encode_batch(records, Timestamp(1000ms), {{}, {7, 0}, 0, true}).value();
  std::vector<RecordError> errors;
  const auto stored = accept_batch(batch, {.log_append_time = true}, 2000, errors).value();
  const std::uint32_t deltas[] = {1, 2};
  const Buffer compacted =
      compact_stored_batch(stored.bytes, {deltas, Timestamp(3000ms)}, {}).value();
  Buffer native(100);
  native.resize(batch_codec()->decompress(compacted, native).value().value());
  std::ifstream golden(test::tests_dir / "stream/golden/compacted_batch.txt");
  for (const Bytes made : {Bytes(compacted), Bytes(native)}) {
    std::string hex;
    for (const std::byte byte : made) hex += fmt::format("{:02x}", static_cast<int>(byte));
    std::string expected;
    golden >> expected;
    CHECK(hex == expected);
  }
}

TEST_CASE("cleanup: retention can count from the records' time") {
  Rig rig;
  suite::check_retention_by_record_time(rig, *rig.clock, [] {});
}

TEST_CASE("topics: Kafka's settings are accepted") {
  Rig rig;
  suite::check_kafka_settings(rig, "1");
  rig.restart();
  CHECK(rig.produce(batch_of({"a"})).status.ok());
}

TEST_CASE("topics: a single broker promises no second copy") {
  Rig rig;
  CHECK(rig.broker->create_topic("t", {.replicas = 3}).error() == Errc::invalid_replication_factor);
  CHECK(rig.broker->create_topic("t", {.config = {{"min.insync.replicas", "2"}}}).error() ==
        Errc::invalid_config);
  rig.broker->create_topic("t", {.replicas = 1}).value();
  CHECK(suite::alter(rig, {{"min.insync.replicas", ConfigOp::set, "2"}}) == Errc::invalid_config);
}

TEST_CASE("topics: a cluster refuses settings that its replicas cannot serve") {
  const TopicConfig two{{"min.insync.replicas", "2"}};
  CHECK(check_cluster_config(two, nullptr, {}, 3).ok());
  CHECK(check_cluster_config(two, nullptr, {}, 1).code == Errc::invalid_config);
  CHECK(check_cluster_config(two, &two, {}, 1).ok());
}

TEST_CASE("topics: the broker compresses at the topic's level") {
  Rig rig;
  Strings values;
  for (int i = 0; i < 1000; ++i) values.push_back(fmt::format("order {} of {}", i * i, i % 37));
  const auto stored_size = [&](const std::string& codec, const std::string& level) {
    const TopicPartition to{codec + level, 0};
    rig.create(to.topic, 1,
               {{"compression.type", codec}, {"compression." + codec + ".level", level}});
    REQUIRE(rig.produce(batch_of(values), to).status.ok());
    return rig.fetch(0, Isolation::read_committed, to).batches.size();
  };
  CHECK(stored_size("gzip", "9") < stored_size("gzip", "1"));
  CHECK(stored_size("lz4", "17") < stored_size("lz4", "9"));
  CHECK(stored_size("zstd", "22") < stored_size("zstd", "-100"));
}

TEST_CASE("topics: one with an internal name from an earlier release is read-only") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"old"}));
  TopicMetadata topic = *rig.service().catalog().topic("t");
  rig.broker.reset();
  const std::string old_key = topic_key(topic);
  topic.name = "__consumer_offsets";
  {
    const std::string key = topic_key(topic);
    const std::string value = encode_topic(topic);
    Log metadata = Log::open(rig.volume->folder("_metadata"), {.segment_bytes = 65536}).value();
    metadata.append(Record{bytes(old_key)}).value();
    metadata.append(Record{bytes(key), bytes(value)}).value();
    const auto folder = rig.volume->open(topic.name + "-0." + to_text(topic.id), true).value();
    Log::open(rig.volume->folder("t-0"), {.access = Access::read_only})
        .value()
        .snapshot(*folder)
        .value();
  }
  rig.restart();
  CHECK(rig.produce(batch_of({"new"}), {topic.name, 0}).status.code == Errc::invalid_topic);
  CHECK(rig.read(Isolation::read_committed, {topic.name, 0}) == Strings{"old"});
  CHECK(rig.broker->remove_topic(topic.name));
}

}  // namespace
}  // namespace varve::stream
