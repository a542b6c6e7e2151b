#include <atomic>
#include <set>
#include <string>
#include <thread>

#include "support/crash_copies.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/small_disk.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/varve.hpp"

namespace varve::test::durable_values {
namespace {

std::string vote_of(const Log& log) { return load_value(log, "vote").value().value_or("none"); }
Result<void> vote(Log& log, std::string_view value) {
  return store_value(log, "vote", bytes(value));
}

// A closed log that has voted "first" and then "second". The odd slots hold the latter.
Files voted_twice() {
  const auto disk = make_memory_storage();
  Log log = open_log(disk);
  REQUIRE(append_text(log, "record"));
  REQUIRE((vote(log, "first") && vote(log, "second") && log.close()));
  return copy_files(*disk);
}

TEST_CASE("values: they are replaced and removed by name, and outlive the records", "[values]") {
  const auto disk = make_memory_storage();
  Log log = open_log(disk);
  const Log reader = open_log(disk, read_only());
  CHECK(vote_of(log) == "none");
  CHECK(vote_of(reader) == "none");
  REQUIRE((vote(log, "a") && store_value(log, "members", Bytes()) && vote(log, "b")));
  CHECK(vote_of(reader) == "b");
  REQUIRE((restart_at(log, {7}) && log.close()));
  CHECK(fails_with(vote(log, "c"), Errc::closed));

  log = open_log(disk);
  CHECK(vote_of(log) == "b");
  REQUIRE(store_value(log, "vote", std::nullopt));
  CHECK(vote_of(reader) == "none");
  CHECK(load_values(reader).value() == ValueMap{{"members", ""}});
  CHECK(verify(*disk).value().unknown_files.empty());
}

TEST_CASE("values: a refused call changes nothing", "[values]") {
  const auto disk = make_memory_storage();
  Log log = open_log(disk);
  Log reader = open_log(disk, read_only());
  const std::string largest(values_bytes_max - 5 - 4, 'x');
  REQUIRE(vote(log, largest));
  CHECK(fails_with(vote(log, largest + "x"), Errc::invalid_argument, {"limit"}));
  // Nothing reads the bytes of a value that is too large by itself.
  const Bytes huge(bytes(largest).data(), std::size_t{1} << 30);
  CHECK(fails_with(store_value(log, "vote", huge), Errc::invalid_argument, {"limit"}));
  CHECK(fails_with(store_value(log, "", Bytes()), Errc::invalid_argument, {"1 to 255"}));
  CHECK(fails_with(store_value(log, std::string(256, 'n'), Bytes()), Errc::invalid_argument));
  CHECK(fails_with(vote(reader, "a"), Errc::read_only));
  CHECK((vote_of(log) == largest && vote_of(reader) == largest));
}

TEST_CASE("values: a change takes one sync and no disk space", "[values]") {
  const FaultyDisk disk = make_faulty_disk();
  const auto small = std::make_shared<SmallDisk>(disk, 1u << 20);
  Log log = open_log(small);
  REQUIRE(vote(log, "a"));
  small->fill();
  const auto syncs = [&] {
    return disk->calls(StorageOp::sync) + disk->calls(StorageOp::sync_names);
  };
  const std::uint64_t before = syncs();
  REQUIRE((vote(log, "b") && vote(log, std::string(4000, 'c')) && vote(log, "d")));
  CHECK(syncs() == before + 3);
  CHECK(fails_with(vote(log, std::string(5000, 'e')), Errc::no_space));
  CHECK(vote_of(log) == "d");
  REQUIRE(vote(log, "f"));
  CHECK(vote_of(open_log(copy_after_power_loss(*disk, {.keep = 0}))) == "f");
}

TEST_CASE("values: a crash leaves the earlier value or the new one", "[values][crash]") {
  const FaultyDisk disk = make_faulty_disk();
  Log log = open_log(disk);
  std::string before = "none";
  for (const std::size_t size : {1500U, 1800U, 3U, 3000U, 9000U, 8000U}) {
    const std::string after(size, static_cast<char>('a' + size % 23));
    std::set<std::string> seen;
    for (const FaultyDisk& left : crashes_during(*disk, 8, [&] { REQUIRE(vote(log, after)); })) {
      const Log recovered = open_log(left);
      std::string found;
      // The first read repairs the file, and what it returns is durable.
      for (const FaultyDisk& again : crashes_during(*left, 1, [&] { found = vote_of(recovered); }))
        seen.insert(vote_of(open_log(again)));
      REQUIRE((vote_of(open_log(copy_after_power_loss(*left, {.keep = 0}))) == found));
      seen.insert(found);
    }
    CHECK((seen == std::set{before, after}));
    CHECK((vote_of(open_log(copy_after_power_loss(*disk, {.keep = 0}))) == after));
    before = after;
  }
}

TEST_CASE("values: a failed sync fails the log, and the next open trusts the disk", "[values]") {
  const FaultyDisk disk = make_faulty_disk();
  Log log = open_log(disk);
  REQUIRE(vote(log, "a"));
  disk->inject({.ops = {StorageOp::sync}, .name = "VALUES", .error = Errc::no_space});
  CHECK(fails_with(vote(log, "b"), Errc::failed));
  CHECK(fails_with(load_value(log, "vote"), Errc::failed));
  CHECK(fails_with(append_text(log, "record"), Errc::failed));
  (void)log.close();

  log = open_log(disk);
  CHECK(vote_of(log) == "a");
  CHECK(vote_of(open_log(disk, read_only())) == "a");
}

TEST_CASE("values: damage to one slot loses nothing, and is repaired", "[values]") {
  const Files intact = voted_twice();
  for (std::uint64_t slot = 0; slot < 4; ++slot) {
    for (std::uint64_t byte = 0; byte < 80; ++byte) {
      Files files = intact;
      flip_bit(files.at("VALUES"), 8 * (4096 * slot + byte) + byte % 8);
      const auto disk = memory_with(files);
      REQUIRE(vote_of(open_log(disk)) == "second");
      files = copy_files(*disk);
      blank(files.at("VALUES"), 4096 * (slot ^ 2U), 4096 * (slot ^ 2U) + 4096);
      if (byte < 71) REQUIRE(vote_of(open_log(memory_with(files))) == "second");
    }
  }
}

TEST_CASE("values: lost values are reported, never replaced by earlier ones", "[values]") {
  Files files = voted_twice();
  std::vector<std::byte>& file = files.at("VALUES");
  SECTION("both copies are damaged") {
    for (const std::uint64_t slot : {1U, 3U}) flip_bit(file, 8 * (4096 * slot + 60));
  }
  SECTION("the file is shorter") { file.resize(4096); }
  SECTION("the file is longer") { file.resize(3 * file.size()); }
  SECTION("the file is missing") { files.erase("VALUES"); }
  SECTION("it is another log's") { file = voted_twice().at("VALUES"); }
  const auto disk = memory_with(files);
  {
    Log log = open_log(disk);
    CHECK(fails_with(load_value(log, "vote"), Errc::corrupt, {"VALUES", "salvage"}));
    CHECK(fails_with(vote(log, "third"), Errc::corrupt));
    CHECK(fails_with(load_values(open_log(disk, read_only())), Errc::corrupt));
    CHECK(fails_with(log.snapshot(*make_memory_storage()), Errc::corrupt));
    CHECK(append_text(log, "the records do not depend on it"));
  }
  CHECK(verify(*disk).value().damage.at(0).file == "VALUES");
  CHECK(salvage(*disk).value().lost.at(0).file == "VALUES");
  CHECK(verify(*disk).value().intact());
  Log log = open_log(disk);
  CHECK(vote_of(log) == "none");
  CHECK(vote(log, "third"));
}

TEST_CASE("values: a deleted file is noticed from the first vote on", "[values]") {
  const FaultyDisk disk = make_faulty_disk();
  Log log = open_log(disk);
  REQUIRE(vote(log, "a"));
  std::shared_ptr<StorageBackend> left = copy_after_power_loss(*disk, {.keep = 0});
  SECTION("after a power loss") {}
  SECTION("in a backup") { REQUIRE(log.snapshot(*(left = make_memory_storage()))); }
  SECTION("once a writer has opened a log of release 0.5") {
    detail::Manifest manifest = *detail::load_manifest(*left).value();
    manifest.has_values = false;
    REQUIRE(detail::store_manifest(*left, manifest));
    REQUIRE(open_log(left).close());
  }
  REQUIRE(left->remove("VALUES"));
  CHECK(fails_with(load_value(open_log(left), "vote"), Errc::corrupt, {"missing"}));
}

TEST_CASE("values: a backup has them, unless it is of a range", "[values][snapshot]") {
  Log log = open_log(memory_with(voted_twice()));
  const auto backup = make_memory_storage();
  const auto range = make_memory_storage();
  const auto restored = make_memory_storage();
  REQUIRE(log.snapshot(*backup));
  REQUIRE(log.snapshot(*range, {.offsets = OffsetRange{{0}, {1}}}));
  REQUIRE(vote(log, "third"));
  REQUIRE(restore(*backup, *restored));
  CHECK(vote_of(open_log(restored)) == "second");
  CHECK(vote_of(open_log(range)) == "none");
}

TEST_CASE("values: a reader beside the writer never sees them go back", "[values]") {
  const TempDir directory;
  Log log = open_log(directory.path());
  const Log reader = open_log(directory.path(), read_only());
  REQUIRE(vote(log, "0"));
  std::atomic<bool> stored{true};
  std::thread writer([&] {
    for (int i = 1; i <= 200 && stored; ++i) stored = vote(log, std::to_string(i)).has_value();
  });
  bool ascends = true;
  for (int last = 0; last < 200 && stored && ascends;) {
    const auto read = load_value(reader, "vote").value_or(std::nullopt);
    const int now = read ? std::stoi(*read) : -1;
    ascends = now >= std::exchange(last, now);
  }
  writer.join();
  CHECK(stored);
  CHECK(ascends);
}

}  // namespace
}  // namespace varve::test::durable_values
