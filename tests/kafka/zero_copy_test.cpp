// Batches that are appended from the request's buffer, and sent from the log's mapping.
#include <filesystem>
#include <fstream>

#include "kafka/rig.hpp"
#include "stream/api/service.hpp"
#include "stream/format/batch.hpp"
#include "support/temp_dir.hpp"
#include "support/toy_cipher.hpp"

namespace varve::test {
namespace {

// The topic "x" in real files.
struct MappedRig {
  explicit MappedRig(std::uint32_t partitions = 1, stream::TopicConfig config = {},
                     stream::BrokerOptions options = {})
      : broker(stream::Broker::open(directory.path(), std::move(options)).value()) {
    broker.create_topic("x", {.partitions = partitions, .config = std::move(config)}).value();
  }

  // Returns the batch as a fetch should.
  std::string append(std::size_t size) {
    const auto batch = batch_of(std::string(size, static_cast<char>('a' + end % 26)));
    REQUIRE(errors_of(client.call(produce_of(batch))).empty());
    return as_fetched(batch, end++);
  }

  static std::string as_fetched(stream::Buffer batch, std::int64_t offset) {
    stream::BatchHeader header = stream::parse_batch_header(batch).value();
    header.base_offset = offset;
    header.leader_epoch = 0;
    stream::seal_batch(batch, header);
    return std::string(text(batch));
  }

  std::size_t count_borrowed(std::int32_t bytes_min) const { return borrow(bytes_min).size(); }

  std::vector<stream::BorrowedBatch> borrow(std::int32_t bytes_min = 1) const {
    const stream::FetchRequest request{
        .partitions = {{{"x", 0}}}, .bytes_min = bytes_min, .may_borrow = true};
    const auto fetched = stream::wait_for<stream::FetchResult>(
        [&](auto done) { broker.service()->fetch(request, std::move(done)); });
    return fetched.at(0).borrowed;
  }

  std::filesystem::path segment() const {
    for (const auto& entry : std::filesystem::recursive_directory_iterator(directory.path())) {
      const std::filesystem::path& path = entry.path();
      if (path.parent_path().filename().string().starts_with("x-0.") &&
          path.filename().string().ends_with("0.log"))
        return path;
    }
    throw std::runtime_error("the partition has no segment");
  }

