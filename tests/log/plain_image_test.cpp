// image_of_plain_log: a log that is not replicated becomes the content of a replica.
#include <cstdint>
#include <string>
#include <vector>

#include "support/compacted_replica.hpp"
#include "support/encoded.hpp"
#include "support/log_files.hpp"
#include "varve/salvage.hpp"

namespace varve {
namespace {

using namespace test;

std::vector<std::string> described_records(const Log& log) {
  std::vector<std::string> all;
  Reader reader = log.reader(log.start_offset());
  for (const RecordView& record : reader)
    all.push_back(std::to_string(record.offset.value) + " " + std::to_string(record.epoch.value) +
                  " " + std::to_string(record.timestamp.time_since_epoch().count()) + " " +
                  owned_text(record.key).value_or("-") + " " +
                  owned_text(record.value).value_or("-") + " " +
                  std::to_string(record.headers.size()));
  REQUIRE(reader.status());
  return all;
}

// Installs an image of `plain` and checks that nothing differs.
void import_and_compare(const std::shared_ptr<StorageBackend>& plain, CompactedReplica& replica) {
  const Files before = copy_files(*plain);
  REQUIRE(replica.install(*image_of_plain_log(plain).value()));
  Files after = copy_files(*plain);
  if (!before.contains("LOCK")) after.erase("LOCK");
  CHECK(after == before);
  replica.codecs = with_app_codec().codecs;
  replica.open();
  const Log source = open_log(plain, read_only(with_app_codec()));
  CHECK(replica.log->start_offset() == source.start_offset());
  CHECK(replica.log->high_watermark() == source.end_offset());
  CHECK(described_records(*replica.log) == described_records(source));
  CHECK(replica.is_intact());
}

TEST_CASE("plain image: a trimmed or compacted log keeps its records", "[replica][compact]") {
  const bool compacted = GENERATE(false, true);
  const std::uint64_t start = GENERATE(0u, 203u);
  Compacting plain(3, 60);
  plain.fill(5);
  plain.reopen();
  if (compacted) plain.compact();
  plain.pass_time(10);
  plain.fill(7);
  REQUIRE(plain.log->truncate_prefix({start}));
  CHECK(fails_with(image_of_plain_log(plain.storage), Errc::locked));
  REQUIRE(plain.log->close());

  CompactedReplica replica;
  import_and_compare(plain.storage, replica);
  CHECK(replica.entries().is_compacted() == compacted);
  CHECK(!entries_of(replica.entries()).empty());
  replica.compact(plain.keyed);
  CHECK(plain.keyed.difference_to(*replica.log, delete_retention_ms, true).empty());
  REQUIRE(replica.log->close());
  CHECK(fails_with(image_of_plain_log(replica.storage), Errc::invalid_argument, {"a replica"}));
}

TEST_CASE("plain image: an empty log keeps its end offset", "[replica][compact]") {
  const auto plain = make_memory_storage();
  Options options = small_log();
  options.first_offset = {GENERATE(0u, 500u)};
  REQUIRE(open_log(plain, options).close());
  CompactedReplica replica;
  import_and_compare(plain, replica);
  CHECK(put(*replica.log, "key", "next").value() == options.first_offset);
}

TEST_CASE("plain image: frames that a crash left open are sealed", "[replica][compact]") {
  const auto live = make_memory_storage();
  Log log = open_log(live);
  fill_segments(log, 3, 100);
  for (int i = 0; i < 5; ++i) REQUIRE(append_text(log, "in an open frame"));
  CompactedReplica replica;
  import_and_compare(memory_with(copy_files(*live)), replica);
  CHECK(replica.log->end_offset() == log.end_offset());
}

TEST_CASE("plain image: damage is refused, and salvaged gaps are kept", "[replica][compact]") {
  Files files = make_closed_log();
  std::vector<std::byte>& first = files.at(segment_names(files).front());
  flip_bit(first, 8 * (record_frames_of(first).at(2).position.value + 60));
  const auto plain = memory_with(files);
  CompactedReplica replica;
  CHECK(fails_with(replica.install(*image_of_plain_log(plain).value()), Errc::corrupt));
  REQUIRE(salvage(*plain));
  import_and_compare(plain, replica);
  CHECK(replica.entries().is_compacted());
}

TEST_CASE("plain image: encoded batches stay encoded, and limit and discard apply to them",
          "[replica][compact]") {
  const auto plain = make_memory_storage();
  Log log = open_log(plain, with_app_codec());
  for (const char* value : {"old", "kept", "aborted", "beyond the limit"}) {
    REQUIRE(Encoded(Encoded::Pairs{{"key", value}}).submit(log));
    REQUIRE(log.roll());
  }
  REQUIRE(log.close());
  CompactedReplica replica;
  replica.how.limit = [] { return Offset{3}; };
  replica.how.discard = [](const BatchView& batch) { return batch.offsets.begin.value == 2; };
  import_and_compare(plain, replica);
  replica.entries().release(replica.entries().end());
  REQUIRE(replica.log->compact());

  CompactedReplica copy(2);
  REQUIRE(copy.install(*replica.image()));
  CHECK(offsets_of(*replica.log) == std::vector<std::uint64_t>{1, 3});
  Reader reader = copy.log->reader({0});
  const Encoded kept(Encoded::Pairs{{"key", "kept"}});
  const BatchView batch = reader.next_batch(app_codec).value().value();
  CHECK(batch.offsets.begin.value == 1);
  REQUIRE(batch.encoded);
  CHECK(text(batch.encoded->bytes) == text(kept.batch().bytes));
}

}  // namespace
}  // namespace varve
