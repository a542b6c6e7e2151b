// v4/log lost power while its last records were only in v4/journal, so its manifest has version 4.
// The hidden test case "[.regenerate_v4]" writes both.
#include "varve/journal.hpp"

#include <filesystem>
#include <map>
#include <string>

#include "support/log_files.hpp"
#include "support/paths.hpp"
#include "varve/faulty_storage.hpp"

namespace varve {
namespace {

std::filesystem::path golden_v4(const std::string& name) {
  return test::tests_dir / "golden" / "v4" / name;
}

test::Files read_golden_v4(const std::string& name) {
  return test::copy_files(*open_file_storage(golden_v4(name), false).value());
}

Log open_journaled(const std::shared_ptr<StorageBackend>& log,
                   const std::shared_ptr<StorageBackend>& journal) {
  Options options = test::small_options();
  options.journal = varve::Journal::open(journal, {.write_back_bytes = 64u << 10,
                                                   .background = Background::manual,
                                                   .environment = options.environment})
                        .value();
  return Log::open(log, options).value();
}

std::map<std::string, test::Files> make_journaled_log() {
  const auto own = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto shared = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_journaled(own, shared);
  test::append_known(log, 8, Ack::disk);
  std::map<std::string, test::Files> folders;
  for (const auto& [name, disk] : {std::pair("log", own), std::pair("journal", shared)}) {
    const auto medium = make_memory_storage();
    disk->copy_medium({.keep = 0}, *medium).value();
    folders[name] = test::copy_files(*medium);
    folders[name].erase("LOCK");
  }
  return folders;
}

TEST_CASE("golden: a log is completed from its journal", "[golden]") {
  const auto own = test::memory_with(read_golden_v4("log"));
  CHECK(Log::open(own, {.access = Access::read_only}).value().end_offset() == Offset{3});
  const test::ReadBack read =
      test::read_back(open_journaled(own, test::memory_with(read_golden_v4("journal"))));
  CHECK(read.exact());
  CHECK(read.end == 8);
}

TEST_CASE("golden: a journal and its log are written byte for byte", "[golden]") {
  for (const auto& folder : make_journaled_log())
    CHECK((folder.second == read_golden_v4(folder.first)));
}

TEST_CASE("golden: write the files of a log with a journal", "[.regenerate_v4]") {
  for (const auto& [name, files] : make_journaled_log()) {
    std::filesystem::remove_all(golden_v4(name));
    std::filesystem::create_directories(golden_v4(name));
    test::write_files(*open_file_storage(golden_v4(name), false).value(), files);
  }
}

}  // namespace
}  // namespace varve
