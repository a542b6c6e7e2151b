// The manifest of a log that is in use: a pointer of version 6, and two slots of two pages each.
#include <filesystem>

#include "support/catch.hpp"
#include "support/log_files.hpp"
#include "support/paths.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/file_storage.hpp"

namespace varve::test {
namespace {

std::filesystem::path golden_v6() { return tests_dir / "golden" / "v6"; }

// An empty log that has yet to forget 300 deleted segments.
Files make_slots() {
  detail::Manifest manifest;
  manifest.log = {0x0123456789ABCDEF, 0xFEDCBA9876543210};
  manifest.epochs = {{1, 0}};
  manifest.clean = true;
  const auto storage = make_memory_storage();
  REQUIRE(detail::store_manifest(*storage, manifest));
  manifest.clean = false;
  manifest.generation = 1;
  manifest.start_offset = manifest.next_offset = 3000;
  for (; manifest.next_segment_id <= 300; ++manifest.next_segment_id)
    manifest.dropped.push_back({manifest.next_segment_id, 10 * (manifest.next_segment_id - 1)});
  REQUIRE(detail::commit_manifest(*storage, manifest));
  return copy_files(*storage);
}

Files read_golden_v6() { return copy_files(*open_file_storage(golden_v6(), false).value()); }

TEST_CASE("golden: a log whose manifest is in its slots opens", "[golden]") {
  Log log = open_log(memory_with(read_golden_v6()));
  CHECK(append_text(log, "more").value() == Offset{3000});
}

TEST_CASE("golden: the manifest's pointer and slots are written byte for byte", "[golden]") {
  CHECK((make_slots() == read_golden_v6()));
}

TEST_CASE("golden: write the manifest's pointer and slots", "[.regenerate_v6]") {
  write_files(*open_file_storage(golden_v6(), true).value(), make_slots());
  CHECK(read_golden_v6().size() == 2);
}

}  // namespace
}  // namespace varve::test
