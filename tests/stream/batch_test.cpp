#include "stream/rig.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/compress/decompress.hpp"
#include "varve/log.hpp"
#include "varve/stream/codec.hpp"

namespace varve::stream {
namespace {

// Changes a batch and, so that the change is what gets refused, corrects its length and CRC-32C.
Buffer edited(Buffer batch, const std::function<void(Buffer&)>& edit) {
  edit(batch);
  std::uint32_t crc = ~0u;
  for (std::size_t i = 21; i < batch.size(); ++i) {
    crc ^= static_cast<std::uint32_t>(batch[i]);
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) * 0x82F63B78);
  }
  for (std::size_t i = 0; i < 4; ++i) {
    batch[8 + i] = static_cast<std::byte>((batch.size() - 12) >> (24 - 8 * i));
    batch[17 + i] = static_cast<std::byte>(~crc >> (24 - 8 * i));
  }
  return batch;
}

std::string shown(const RecordView& record) {
  const auto field = [](const std::optional<Bytes>& value) {
    return value ? "'" + std::string(text(*value)) + "'" : "null";
  };
  std::string out = std::to_string(record.offset.value) + " " +
                    std::to_string(record.timestamp.time_since_epoch().count()) + " " +
                    field(record.key) + " " + field(record.value);
  for (const Header& header : record.headers)
    out += " " + std::string(header.name) + "=" + field(header.value);
  return out;
}

Strings shown_by_fetch(Rig& rig) {
  Strings all;
  FetchedRecords records(rig.fetch(0), 0);
  while (const auto record = records.next().value()) all.push_back(shown(*record));
  return all;
}

Strings shown_by_log(Rig& rig) {
  const Log log =
      Log::open(rig.volume->folder("t-0"), {.access = Access::read_only, .codecs = {batch_codec()}})
          .value();
  Strings all;
  Reader reader = log.reader({0});
  while (const auto record = reader.next().value()) all.push_back(shown(*record));
  return all;
}

TEST_CASE("batch: every field survives each codec, for a fetch and for a plain reader") {
  Rig rig;
  rig.create();
  const Header headers[] = {{"a", bytes("1")}, {"", std::nullopt}, {"a", bytes("")}};
  const Record records[] = {{bytes("k"), bytes("v"), headers, Timestamp(5ms)},
                            {std::nullopt, bytes(""), {}, Timestamp(-9000ms)},
                            {bytes(""), std::nullopt}};
  auto codecs = compress::all_codecs();
  codecs.push_back(nullptr);
  Strings expected;
  for (const auto& codec : codecs) {
    const auto result = rig.produce(encode_batch(records, Timestamp(77ms), {{codec}}).value());
    REQUIRE(result.base_offset == std::ssize(expected));
    for (const char* rest : {" 5 'k' 'v' a='1' =null a=''", " -9000 null ''", " 77 '' null"})
      expected.push_back(std::to_string(expected.size()) + rest);
  }
  CHECK(shown_by_fetch(rig) == expected);
  CHECK(shown_by_log(rig) == expected);
}

TEST_CASE("batch: no fetch returns an LZ4 frame with linked blocks") {
  Rig rig;
  rig.create("t", 1, {{"segment.bytes", "4000000"}, {"compression.type", "lz4"}});
  const std::string value(600'000, 'v');
  constexpr std::size_t frame = 61;
  constexpr std::size_t flags = frame + 4;
  // Independent blocks are valid linked ones too, so only the frame's header has to change.
  const Buffer linked = edited(batch_of({value}, {{compress::lz4()}}), [](Buffer& batch) {
    batch[flags] &= ~std::byte{0x20};
    for (int checksum = 0; checksum < 256; ++checksum) {
      batch[flags + 10] = static_cast<std::byte>(checksum);
      if (compress::decompress(*compress::lz4(), Bytes(batch).subspan(frame), 1u << 20)) return;
    }
    FAIL("the frame has no header checksum there");
  });
  REQUIRE(rig.produce(batch_of({value})).status.ok());
  REQUIRE(rig.produce(linked).status.ok());
  rig.broker.reset();
  {  // as release 0.1 stored it
    Log log = Log::open(rig.volume->folder("t-0"), {.codecs = {batch_codec()}}).value();
    Reader reader = log.reader({1});
    EncodedBatch stored = reader.next_batch(batch_codec_id).value()->encoded.value();
    const std::size_t prefix = stored.bytes.size() - linked.size();
    CHECK((stored.bytes[prefix + flags] & std::byte{0x20}) != std::byte{0});
    Buffer old(stored.bytes.begin(), stored.bytes.begin() + static_cast<std::ptrdiff_t>(prefix));
    old.insert(old.end(), linked.begin(), linked.end());
    stored.bytes = old;
    log.submit({&stored, 1}, {2}, Ack::os).value();
  }
  rig.restart();
  for (std::int64_t offset = 0; offset < 3; ++offset) {
    const FetchRequest one_batch{{{{"t", 0}, offset, 1}}};
    const Buffer fetched = rig.call<FetchResult>(&Service::fetch, one_batch).at(0).batches;
    CHECK(fetched.at(7) == static_cast<std::byte>(offset));
    CHECK(fetched.at(22) == std::byte{3});  // the codec
    CHECK((edited(fetched, [](Buffer&) {}) == fetched));
    CHECK((fetched.at(flags) & std::byte{0x20}) != std::byte{0});
  }
  CHECK((rig.read() == Strings(3, value)));
}

TEST_CASE("batch: a plain reader decodes batches on both sides of the 64 KiB table limit") {
  Rig rig;
  rig.create("t", 1, {{"segment.bytes", "4000000"}});
  for (std::size_t size = 65'500; size < 65'530; ++size)
    REQUIRE(rig.produce(batch_of({std::string(size, 'x'), "y"}, {{compress::lz4()}})).status.ok());
  CHECK(shown_by_log(rig).size() == 60);
}

TEST_CASE("batch: a fetch returns the producer's bytes with only offset and epoch changed") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"first"}));
  const Buffer sent = batch_of({"a", "b"}, {{compress::gzip()}});
  REQUIRE(edited(sent, [](Buffer&) {}) == sent);
  rig.produce(sent);
  Buffer expected = sent;
  expected[7] = std::byte{1};
  std::fill_n(expected.begin() + 12, 4, std::byte{0});
  CHECK(rig.fetch(2).batches == expected);
}

