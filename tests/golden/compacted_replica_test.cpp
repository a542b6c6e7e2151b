// v2/replica is a compacted replica, whose manifest has version 2. v2/image/PART is its image in
// one part. The hidden test case "[.regenerate_v2]" writes both.
#include "support/compacted_replica.hpp"

#include <filesystem>
#include <string>

#include "support/log_files.hpp"
#include "support/paths.hpp"
#include "support/plain_manifest.hpp"

namespace varve {
namespace {

using namespace test;

constexpr std::size_t one_part_bytes = 1u << 20;

std::filesystem::path golden_v2(const char* name) { return tests_dir / "golden" / "v2" / name; }

Files read_golden_v2(const char* name) {
  return copy_files(*open_file_storage(golden_v2(name), false).value());
}

// Offset i has the key i % 7 and the value i; every fifth record is a tombstone.
void make_golden_replica(CompactedReplica& replica) {
  const ReplicaEntry own = control("members");
  REQUIRE(replica.entries().append({&own, 1}));
  for (int i = 0; i < 40; ++i) {
    const auto value = i % 5 == 0 ? std::nullopt : std::optional(std::to_string(i));
    REQUIRE(put(*replica.log, std::to_string(i % 7), value));
    if (i != 35) continue;
    REQUIRE(replica.log->roll());
    replica.entries().release(replica.entries().end());
    REQUIRE(replica.log->compact());
  }
}

void check_golden_replica(const CompactedReplica& replica) {
  CHECK(replica.entries().start().value() == ReplicaPoint{37, {36}});
  CHECK(replica.entries().end() == ReplicaPoint{41, {40}});
  CHECK(read_values(*replica.log, {0}) == std::vector<std::string>{"29", "(none)", "31", "32", "33",
                                                                   "34", "(none)", "36", "37", "38",
                                                                   "39"});
  CHECK(replica.is_intact());
}

TEST_CASE("golden: a compacted replica opens", "[golden]") {
  CompactedReplica replica;
  replica.log.reset();
  replica.storage = std::make_shared<FaultyStorage>(memory_with(read_golden_v2("replica")));
  replica.open();
  check_golden_replica(replica);
}

TEST_CASE("golden: an image of version 1 is installed", "[golden]") {
  const CompactedReplica replica;
  REQUIRE(replica.entries().receive_image(read_golden_v2("image").at("PART")));
  REQUIRE(replica.entries().install_image());
  check_golden_replica(replica);
}

TEST_CASE("golden: a compacted replica and its image are written byte for byte", "[golden]") {
  CompactedReplica replica;
  make_golden_replica(replica);
  CHECK(replica.image()->next(one_part_bytes).value() == read_golden_v2("image").at("PART"));
  REQUIRE(replica.log->close());
  const Files made = with_plain_manifest(copy_files(*replica.storage));
  for (const auto& [name, content] : read_golden_v2("replica")) {
    CAPTURE(name);
    if (name != "REPLICA") CHECK(made.at(name) == content);  // its layout follows the page size
  }
}

TEST_CASE("golden: write the files of a compacted replica", "[.regenerate_v2]") {
  CompactedReplica replica;
  make_golden_replica(replica);
  const Files image{{"PART", replica.image()->next(one_part_bytes).value()}};
  REQUIRE(replica.log->close());
  Files log = with_plain_manifest(copy_files(*replica.storage));
  log.erase("LOCK");
  for (const auto& [name, files] : {std::pair("replica", log), std::pair("image", image)}) {
    std::filesystem::remove_all(golden_v2(name));
    std::filesystem::create_directories(golden_v2(name));
    write_files(*open_file_storage(golden_v2(name), false).value(), files);
  }
}

}  // namespace
}  // namespace varve
