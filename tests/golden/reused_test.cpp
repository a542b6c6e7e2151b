// v1-reused was killed with a shortened segment, a copied frame, a reused active segment and a kept
// file. The hidden test case "[.regenerate_reused]" writes it.
#include <filesystem>

#include "support/paths.hpp"
#include "support/plain_manifest.hpp"
#include "support/reusing_log.hpp"
#include "varve/inspect.hpp"

namespace varve {
namespace {

test::Files make_reused_log() {
  const auto storage = make_memory_storage();
  Log log = test::open_log(storage, test::with_first_epoch(test::reusing()));
  test::append_known(log, 700, Ack::os);
  REQUIRE(log.truncate_prefix(log.segments().end()[-2].offsets.begin));
  REQUIRE(log.truncate_suffix({670}));
  test::append_known(log, 675, Ack::disk);
  test::Files files = test::with_plain_manifest(test::copy_files(*storage));
  files.erase("LOCK");
  return files;
}

test::Files read_reused_log() {
  return test::copy_files(*open_file_storage(test::tests_dir / "golden/v1-reused", false).value());
}

TEST_CASE("golden: old bytes after the ends of segments are no records", "[golden]") {
  const test::Files files = read_reused_log();
  CHECK(test::header_of(files.at(test::segment_names(files).back())).is_reused());
  const auto storage = test::memory_with(files);
  CHECK(verify(*storage).value().intact());
  const Log log = test::open_log(storage, {.recovery = Recovery::fail_on_any_damage});
  const test::ReadBack read = test::read_back(log);
  CHECK(read.exact());
  CHECK(read.end == 675);
}

TEST_CASE("golden: reuse and truncation write the same bytes", "[golden]") {
  CHECK((make_reused_log() == read_reused_log()));
}

TEST_CASE("golden: regenerate the reused log", "[.regenerate_reused]") {
  const auto folder = test::tests_dir / "golden/v1-reused";
  std::filesystem::remove_all(folder);
  test::write_files(*open_file_storage(folder, true).value(), make_reused_log());
  CHECK((make_reused_log() == read_reused_log()));
}

}  // namespace
}  // namespace varve
