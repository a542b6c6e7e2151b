#include "stream/rig.hpp"

namespace varve::stream {
namespace {

Buffer sequenced(ProducerId producer, std::int32_t sequence, const Strings& values = {"v"}) {
  return batch_of(values, {{}, producer, sequence});
}

// The data file of a partition that has one segment.
std::string segment_file(FaultyStorage& folder) {
  const auto files = folder.list().value();
  for (const FileEntry& file : files)
    if (file.name.ends_with(".log") && file.name != "spare.log") return file.name;
  throw std::runtime_error("no segment");
}

void damage_text(FaultyStorage& folder, std::string_view wanted) {
  const std::string name = segment_file(folder);
  std::string content(16'384, '\0');
  folder.open(name, OpenMode::read)
      .value()
      ->read_at({0}, std::as_writable_bytes(std::span(content)))
      .value();
  folder.flip_bit(name, 8 * content.find(wanted)).value();
}

TEST_CASE("fetch: a long poll ends with data, with enough data, or when it is cancelled") {
  Rig rig([](BrokerOptions& options) { options.flush_delay = 1h; });
  rig.create("t", 2);
  FetchRequest request{{{{"t", 0}, 0}, {{"t", 1}, 0}}, {}, 1h, 500};
  auto enough = rig.start<FetchResult>(&Service::fetch, request);
  request.bytes_min = 1;
  auto any = rig.start<FetchResult>(&Service::fetch, request);
  REQUIRE(comes_true([&] { return rig.service().counters().fetches_waiting == 2; }));
  rig.produce(batch_of({"a"}), {"t", 1}, Ack::os);
  CHECK(any.get().at(1).high_watermark == 1);
  CHECK_FALSE(is_ready(enough));
  rig.produce(batch_of({std::string(500, 'b')}), {"t", 1}, Ack::os);
  std::int64_t next = 0;
  CHECK(values_in(enough.get().at(1), next).size() == 2);

  request.partitions.pop_back();
  const auto cancelled =
      wait_for<FetchResult>([&](const auto& done) { rig.service().fetch(request, done)(); });
  CHECK(cancelled.at(0).status.ok());
  request.wait = 1ms;
  CHECK(rig.call<FetchResult>(&Service::fetch, request).at(0).batches.empty());
  CHECK(rig.service().counters().fetches_waiting == 0);
}

TEST_CASE("fetch: only the first partition with data may exceed the limits") {
  Rig rig;
  rig.create("t", 3);
  const Buffer batch = batch_of({std::string(100, 'x')});
  for (int i = 0; i < 6; ++i) rig.produce(batch, {"t", 1 + i % 2});
  const auto sizes = [&](std::int32_t each, std::int32_t total) {
    const FetchRequest request{
        {{{"t", 0}, 0, each}, {{"t", 1}, 0, each}, {{"t", 2}, 0, each}}, {}, 0ms, 1, total};
    std::vector<std::size_t> counts;
    for (const auto& one : rig.call<FetchResult>(&Service::fetch, request))
      counts.push_back(one.batches.size() / batch.size());
    return counts;
  };
  const auto size = static_cast<std::int32_t>(batch.size());
  CHECK(sizes(1, 1) == std::vector<std::size_t>{0, 1, 0});
  CHECK(sizes(2 * size, 99 * size) == std::vector<std::size_t>{0, 2, 2});
  CHECK(sizes(99 * size, 5 * size - 1) == std::vector<std::size_t>{0, 3, 1});
  CHECK(rig.fetch(1).status.code == Errc::offset_out_of_range);
  CHECK(rig.fetch(-1).status.code == Errc::offset_out_of_range);
  const FetchRequest newer{{{{"t", 0}, 0, 1, 5}}, {}, 1h};
  CHECK(rig.call<FetchResult>(&Service::fetch, newer).at(0).status.code ==
        Errc::unknown_leader_epoch);
}

TEST_CASE("fetch: what a consumer has seen survives a power cut") {
  Rig rig([](BrokerOptions& options) { options.flush_delay = 1h; });
  rig.create();
  rig.produce(batch_of({"seen"}), {"t", 0}, Ack::os);
  CHECK(rig.read() == Strings{"seen"});
  rig.produce(batch_of({"unflushed"}), {"t", 0}, Ack::os);
  const FetchRequest request{{{{"t", 0}, 0}}, {}, 1h};
  CHECK(rig.call<FetchResult>(&Service::fetch, request).at(0).high_watermark == 1);
  rig.cut_power();
  CHECK(rig.read() == Strings{"seen"});
}

TEST_CASE("offsets: lookups by time find records inside batches, and deletion moves the start") {
  Rig rig;
  rig.create();
  CHECK(rig.offset(0).offset == -1);
  const Record records[] = {{.timestamp = Timestamp(10ms)},
                            {.timestamp = Timestamp(50ms)},
                            {.timestamp = Timestamp(30ms)}};
  rig.produce(encode_batch(records, {}).value());
  rig.produce(encode_batch(std::span(records).first(1), {}).value());
  CHECK(rig.offset(11).offset == 1);
  CHECK(rig.offset(11).timestamp == 50);
  CHECK(rig.offset(51).offset == -1);
  CHECK(rig.offset(ListOffset::max_timestamp).offset == 1);
  CHECK(rig.ask(EndOfEpoch{TopicPartition{"t", 0}, 0, 0}).offset == 4);

  CHECK(rig.ask(DeleteRecords{TopicPartition{"t", 0}, 5}).status.code == Errc::offset_out_of_range);
  CHECK(rig.ask(DeleteRecords{TopicPartition{"t", 0}, 2}).offset == 2);
  rig.cut_power();
  CHECK(rig.offset(ListOffset::earliest).offset == 2);
  CHECK(rig.offset(0).offset == 2);
  CHECK(rig.offset(ListOffset::max_timestamp).timestamp == 30);
  CHECK(rig.read().size() == 2);
  CHECK(rig.ask(DeleteRecords{TopicPartition{"t", 0}, -1}).offset == 4);
  CHECK(rig.produce(batch_of({"after"})).base_offset == 4);
  CHECK(rig.read() == Strings{"after"});
}

TEST_CASE("idempotence: retries are recognized, also after a restart or a power cut") {
  Rig rig;
  rig.create();
  const ProducerId producer = rig.init();
  const std::string large(20'000, 'x');
  for (std::int32_t i = 0; i < 6; ++i)
    REQUIRE(rig.produce(sequenced(producer, 2 * i, {large, "b"})).base_offset == 2 * i);
  SECTION("running") {}
  SECTION("restarted") { rig.restart(); }
  SECTION("power cut") { rig.cut_power(); }
  SECTION("damaged snapshot") {
    rig.broker.reset();
    const auto snapshots = rig.volume->folder("_producers");
    snapshots->flip_bit(snapshots->list().value().at(0).name, 200).value();
    rig.restart();
  }
  CHECK(rig.produce(sequenced(producer, 2, {large, "b"})).base_offset == 2);
  CHECK(rig.produce(sequenced(producer, 0, {large, "b"})).status.code ==
        Errc::out_of_order_sequence_number);
  CHECK(rig.produce(sequenced(producer, 13)).status.code == Errc::out_of_order_sequence_number);
  CHECK(rig.produce(sequenced(producer, 12)).base_offset == 12);
  CHECK(rig.init().id > producer.id);
}

TEST_CASE("idempotence: epochs fence, sequences wrap, and idle producers expire") {
  Rig rig([](BrokerOptions& options) { options.expiration_interval = 5ms; });
  rig.create();
  constexpr std::int32_t last = std::numeric_limits<std::int32_t>::max();
  CHECK(rig.produce(sequenced({9, 1}, last, {"a", "b"})).status.ok());
  CHECK(rig.produce(sequenced({9, 1}, 1)).status.ok());
  CHECK(rig.produce(sequenced({9, 0}, 2)).status.code == Errc::invalid_producer_epoch);
  CHECK(rig.produce(sequenced({9, 2}, 2)).status.code == Errc::out_of_order_sequence_number);
  CHECK(rig.produce(sequenced({9, 2}, 0)).status.ok());
  const auto producers = [&] {
    const std::vector<TopicPartition> ids{{"t", 0}};
    return rig.ask(DescribePartitions{ids, true}).at(0).producers;
  };
  CHECK(producers().at(0).producer == ProducerId{9, 2});
  rig.clock->advance(25h);
  CHECK(comes_true([&] { return producers().empty(); }));
}

TEST_CASE("faults: a full disk is a retriable error that keeps a producer's order") {
  Rig rig;
  rig.create();
  rig.create("old");
  rig.produce(batch_of({"kept"}), {"old", 0});
  const ProducerId producer = rig.init();
  rig.volume->keeps_folders = true;  // deleting the reserve would end the shortage
  rig.volume->fill_disk();
  const Status full = rig.produce(sequenced(producer, 0, {"a"})).status;
  CHECK(full.code == Errc::storage_error);
  CHECK(is_retriable(full.code));
  CHECK(rig.produce(batch_of({std::string(50'000, 'x')}), {"old", 0}).status.code ==
        Errc::storage_error);
  CHECK(rig.commit({"g"}, 1) == Errc::coordinator_not_available);
  CHECK(rig.read(Isolation::read_committed, {"old", 0}) == Strings{"kept"});

  rig.volume->clear_faults();
  CHECK(rig.produce(sequenced(producer, 1, {"b"})).status.code ==
        Errc::out_of_order_sequence_number);
  CHECK(rig.produce(sequenced(producer, 0, {"a"})).base_offset == 0);
  CHECK(rig.produce(sequenced(producer, 1, {"b"})).base_offset == 1);
  CHECK(rig.commit({"g"}, 1) == Errc::none);
}

TEST_CASE("faults: the first commit on a full disk takes the space of the reserve") {
  Rig rig;
  rig.create();
  rig.volume->fill_disk();
  REQUIRE(rig.volume->folder("_reserve"));
  CHECK(rig.commit({"g"}, 1) == Errc::none);
  CHECK_FALSE(rig.volume->folder("_reserve"));
}

TEST_CASE("faults: a broker starts on a full disk, where a topic can be deleted but not created") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"a"}));
  rig.broker.reset();
  rig.volume->fill_disk();
  rig.restart();
  CHECK(rig.read() == Strings{"a"});
  CHECK(code_of(rig.broker->create_topic("u")) == Errc::storage_error);
  CHECK(code_of(rig.broker->remove_topic("t")) == Errc::none);
  CHECK(code_of(rig.broker->create_topic("u")) == Errc::none);
  CHECK(rig.volume->folder("_reserve"));
}

TEST_CASE("faults: after a failed flush the partition reopens, and a retry is stored once") {
  Rig rig;
  rig.create();
  const ProducerId producer = rig.init();
  rig.produce(sequenced(producer, 0, {"a"}));
  rig.volume->folder("t-0")->inject({{StorageOp::sync}, segment_file(*rig.volume->folder("t-0"))});
  CHECK(rig.produce(sequenced(producer, 1, {"b"})).status.code == Errc::storage_error);
  CHECK(comes_true([&] { return rig.produce(sequenced(producer, 1, {"b"})).status.ok(); }));
  CHECK(rig.service().counters().partitions_offline == 0);
  rig.cut_power();
  CHECK(rig.read() == Strings{"a", "b"});
}

TEST_CASE("faults: a failed metadata write has no effect, and the next one succeeds") {
  Rig rig;
  rig.create("before");
  rig.volume->folder("_metadata")
      ->inject({{StorageOp::sync}, segment_file(*rig.volume->folder("_metadata"))});
  CHECK(code_of(rig.broker->create_topic("lost")) == Errc::storage_error);
  rig.create("after");
  rig.cut_power({1, 1.0});
  CHECK(rig.service().catalog().topics().size() == 2);
  CHECK_FALSE(rig.service().catalog().topic("lost"));
}

TEST_CASE("faults: damage in one partition stops neither the start nor the others") {
  Rig rig;
  rig.create("t", 3);
  for (std::int32_t i = 0; i < 3; ++i)
    for (const char* value : {"first", "second", "third"}) rig.produce(batch_of({value}), {"t", i});
  rig.broker.reset();
  damage_text(*rig.volume->folder("t-0"), "second");
  rig.volume->folder("t-1")->remove(segment_file(*rig.volume->folder("t-1"))).value();
  rig.restart();

  std::int64_t next = 0;
  CHECK(values_in(rig.fetch(0), next) == Strings{"first"});
  CHECK(rig.fetch(next).status.code == Errc::storage_error);
  CHECK(rig.produce(batch_of({"x"}), {"t", 1}).status.code == Errc::storage_error);
  CHECK(rig.service().counters().partitions_offline >= 1);
  CHECK(rig.produce(batch_of({"x"}), {"t", 2}).base_offset == 3);

  Consumer consumer = rig.broker->consumer({"t"}).value();
  int records = 0;
  int errors = 0;
  while (records < 5 || errors < 2) {
    const auto message = consumer.next(patience);
    ++(message.has_value() ? records : errors);
  }
  CHECK(records == 5);
  rig.broker->remove_topic("t").value();
  CHECK(rig.service().counters().partitions_offline == 0);
}

TEST_CASE("partitions: one that runs out of memory while it opens keeps its snapshot") {
  Rig rig;
  rig.create();
  const ProducerId producer = rig.init();
  const Buffer first = batch_of({"a"}, {{}, producer, 0});
  REQUIRE(rig.produce(first).base_offset == 0);
  REQUIRE(rig.ask(DeleteRecords{{"t", 0}, 1}).offset == 1);  // only the snapshot has the producer
  rig.broker.reset();
  const auto snapshots = rig.volume->folder("_producers");
  snapshots->on_call([](StorageOp op, std::string_view) {
    if (op == StorageOp::open) throw std::bad_alloc();
  });
  rig.restart();
  CHECK(rig.offset(ListOffset::latest).status.code == Errc::storage_error);
  CHECK(rig.service().counters().partitions_offline == 1);
  snapshots->on_call(nullptr);
  const AlterConfigRequest resize{"t", {{"segment.bytes", ConfigOp::set, "131072"}}};
  REQUIRE(rig.call<Status>(&Catalog::alter_config, resize).ok());
  rig.restart();
  CHECK(rig.produce(first).base_offset == 0);
}

}  // namespace
}  // namespace varve::stream
