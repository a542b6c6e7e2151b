// The files of the manifest: v7 has those of today, and v6 and v6-logs those that release 0.6 wrote.
#include <filesystem>
#include <string>

#include "support/catch.hpp"
#include "support/log_files.hpp"
#include "support/paths.hpp"
#include "support/small_disk.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/file_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test::golden_manifest {
namespace {

std::shared_ptr<StorageBackend> folder(const std::string& name, bool create = false) {
  if (create) std::filesystem::create_directories(tests_dir / "golden" / name);
  return open_file_storage(tests_dir / "golden" / name, create).value();
}

// Only v7/settings has any.
Options without_settings() {
  Options options = small_options();
  options.keep_settings = true;
  return options;
}

Files make_log(bool closes) {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, without_settings());
  append_known(log, 12, Ack::disk);
  REQUIRE(log.pin("applied", {8}));
  REQUIRE(log.checkpoint({8}, bytes("state"), {.keep_from = Offset{5}}));
  if (closes) REQUIRE(log.close());
  Files files = copy_files(*storage);
  for (const char* name : {"LOCK", "CHECKPOINT.spare", "spare.log"}) files.erase(name);
  return files;
}

// On a full disk, the trimmed records become a hole.
Files make_log_with_hole() {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 4u << 20);
  Options options = without_settings();
  options.segment_bytes = 64u << 10;
  Log log = open_log(disk, options);
  for (int i = 0; i < 50; ++i) REQUIRE(append_text(log, std::string(1000, 'h'), {}));
  disk->overdraw(4u << 20);
  REQUIRE(log.truncate_prefix({48}));
  disk->empty();
  REQUIRE(log.close());
  Files files = copy_files(*disk);
  REQUIRE(files.at("00000000000000000000.log").at(20'000) == std::byte{0});
  for (const char* name : {"LOCK", "CHECKPOINT.spare", "spare.log"}) files.erase(name);
  return files;
}

// Two pages, with a value in each field that a plain log leaves empty.
detail::Manifest full_manifest() {
  detail::Manifest manifest;
  manifest.log = {0x0123456789ABCDEF, 0xFEDCBA9876543210};
  manifest.generation = 9;
  manifest.epochs = {{1, 0}};
  manifest.start_offset = manifest.next_offset = manifest.prefix_offset = 3000;
  manifest.replicated = manifest.has_values = manifest.has_pins = true;
  manifest.prefix_sequence = 70;
  manifest.stamp = 0x1122334455667788;
  manifest.journal = {5, "../journal", 2};
  for (; manifest.next_segment_id <= 300; ++manifest.next_segment_id)
    manifest.dropped.push_back({manifest.next_segment_id, 10 * (manifest.next_segment_id - 1)});
  return manifest;
}

detail::Manifest manifest_with_clock() {
  detail::Manifest manifest = full_manifest();
  manifest.dropped.clear();
  manifest.clock = {
      0x0F1E2D3C4B5A6978,
      1'750'000'000'000,
      2990,
      {{2000, 2990, 6000, 1'749'000'000'000}, {2990, 3000, 86'400'000, 1'750'000'060'000}}};
  return manifest;
}

detail::Manifest manifest_with_settings() {
  using std::chrono::milliseconds;
  detail::Manifest manifest = manifest_with_clock();
  manifest.replicated = false;
  manifest.journal = {};
  manifest.tail_free_epoch = 1;
  manifest.expiry_pass_ms = 1'750'000'120'000;
  manifest.settings = {
      .segment_bytes = 1u << 20,
      .index_interval_bytes = 2048,
      .batch_bytes_max = 5000,
      .reserve_bytes = 16384,
      .segment_age = milliseconds(60'000),
      .log_bytes_max = 9'000'000'000,
      .checkpoint_reserve_bytes = 70'000,
      .retention_bytes = 8'000'000'000,
      .retention_age = milliseconds(604'800'000),
      .retention_by_timestamp = true,
      .drop_oldest = true,
      .reuse_segments = false,
      .compaction = detail::StoredCompaction{.min_dirty_ratio = 0.25,
                                             .min_lag = milliseconds(1000),
                                             .max_lag = milliseconds(2000),
                                             .delete_retention = milliseconds(3000),
                                             .key_map_bytes = 4000,
                                             .bytes_per_second = 6000,
                                             .remove_keyless = true,
                                             .has_callbacks = true}};
  return manifest;
}

Files make_full(const detail::Manifest& manifest = full_manifest()) {
  const auto storage = make_memory_storage();
  REQUIRE(detail::store_manifest(*storage, manifest));
  return copy_files(*storage);
}

TEST_CASE("golden: a log of release 0.6 whose slots have two pages opens", "[golden]") {
  Log log = open_log(memory_with(copy_files(*folder("v6"))));
  CHECK(append_text(log, "more").value() == Offset{3000});
}

TEST_CASE("golden: a log of release 0.6 is read as it is, and converted on a full disk",
          "[golden]") {
  const std::string name = GENERATE("v6-logs/closed", "v6-logs/killed");
  CAPTURE(name);
  const Files golden = copy_files(*folder(name));
  const auto disk = std::make_shared<SmallDisk>(memory_with(golden), 1u << 20);
  const std::vector<std::string> values{"two", "three"};
  CHECK(read_values(open_log(disk, read_only()), {1}) == values);
  CHECK(verify(*disk).value().repairable.empty());
  CHECK((copy_files(*disk) == golden));

  disk->overdraw(1u << 20);
  const Log log = open_log(disk);
  CHECK(log.recovery().repairable.empty());
  CHECK(log.start_offset() == Offset{1});
  CHECK(read_values(log, {1}) == values);
  const Files files = copy_files(*disk);
  CHECK(files.at("MANIFEST") == files.at("MANIFEST.2"));
  CHECK(!files.contains("MANIFEST.spare"));
}

TEST_CASE("golden: a log of release 0.6 can be restored over its converted self", "[golden]") {
  const Files golden = copy_files(*folder(GENERATE("v6-logs/closed", "v6-logs/killed")));
  const auto storage = memory_with(golden);
  Log converted = open_log(storage);
  REQUIRE(converted.truncate_prefix(converted.end_offset()));
  REQUIRE(converted.close());
  write_files(*storage, golden);
  const std::vector<std::string> values{"two", "three"};
  CHECK(read_values(open_log(storage, read_only()), {1}) == values);
  for (int opens = 0; opens < 2; ++opens) CHECK(read_values(open_log(storage), {1}) == values);
}

TEST_CASE("golden: a segment with a hole is read from its start", "[golden]") {
  CHECK((make_log_with_hole() == copy_files(*folder("v7/hole-tail-free"))));
  const auto storage = memory_with(copy_files(*folder(GENERATE("v7/hole", "v7/hole-tail-free"))));
  CHECK(verify(*storage).value().intact());
  CHECK(read_values(open_log(storage), {48}) == std::vector(2, std::string(1000, 'h')));
}

TEST_CASE("golden: a log of version 7 opens with either copy of its manifest", "[golden]") {
  Files files = copy_files(
      *folder(GENERATE("v7/closed", "v7/killed", "v7/closed-tail-free", "v7/killed-tail-free")));
  files.erase(GENERATE("", "MANIFEST", "MANIFEST.2"));
  const Log log = open_log(memory_with(files));
  CHECK(log.start_offset() == Offset{5});
  CHECK(log.end_offset() == Offset{12});
  CHECK(read_back(log).exact());
}

TEST_CASE("golden: version 7 is written byte for byte", "[golden]") {
  CHECK((make_log(/*closes=*/true) == copy_files(*folder("v7/closed-tail-free"))));
  CHECK((make_log(/*closes=*/false) == copy_files(*folder("v7/killed-tail-free"))));
  CHECK((make_full() == copy_files(*folder("v7/full"))));
  CHECK(encode_manifest(detail::load_manifest(*folder("v7/full")).value().value()) ==
        encode_manifest(full_manifest()));
  CHECK((make_full(manifest_with_clock()) == copy_files(*folder("v7/clock"))));
  CHECK(detail::load_manifest(*folder("v7/clock")).value().value().clock ==
        manifest_with_clock().clock);
}

TEST_CASE("golden: the settings are written byte for byte, and read", "[golden]") {
  CHECK((make_full(manifest_with_settings()) == copy_files(*folder("v7/settings"))));
  const detail::Manifest read = detail::load_manifest(*folder("v7/settings")).value().value();
  CHECK(read.settings == manifest_with_settings().settings);
  CHECK(encode_manifest(read) == encode_manifest(manifest_with_settings()));
}

TEST_CASE("golden: settings of a later version, or invalid ones, are refused", "[golden]") {
  const auto error_with = [](std::size_t position, std::uint8_t value) {
    std::vector<std::byte> file = encode_manifest(manifest_with_settings());
    file.at(file.size() - 16 - detail::settings_part_bytes + position) = std::byte{value};
    return detail::decode_manifest(detail::padded_manifest(file, 9, file.size())).error();
  };
  CHECK(error_with(0, 2) == Errc::unsupported_format);
  CHECK(error_with(7, 1) == Errc::corrupt);      // an unknown flag
  CHECK(error_with(63, 0x80) == Errc::corrupt);  // a negative age
  CHECK(error_with(71, 0x7F) == Errc::corrupt);  // a ratio above 1
}

TEST_CASE("golden: write version 7", "[.regenerate_v7]") {
  write_files(*folder("v7/closed-tail-free", true), make_log(/*closes=*/true));
  write_files(*folder("v7/killed-tail-free", true), make_log(/*closes=*/false));
  write_files(*folder("v7/hole-tail-free", true), make_log_with_hole());
  write_files(*folder("v7/full", true), make_full());
  write_files(*folder("v7/clock", true), make_full(manifest_with_clock()));
  write_files(*folder("v7/settings", true), make_full(manifest_with_settings()));
  CHECK(copy_files(*folder("v7/full")).size() == 2);
}

}  // namespace
}  // namespace varve::test::golden_manifest
