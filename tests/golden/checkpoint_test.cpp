// v3/log has a checkpoint, so its manifest has version 3. v3/image has the parts of its image. The
// hidden test case "[.regenerate_v3]" writes both.
#include <filesystem>
#include <string>

#include "support/checkpoints.hpp"
#include "support/compacted_replica.hpp"
#include "support/log_files.hpp"
#include "support/paths.hpp"
#include "support/plain_manifest.hpp"

namespace varve {
namespace {

using namespace test;

std::filesystem::path golden_v3(const char* name) { return tests_dir / "golden" / "v3" / name; }

Files read_golden_v3(const char* name) {
  return copy_files(*open_file_storage(golden_v3(name), false).value());
}

// Takes two blocks.
std::string golden_state() { return std::string(65'536, 'a') + "the second block"; }

Files make_checkpointed_log() {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, with_first_epoch(small_options()));
  append_known(log, 12, Ack::disk);
  REQUIRE(log.checkpoint({8}, bytes(golden_state()), {.keep_from = Offset{5}}));
  REQUIRE(log.close());
  Files files = with_plain_manifest(copy_files(*storage));
  files.erase("LOCK");
  files.erase("CHECKPOINT.spare");  // it only holds space
  files.erase("START");             // the golden files of manifest 7 have it
  return files;
}

Files make_checkpointed_image() {
  Files parts;
  const auto image = image_of_plain_log(memory_with(make_checkpointed_log())).value();
  for (int i = 0; !image->done(); ++i)
    parts["PART" + std::to_string(i)] = image->next(1u << 20).value();
  return parts;
}

void check_checkpointed_log(const Log& log) {
  CHECK((checkpoint_text(log) == "8:" + golden_state()));
  const ReadBack read = read_back(log);
  CHECK(read.exact());
  CHECK(read.begin == 5);
  CHECK(read.end == 12);
}

TEST_CASE("golden: a log with a checkpoint opens", "[golden]") {
  check_checkpointed_log(open_log(memory_with(read_golden_v3("log"))));
}

TEST_CASE("golden: an image with a checkpoint is installed", "[golden]") {
  const CompactedReplica replica;
  for (const auto& [name, part] : read_golden_v3("image"))
    REQUIRE(replica.entries().receive_image(part));
  REQUIRE(replica.entries().install_image());
  check_checkpointed_log(*replica.log);
}

TEST_CASE("golden: a checkpoint and its image are written byte for byte", "[golden]") {
  CHECK((make_checkpointed_log() == read_golden_v3("log")));
  CHECK((make_checkpointed_image() == read_golden_v3("image")));
}

TEST_CASE("golden: write the files of a log with a checkpoint", "[.regenerate_v3]") {
  for (const auto& [name, files] :
       {std::pair("log", make_checkpointed_log()), std::pair("image", make_checkpointed_image())}) {
    std::filesystem::remove_all(golden_v3(name));
    std::filesystem::create_directories(golden_v3(name));
    write_files(*open_file_storage(golden_v3(name), false).value(), files);
  }
}

}  // namespace
}  // namespace varve