  TempDir directory;
  stream::Broker broker;
  kafka::Server server = kafka::Server::start(broker, {.listen = "127.0.0.1:0"}).value();
  KafkaClient client{server};
  std::int64_t end = 0;
};

}  // namespace

TEST_CASE("kafka copies: the batches of one request do not overwrite each other") {
  const int version = GENERATE(3, 9);
  const std::vector<std::size_t> sizes{1, 1, 200, 20'000, 20'000, 16'000, 100'000, 1};
  MappedRig rig(static_cast<std::uint32_t>(sizes.size()));
  std::vector<stream::Buffer> batches;
  wire::ProduceRequest request = produce_of({});
  request.topics[0].partitions.clear();
  for (const std::size_t size : sizes) {
    const auto index = static_cast<std::int32_t>(batches.size());
    batches.push_back(batch_of(std::string(size, static_cast<char>('a' + index))));
    request.topics[0].partitions.push_back({index, {batches.back()}});
  }
  request.topics[0].partitions.push_back({99, {batches[0]}});
  CHECK(errors_of(rig.client.call(request, version)) == std::vector{3});

  wire::FetchRequest fetch = fetch_of(0);
  for (std::int32_t index = 1; index < std::ssize(sizes); ++index)
    fetch.topics[0].partitions.push_back({.index = index, .bytes_max = 1 << 20});
  const auto fetched = rig.client.call(fetch, 12).topics.at(0).partitions;
  for (std::size_t i = 0; i < batches.size(); ++i)
    CHECK((text(fetched.at(i).records.data) == MappedRig::as_fetched(batches[i], 0)));
}

TEST_CASE("kafka copies: borrowed and copied batches arrive in order, within the limit") {
  MappedRig rig(1, {{"segment.bytes", "262144"}});
  std::string all = rig.append(100'000);
  const std::size_t first = all.size();
  for (const std::size_t size : {10U, 5000U, 200'000U, 70'000U, 10U}) all += rig.append(size);
  CHECK(rig.count_borrowed(1) == 3);
  CHECK(rig.count_borrowed(1 << 20) == 0);
  CHECK((records_of(rig.client.call(fetch_of(0), 12)) == all));
  CHECK((records_of(rig.client.call(fetch_of(1), 12)) == all.substr(first)));

  for (const std::int32_t limit : {1, 150'000, 250'000, 370'000}) {
    wire::FetchRequest fetch = fetch_of(0);
    fetch.bytes_max = limit;
    const std::string_view some = records_of(rig.client.call(fetch, 12));
    CHECK((some.size() >= first && all.starts_with(some)));
    CHECK(some.size() <= std::max(first, static_cast<std::size_t>(limit)));
  }
}

TEST_CASE("kafka copies: a run of large batches is borrowed across segments") {
  MappedRig rig(1, {{"segment.bytes", "262144"}});
  std::string all;
  for (int i = 0; i < 10; ++i) all += rig.append(70'000);
  CHECK(rig.count_borrowed(1) == 10);
  CHECK((records_of(rig.client.call(fetch_of(0), 12)) == all));
}

TEST_CASE("kafka copies: batches of 16 KB are borrowed once they complete the fetch") {
  MappedRig rig;
  std::string all;
  for (int i = 0; i < 4; ++i) all += rig.append(16'000);
  CHECK(rig.count_borrowed(1) == 0);
  for (int i = 0; i < 50; ++i) all += rig.append(i % 10 == 9 ? 1000 : 16'000);
  CHECK(rig.count_borrowed(1) == 45);
  CHECK((records_of(rig.client.call(fetch_of(0), 12)) == all));
}

TEST_CASE("kafka copies: borrowed batches are not current once they may have changed") {
  MappedRig rig;
  rig.append(100'000);
  const stream::BorrowedBatch batch = rig.borrow().at(0);
  rig.append(100'000);
  CHECK(batch.owner->is_current());
  SECTION("the log is closed") { rig.broker.close().value(); }
  SECTION("the mapping has faulted") {
    std::filesystem::resize_file(rig.segment(), 8192);
    CHECK_FALSE(stream::has_valid_crc(batch.stored));
  }
  CHECK_FALSE(batch.owner->is_current());
}

TEST_CASE("kafka copies: the partitions of a fetch complete it together") {
  MappedRig rig(6);
  const auto batch = batch_of(std::string(20'000, 'a'));
  wire::ProduceRequest produce = produce_of(batch);
  stream::FetchRequest fetch{.may_borrow = true};
  for (std::int32_t index = 0; index < 6; ++index) {
    produce.topics[0].partitions[0].index = index;
    REQUIRE(errors_of(rig.client.call(produce)).empty());
    fetch.partitions.push_back({{"x", index}});
  }
  std::vector<std::size_t> borrowed;
  for (const stream::FetchedPartition& one : stream::wait_for<stream::FetchResult>(
           [&](auto done) { rig.broker.service()->fetch(fetch, std::move(done)); }))
    borrowed.push_back(one.borrowed.size());
  CHECK(borrowed == std::vector<std::size_t>{0, 0, 0, 1, 1, 1});
}

TEST_CASE("kafka copies: an encrypted log lends its decrypted batches") {
  MappedRig rig(1, {}, {.cipher = std::make_shared<ToyCipher>(ToyKeys{7})});
  std::string all;
  for (int i = 0; i < 5; ++i) all += rig.append(100'000);
  CHECK(rig.count_borrowed(1) == 5);
  CHECK((records_of(rig.client.call(fetch_of(0), 12)) == all));
}

TEST_CASE("kafka copies: borrowed batches outlast their compaction") {
  const stream::TopicConfig segments{{"segment.bytes", "262144"}};
  MappedRig rig(1, segments);
  const std::string value(100'000, 'v');
  const Record record{bytes("key"), bytes(value)};
  const auto batch = stream::encode_batch({&record, 1}, {}).value();
  for (int i = 0; i < 7; ++i) REQUIRE(errors_of(rig.client.call(produce_of(batch))).empty());
  const std::vector<stream::BorrowedBatch> borrowed = rig.borrow();
  REQUIRE(borrowed.size() == 7);

  rig.broker.alter_topic("x", {.compaction = Compaction(), .config = segments}).value();
  REQUIRE(comes_true([&] { return rig.count_borrowed(1) < 7; }));
  CHECK(std::ranges::all_of(borrowed, stream::has_valid_crc, &stream::BorrowedBatch::stored));
}

TEST_CASE("kafka copies: two workers fill a response as one would") {
  constexpr std::int32_t partitions = 12;
  MappedRig rig(partitions);
  const std::size_t size = GENERATE(50'000U, 100'000U);  // copied, borrowed
  std::vector<std::string> expected;
  wire::FetchRequest fetch = fetch_of(0);
  fetch.topics[0].partitions.clear();
  for (std::int32_t index = 0; index < partitions; ++index) {
    const auto batch = batch_of(std::string(size, static_cast<char>('a' + index)));
    wire::ProduceRequest request = produce_of(batch);
    request.topics[0].partitions[0].index = index;
    for (int i = 0; i < 2; ++i) REQUIRE(errors_of(rig.client.call(request)).empty());
    expected.push_back(MappedRig::as_fetched(batch, 0));
    fetch.topics[0].partitions.push_back(
        {.index = index, .bytes_max = static_cast<std::int32_t>(size + 1000)});
  }
  for (const std::size_t fitting : {12U, 9U}) {
    fetch.bytes_max = static_cast<std::int32_t>(fitting * size + size / 2);
    const auto fetched = rig.client.call(fetch, 12).topics.at(0).partitions;
    for (std::size_t i = 0; i < expected.size(); ++i)
      CHECK((text(fetched.at(i).records.data) == (i < fitting ? expected[i] : "")));
  }
}

TEST_CASE("kafka copies: a backlog arrives whole although it is read ahead") {
  MappedRig rig(1, {{"segment.bytes", "1048576"}});
  std::string all;
  for (int i = 0; i < 30; ++i) all += rig.append(100'000);
  std::string received;
  for (std::int64_t offset = 0; offset < 30; offset += 3) {
    wire::FetchRequest fetch = fetch_of(offset);
    fetch.topics[0].partitions[0].bytes_max = 350'000;
    received += records_of(rig.client.call(fetch, 12));
  }
  CHECK((received == all));
}

TEST_CASE("kafka copies: a damaged batch is not sent from the mapping") {
  MappedRig rig;
  const std::string good = rig.append(100'000);
  rig.append(100'000);
  std::fstream(rig.segment()).seekp(150'000).put('!');
  CHECK((records_of(rig.client.call(fetch_of(0), 12)) == good));
  const auto refused = rig.client.call(fetch_of(1), 12);
  CHECK(errors_of(refused).size() == 1);
  CHECK(records_of(refused).empty());
}

TEST_CASE("kafka copies: a slow client gets the right bytes although their file goes") {
  MappedRig rig;
  std::string all;
  for (int i = 0; i < 12; ++i) all += rig.append(900'000);  // more than the kernel buffers
  KafkaClient slow(rig.server, 64 << 10);
  slow.send(fetch_of(0), 12);
  REQUIRE(comes_true([&] { return rig.server.statistics().apis.at(1).requests == 1; }));

  SECTION("the topic is deleted, and the broker closed") {
    rig.broker.remove_topic("x").value();
    rig.broker.close().value();
    CHECK((records_of(slow.receive<wire::FetchRequest>(12)) == all));
  }
  SECTION("the file is truncated") {
    std::filesystem::resize_file(rig.segment(), 4096);
    const auto frame = slow.receive_frame();  // whole if the server had already copied it
    CHECK((!frame || frame->find(all) != std::string::npos));
    CHECK(rig.client.is_served());
  }
}

}  // namespace varve::test