TEST_CASE("batch: malformed batches are refused with Kafka's code, and nothing is appended") {
  Rig rig;
  rig.create();
  const Buffer good = batch_of({"aa", "bb"});
  const auto with = [&](std::size_t position, int value) {
    const auto edit = [&](Buffer& batch) { batch[position] = static_cast<std::byte>(value); };
    return rig.produce(edited(good, edit)).status.code;
  };
  CHECK(with(16, 1) == Errc::unsupported_for_message_format);
  CHECK(with(22, 0x20) == Errc::invalid_record);  // a control batch
  CHECK(with(22, 0x10) == Errc::invalid_record);  // transactional without a producer
  CHECK(with(22, 5) == Errc::unsupported_compression_type);
  CHECK(with(22, 1) == Errc::corrupt_message);    // not gzip
  CHECK(with(26, 7) == Errc::invalid_record);     // the last offset delta
  CHECK(with(43, 0) == Errc::invalid_record);     // a producer without a sequence
  CHECK(with(61, 0x7E) == Errc::invalid_record);  // the first record's length
  CHECK(with(64, 2) == Errc::invalid_record);     // its offset delta
  CHECK(rig.produce(edited(good, [](Buffer& batch) { batch.emplace_back(); })).status.code ==
        Errc::invalid_record);

  Buffer flipped = good;
  flipped.back() ^= std::byte{1};
  CHECK(rig.produce(flipped).status.code == Errc::corrupt_message);
  Buffer twice = good;
  twice.insert(twice.end(), good.begin(), good.end());
  CHECK(rig.produce(twice).status.code == Errc::invalid_record);
  for (auto end = good.begin(); end != good.end(); ++end)
    CHECK(rig.produce(Buffer(good.begin(), end)).status.code == Errc::corrupt_message);
  CHECK(rig.offset(ListOffset::latest).offset == 0);
}

TEST_CASE("batch: size limits apply before and after decompression") {
  Rig rig([](BrokerOptions& options) { options.uncompressed_batch_bytes_max = 100'000; });
  rig.create("t", 1, {{"max.message.bytes", "20000"}});
  CHECK(rig.produce(batch_of({std::string(20'000, 'x')})).status.code == Errc::message_too_large);
  for (const auto& codec : compress::all_codecs()) {
    CHECK(rig.produce(batch_of({std::string(90'000, 'x')}, {{codec}})).status.ok());
    CHECK(rig.produce(batch_of({std::string(200'000, 'x')}, {{codec}})).status.code ==
          Errc::message_too_large);
  }
  auto old = make_produce_request({"t", 0}, batch_of({"x"}, {{compress::zstd()}}), Ack::os);
  old.allow_zstd = false;
  CHECK(rig.call<ProduceResult>(&Service::produce, old).status.code ==
        Errc::unsupported_compression_type);
}

TEST_CASE("batch: a compacted topic names each record without a key") {
  Rig rig;
  rig.create("t", 1, {{"cleanup.policy", "compact"}});
  const Record records[] = {{bytes("k")}, {}, {bytes("k")}, {}};
  const auto result = rig.produce(encode_batch(records, {}).value());
  CHECK(result.status.code == Errc::invalid_record);
  REQUIRE(result.record_errors.size() == 2);
  CHECK(result.record_errors[0].index == 1);
  CHECK(result.record_errors[1].index == 3);
}

TEST_CASE("batch: the topic can set the timestamp and the codec, and limit timestamps") {
  Rig rig;
  rig.create("t", 1, {{"message.timestamp.type", "LogAppendTime"}, {"compression.type", "zstd"}});
  CHECK(rig.produce(batch_of({"a"})).log_append_time == 1'700'000'000'000);
  const Buffer stored = rig.fetch(0).batches;
  CHECK(stored.at(22) == std::byte{0x08 | 4});
  CHECK(edited(stored, [](Buffer&) {}) == stored);
  CHECK(shown_by_fetch(rig) == Strings{"0 1700000000000 'a' 'a'"});
  CHECK(shown_by_log(rig) == shown_by_fetch(rig));

  rig.create("strict", 1, {{"message.timestamp.before.max.ms", "60000"}});
  CHECK(rig.produce(batch_of({"a"}), {"strict", 0}).status.code == Errc::invalid_timestamp);
}

}  // namespace
}  // namespace varve::stream
