// golden/v1.txt holds version 1 of every stored format of a broker, one item a line: its folder,
// then its key and value in hexadecimal. v2.txt holds the items that have a version 2,
// queue_topics_v1.txt the topics of queues, resends_v1.txt the topics with resent jobs, and
// packed_offsets_v1.txt an idle group. They never change once released.
#include <fstream>
#include <sstream>

#include <fmt/format.h>

#include "stream/group/packed_offsets.hpp"
#include "stream/rig.hpp"
#include "stream/share/queue_topics.hpp"
#include "support/paths.hpp"
#include "varve/log.hpp"
#include "varve/stream/codec.hpp"

namespace varve::stream {
namespace {

constexpr Timestamp golden_time{1'700'000'000'000ms};
constexpr const char* golden_folder = "t-0.BwcHBwcHRweHBwcHBwcHBw";

class FixedEnvironment final : public Environment {
 public:
  Timestamp now() noexcept override { return golden_time; }
  std::uint64_t random() noexcept override { return 0x0707070707070707; }
};

std::string to_hex(Bytes data) {
  std::string hex;
  for (const std::byte byte : data) hex += fmt::format("{:02x}", static_cast<int>(byte));
  return hex;
}

std::string from_hex(const std::string& hex) {
  std::string data;
  for (std::size_t i = 0; i < hex.size(); i += 2)
    data += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
  return data;
}

std::string golden_text(const char* name = "v1.txt") {
  std::ostringstream content;
  content << std::ifstream(test::tests_dir / "stream/golden" / name).rdbuf();
  return content.str();
}

// Leaves an aborted transaction and an open one, and a stable group with a static member.
void write_golden_state(Rig& rig) {
  rig.create("t", 1, {{"retention.ms", "86400000"}});
  rig.call<Status>(&Catalog::write_values, "users", std::vector<KeyValue>{{"name", "value"}});
  const Header headers[] = {{"h", bytes("1")}, {"null", std::nullopt}};
  const Record records[] = {{bytes("k"), bytes("plain"), headers, Timestamp(5ms)}, {bytes("gone")}};
  rig.produce(encode_batch(records, golden_time).value());

  const JoinGroup join{{"g", -1, "", "static"},
                       "client",
                       "host",
                       10min,
                       10min,
                       "consumer",
                       {{"range", encode_subscription({"t"})}}};
  const auto joined = rig.ask(join);
  const MemberRef member{"g", joined.generation, joined.member_id};
  rig.ask(SyncGroup{member, {}, {}, {{member.member_id, encode_assignment({{"t", 0}})}}});
  rig.ask(CommitOffsets{member, {{{"t", 0}, 1, 0, "note"}}});

  const TransactionRef transaction{"id", rig.init("id")};
  for (std::int32_t i = 0; i < 2; ++i) {
    rig.ask(AddPartitionsToTransaction{transaction, std::vector<TopicPartition>{{"t", 0}}});
    rig.produce(batch_of({i == 0 ? "aborted" : "open"}, {{}, transaction.producer, i, true}));
    if (i == 0) rig.ask(EndTransaction{transaction, false});
  }
  rig.ask(AddOffsetsToTransaction{transaction, "g"});
  rig.ask(CommitOffsets{member, {{{"t", 0}, 2}}, "id", transaction.producer});
}

// The key of a batch is its record count, native size and greatest timestamp.
std::string dump_state(FaultyVolume& volume) {
  std::string out;
  for (const char* table : {"_metadata", "_groups", "_transactions"}) {
    const Log log = Log::open(volume.folder(table), {.access = Access::read_only}).value();
    std::map<std::string, std::string> live;
    for (const RecordView& record : log.reader({0}))
      live[to_hex(*record.key)] = to_hex(*record.value);
    for (const auto& [key, value] : live) out += fmt::format("{} {} {}\n", table, key, value);
  }
  const Log log = Log::open(volume.folder(golden_folder), {.access = Access::read_only}).value();
  Reader reader = log.reader({0});
  while (const auto view = reader.next_batch(batch_codec_id).value()) {
    const EncodedBatch& batch = view->encoded.value();
    out += fmt::format("{} {},{},{} {}\n", golden_folder, batch.records, batch.native_bytes,
                       batch.max_timestamp.time_since_epoch().count(), to_hex(batch.bytes));
  }
  const auto file = volume.folder("_producers")->open(golden_folder, OpenMode::read).value();
  Buffer snapshot(file->size().value());
  file->read_at({0}, snapshot).value();
  return out + fmt::format("_producers {} {}\n", golden_folder, to_hex(snapshot));
}

void restore_state(Volume& volume, const std::string& dump) {
  std::istringstream lines(dump);
  for (std::string folder, key, hex; lines >> folder >> key >> hex;) {
    const std::string value = from_hex(hex);
    const auto storage = volume.open(folder, true).value();
    if (folder == "_producers") {
      storage->open(key, OpenMode::create).value()->write_at({0}, bytes(value)).value();
      continue;
    }
    Log log = Log::open(storage, {.segment_bytes = 65536, .codecs = {batch_codec()}}).value();
    if (folder != golden_folder) {
      log.append({bytes(from_hex(key)), bytes(value)}).value();
      continue;
    }
    EncodedBatch batch{.codec = batch_codec_id, .base_time = golden_time, .bytes = bytes(value)};
    char comma = 0;
    std::int64_t newest = 0;
    std::istringstream(key) >> batch.records >> comma >> batch.native_bytes >> comma >> newest;
    batch.max_timestamp = Timestamp(Millis(newest));
    log.submit({&batch, 1}, log.end_offset(), Ack::os).value();
  }
}

void fix_environment(BrokerOptions& options) {
  options.environment = std::make_shared<FixedEnvironment>();
}

TEST_CASE("golden: a broker writes format version 1") {
  Rig rig(fix_environment);
  // The file has producer id 0, so begin as far below it as a start skips.
  const std::string ids = fmt::format("01{:016x}", static_cast<std::uint64_t>(-rig.init().id));
  rig.broker.reset();
  rig.volume = std::make_shared<FaultyVolume>();
  restore_state(*rig.volume, "_metadata " + to_hex(bytes("producer_ids")) + " " + ids);
  rig.restart();
  write_golden_state(rig);
  rig.broker.reset();
  CHECK(dump_state(*rig.volume) == golden_text());
}

TEST_CASE("golden: a broker continues from format version 1") {
  Rig rig(fix_environment);
  rig.broker.reset();
  rig.volume = std::make_shared<FaultyVolume>();
  restore_state(*rig.volume, golden_text());
  rig.restart();
  CHECK(rig.service().catalog().topic("t")->config.at("retention.ms") == "86400000");
  CHECK(rig.service().catalog().value("users", "name") == "value");
  CHECK(rig.service().ask(DescribeGroup{"g"}).members.at(0).instance_id == "static");
  CHECK(rig.committed("g").error == Errc::unstable_offset_commit);
  CHECK(rig.read() == Strings{"plain", "null"});
  CHECK(rig.produce(batch_of({"open"}, {{}, {0, 0}, 1, true})).base_offset == 4);
  CHECK(rig.ask(EndTransaction{TransactionRef{"id", {0, 0}}, true}) == Errc::none);
  CHECK(rig.read() == Strings{"plain", "null", "open"});
  CHECK(rig.committed("g").offset == 2);
  CHECK(rig.init().id >= 1000);

  const Log log = Log::open(rig.volume->folder(golden_folder),
                            {.access = Access::read_only, .codecs = {batch_codec()}})
                      .value();
  Strings plain;
  Reader reader = log.reader({0});
  for (const RecordView& record : reader) {
    const auto marker = record.headers.find("varve.marker");
    plain.emplace_back(text(marker ? *marker->value : *record.key));
  }
  CHECK(plain == Strings{"k", "gone", "a", "abort", "o", "commit"});
}

TEST_CASE("golden: an offset with a retention time, or beyond the end, has version 2") {
  Rig rig(fix_environment);
  rig.create();
  rig.ask(CommitOffsets{.member = {"h"}, .offsets = {{{"t", 0}, 9, 0, "note"}}, .retention = 1h});
  rig.broker.reset();
  const Log log = Log::open(rig.volume->folder("_groups"), {.access = Access::read_only}).value();
  std::string stored;
  for (const RecordView& record : log.reader({0}))
    stored += fmt::format("_groups {} {}\n", to_hex(*record.key), to_hex(*record.value));
  CHECK(stored == golden_text("v2.txt"));

  rig.volume = std::make_shared<FaultyVolume>();
  restore_state(*rig.volume, golden_text() + golden_text("v2.txt"));
  rig.restart();
  CHECK(rig.committed("h").offset == 9);
  CHECK(rig.committed("h").metadata == "note");
}

TEST_CASE("golden: the packed offsets of a group have version 1") {
  Rig rig(fix_environment);
  rig.volume = std::make_shared<FaultyVolume>();
  restore_state(*rig.volume, golden_text() + golden_text("packed_offsets_v1.txt"));
  rig.restart();
  CHECK(rig.committed("idle").offset == 1);
  CHECK(rig.committed("idle").leader_epoch == 0);
  CHECK(rig.committed("idle").metadata == "note");

  const Uuid topic = rig.service().catalog().topic("t")->id;
  const std::int64_t time = golden_time.time_since_epoch().count();
  const std::string packed = pack_offsets({{{"t", 0}, {topic, 1, 0, time, "note"}},
                                           {{"t", 1}, {topic, 300, -1, time - 1, "", time, true}}});
  CHECK(fmt::format("_groups {} {}\n", to_hex(bytes(packed_key("idle"))), to_hex(bytes(packed))) ==
        golden_text("packed_offsets_v1.txt"));
}

// Closes the broker, and returns what it has written with Catalog::write_values().
std::string stored_catalog_values(Rig& rig) {
  rig.broker.reset();
  const Log log = Log::open(rig.volume->folder("_metadata"), {.access = Access::read_only}).value();
  std::string stored;
  for (const RecordView& record : log.reader({0}))
    if (text(*record.key).starts_with("value/"))
      stored += fmt::format("_metadata {} {}\n", to_hex(*record.key), to_hex(*record.value));
  return stored;
}

TEST_CASE("golden: the topics with resent jobs have version 1") {
  Rig rig(fix_environment);
  rig.create();
  const auto resend = [&](const std::string& queue, const std::string& topic) {
    const auto store = [&](const auto& done) {
      store_resends(rig.service().catalog(), queue, {topic}, done);
    };
    REQUIRE(wait_for<Status>(store).ok());
  };
  for (const char* queue : {"a", "a", "b", "a"}) resend(queue, "t");
  CHECK(stored_catalog_values(rig) == golden_text("resends_v1.txt"));

  rig.restart();
  rig.broker->remove_topic("t").value();
  rig.create("u");
  resend("a", "u");
  CHECK(rig.service().catalog().values("resends").size() == 1);
}

TEST_CASE("golden: the topics of a queue have version 1") {
  using Names = std::set<std::string>;
  const std::map<std::string, Names> queues{{"mail", {"eu", "t"}}, {"mail/eu", {"t"}}};
  Rig rig(fix_environment);
  for (const auto& queue : queues) {
    const auto store = [&](const auto& done) {
      store_queue_topics(rig.service().catalog(), queue.first, queue.second, true, done);
    };
    REQUIRE(wait_for<Status>(store).ok());
  }
  CHECK(stored_catalog_values(rig) == golden_text("queue_topics_v1.txt"));

  rig.volume = std::make_shared<FaultyVolume>();
  restore_state(*rig.volume, golden_text() + golden_text("queue_topics_v1.txt"));
  rig.restart();
  for (const auto& queue : queues)
    CHECK(stored_queue_topics(rig.service().catalog(), queue.first) == queue.second);
  CHECK(stored_queue_topics(rig.service().catalog(), "mai").empty());
}

TEST_CASE("golden: state of a later format version is refused") {
  std::string dump = golden_text();
  const std::size_t line = dump.find(GENERATE("_metadata ", "_groups ", "_transactions "));
  dump[dump.find(' ', dump.find(' ', line) + 1) + 2] = '2';
  const auto volume = make_memory_volume();
  restore_state(*volume, dump);
  const auto broker = Broker::open(volume);
  REQUIRE_FALSE(broker);
  CHECK(broker.error() == varve::Errc::unsupported_format);
}

}  // namespace
}  // namespace varve::stream
