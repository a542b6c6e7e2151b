#include "varve/detail/append/batch_encoder.hpp"

#include "support/log_tools.hpp"
#include "support/run_codec.hpp"

namespace varve::detail {
namespace {

// Calls `check` with a batch of one record that has this value.
template <class Check>
void with_value(const BatchEncoder& encoder, const std::string& value, const Check& check) {
  const Record record{.value = bytes(value)};
  REQUIRE(encoder.with_measured({&record, 1}, false, [&](const MeasuredBatch& batch) {
    check(batch);
    return Result<OffsetRange>(OffsetRange{});
  }));
}

TEST_CASE("batch encoder: refuses empty, keyless and oversized batches", "[append]") {
  Options options;
  options.batch_bytes_max = 100;
  const BatchEncoder encoder(options);
  const auto measured = [&](std::span<const Record> records, bool needs_keys) {
    return encoder.with_measured(records, needs_keys, [](const MeasuredBatch& batch) {
      return Result<OffsetRange>(OffsetRange{{0}, {batch.bytes}});
    });
  };
  const std::string value(30, 'x');
  const std::vector records(3, Record{.value = bytes(value)});
  const auto two = std::span(records).first(2);
  CHECK(measured(two, false).value().size() == 2 * measure(records[0]).total);
  CHECK(test::fails_with(measured({}, false), Errc::invalid_argument, {"no records"}));
  CHECK(test::fails_with(measured(two, true), Errc::invalid_argument, {"record 1 of 2", "key"}));
  CHECK(test::fails_with(measured(records, false), Errc::batch_too_large,
                         {"record 3 of 3", "batch_bytes_max"}));
}

TEST_CASE("batch encoder: an append's compression overrides the log's", "[append]") {
  Options options;
  options.compression = {std::make_shared<test::RunCodec>()};
  options.codecs = {options.compression.codec};
  const BatchEncoder encoder(options);
  const Compression none;
  const Compression unlisted{std::make_shared<test::RunCodec>(CodecId::lz4)};
  CHECK(encoder.compression_of({}) == &options.compression);
  CHECK(encoder.compression_of({.compression = &none}) == nullptr);
  CHECK(encoder.check_compression(options.compression));
  CHECK(test::fails_with(encoder.check_compression(unlisted), Errc::invalid_argument, {"lz4"}));
}

TEST_CASE("batch encoder: a batch is a frame if it is large or compresses", "[append]") {
  Options options = test::small_log();
  options.codecs = {std::make_shared<test::RunCodec>()};
  const Compression runs{options.codecs[0]};
  const BatchEncoder encoder(options);
  BatchPacker packer;
  with_value(encoder, std::string(1000, 'x'), [&](const MeasuredBatch& batch) {
    const FrameBody body = encoder.encode_frame(packer, batch, &runs, 5, 5).value().value();
    CHECK(body.flags == flag_compressed);
    CHECK(body.check == checksum(body.bytes));
    CHECK(body.newest_ms == 5);
  });
  std::string mixed;
  while (mixed.size() < 5000) mixed += "ab";
  with_value(encoder, mixed, [&](const MeasuredBatch& batch) {
    CHECK(encoder.encode_frame(packer, batch, &runs, 5, 5).value().value().is_plain());
  });
  with_value(encoder, mixed.substr(0, 1000), [&](const MeasuredBatch& batch) {
    CHECK_FALSE(encoder.encode_frame(packer, batch, &runs, 5, 5).value());
    const ReplicaEntry entry = encoder.encode_entry(packer, batch, &runs, 5).value();
    CHECK(entry.is_whole());
    const CompressedPrefix prefix = parse_compressed_prefix(entry.body, entry.records).value();
    CHECK_FALSE(prefix.codec);
    CHECK(prefix.base_time_ms == 5);
  });
}

}  // namespace
}  // namespace varve::detail
