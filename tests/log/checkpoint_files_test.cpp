// The checkpoint's file under damage, salvage and snapshots.
#include <string>

#include "support/checkpoints.hpp"
#include "support/log_files.hpp"
#include "support/lost_manifest.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"
#include "varve/snapshot.hpp"

namespace varve {
namespace {

using namespace test;

// A closed log of the offsets [60, 100), with a checkpoint at 60.
struct CheckpointedFiles {
  explicit CheckpointedFiles(std::string_view state = "state") {
    const auto storage = make_memory_storage();
    Log log = open_log(storage);
    append_until(log, 100);
    REQUIRE(log.checkpoint({60}, bytes(state)));
    REQUIRE(log.close());
    files = copy_files(*storage);
    name = checkpoint_files(*storage).at(0);
  }

  Files files;
  std::string name;
};

bool checkpoint_damage_is_reported(const Files& files) {
  const auto storage = memory_with(files);
  if (verify(*storage).value().intact()) return false;
  const auto log = Log::open(storage, small_log());
  if (!log) return log.error() == Errc::corrupt;
  return fails_with(log->last_checkpoint().value()->read_all(), Errc::corrupt, {".checkpoint"});
}

TEST_CASE("checkpoint: every changed byte and every shorter file is reported", "[checkpoint]") {
  const CheckpointedFiles intact;
  for (std::size_t at = 0; at < intact.files.at(intact.name).size(); ++at) {
    CAPTURE(at);
    Files files = intact.files;
    flip_bit(files[intact.name], 8 * at + at % 8);
    CHECK(checkpoint_damage_is_reported(files));
    files[intact.name].resize(at);
    CHECK(checkpoint_damage_is_reported(files));
  }
}

TEST_CASE("checkpoint: swapped blocks and another log's file are reported", "[checkpoint]") {
  constexpr std::ptrdiff_t header = 128;
  constexpr std::ptrdiff_t block = 24 + 65'536;
  const std::string state = Random(1).text(150'000);
  CheckpointedFiles one(state);
  std::vector<std::byte>& file = one.files[one.name];
  SECTION("swapped") {
    std::swap_ranges(file.begin() + header, file.begin() + header + block,
                     file.begin() + header + block);
  }
  SECTION("cut between blocks") { file.resize(header + block); }
  SECTION("foreign") {
    const CheckpointedFiles other(state);
    file = other.files.at(other.name);
  }
  SECTION("missing") { one.files.erase(one.name); }
  CHECK(checkpoint_damage_is_reported(one.files));
}

TEST_CASE("checkpoint: salvage sets a damaged one aside and keeps the records", "[checkpoint]") {
  CheckpointedFiles one;
  flip_bit(one.files[one.name], 8 * one.files[one.name].size() - 1);
  const auto storage = memory_with(one.files);
  const SalvageReport report = salvage(*storage).value();
  REQUIRE(report.lost.size() == 1);
  CHECK(report.lost[0].file == one.name);
  const Log log = open_log(storage);
  CHECK(checkpoint_text(log) == "none");
  CHECK(read_values(log, {60}).size() == 40);
  CHECK(std::ranges::count_if(copy_files(*storage), [&](const auto& file) {
          return file.second == one.files[one.name];
        }) == 1);
}

TEST_CASE("checkpoint: salvage finds it without a manifest", "[checkpoint]") {
  CheckpointedFiles one;
  lose_manifest(one.files);
  const bool has_segments = GENERATE(true, false);
  if (!has_segments)
    std::erase_if(one.files, [&](const auto& file) { return file.first != one.name; });
  const auto storage = memory_with(one.files);
  CHECK(fails_with(Log::open(storage, small_log()), Errc::corrupt, {"salvage"}));
  REQUIRE(salvage(*storage));
  const Log log = open_log(storage);
  CHECK(checkpoint_text(log) == "60:state");
  CHECK(log.end_offset().value == (has_segments ? 100 : 60));
}

TEST_CASE("checkpoint: opening deletes one that the manifest does not list", "[checkpoint]") {
  CheckpointedFiles one;
  one.files[detail::checkpoint_name({{80}, 7})] = {std::byte{1}};
  const auto storage = memory_with(one.files);
  CHECK(verify(*storage).value().intact());
  CHECK(checkpoint_text(open_log(storage)) == "60:state");
  CHECK(checkpoint_files(*storage) == std::vector{one.name});
}

TEST_CASE("checkpoint: a snapshot has it, whether linked or copied", "[checkpoint][snapshot]") {
  const TempDir directory;
  Log log = open_log(directory.path() / "log");
  append_until(log, 100);
  REQUIRE(log.checkpoint({60}, bytes("state")));
  const auto copy = make_memory_storage();
  const auto part = make_memory_storage();
  REQUIRE(log.snapshot(directory.path() / "linked", {.share = true}));
  REQUIRE(log.snapshot(*copy));
  REQUIRE(log.snapshot(*part, {.offsets = OffsetRange{{70}, {80}}}));
  REQUIRE(log.checkpoint({100}, bytes("later")));
  CHECK(checkpoint_text(open_log(directory.path() / "linked")) == "60:state");
  CHECK(checkpoint_text(open_log(copy)) == "60:state");
  CHECK(read_values(open_log(copy), {60}).size() == 40);
  CHECK(checkpoint_text(open_log(part)) == "none");
}

}  // namespace
}  // namespace varve
