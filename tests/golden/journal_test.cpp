// v4/log lost power while its last records were only in its journal, so its manifest has version 4.
// v4/journal is that journal as a log, and v5/journal as a ring. v4-held/log is that log with a
// held mark in its open frame. The hidden test case "[.regenerate_v5]" writes it and the ring.
//
// Release 0.3 wrote v4-carried. The logs "a" and "b" lost power with the records "one" and "two" only
// in the journal, which has since carried them over a write-back and released a third log.
#include "varve/journal.hpp"

#include <filesystem>
#include <map>
#include <string>

#include "support/log_files.hpp"
#include "support/paths.hpp"
#include "support/plain_manifest.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"

namespace varve {
namespace {

std::filesystem::path golden_folder(const std::string& name) {
  return test::tests_dir / "golden" / name;
}

test::Files read_golden_folder(const std::string& name) {
  return test::copy_files(*open_file_storage(golden_folder(name), false).value());
}

Log open_journaled(const std::shared_ptr<StorageBackend>& log,
                   const std::shared_ptr<StorageBackend>& journal) {
  Options options = test::with_first_epoch(test::small_options());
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
    disk->copy_medium({.keep = disk == shared ? 1.0 : 0.0}, *medium).value();  // with its proof
    folders[name] = test::with_plain_manifest(test::copy_files(*medium));
    folders[name].erase("LOCK");
  }
  return folders;
}

const JournalOptions manual_journal{.write_back_bytes = 64u << 10,
                                    .background = Background::manual};

// Opens a new copy of a log of v4-carried.
void check_carried_log(const std::string& name, const std::shared_ptr<varve::Journal>& journal) {
  Options options = test::small_options();
  options.access = Access::read_only;
  options.journal = journal;
  const Log log =
      test::open_log(test::memory_with(read_golden_folder("v4-carried/" + name)), options);
  CHECK(log.recovery().lost.empty());
  CHECK(test::read_values(log, {3}) == std::vector<std::string>{"one", "two"});
}

void check_carried_logs(const std::shared_ptr<StorageBackend>& storage) {
  const auto journal = varve::Journal::open(storage, manual_journal).value();
  for (const char* name : {"a", "b"}) check_carried_log(name, journal);
}

std::uint8_t manifest_version_of(StorageBackend& storage) {
  return static_cast<std::uint8_t>(test::copy_files(storage).at("MANIFEST").at(8));
}

TEST_CASE("golden: a log is completed from its journal", "[golden]") {
  const auto own = test::memory_with(read_golden_folder(GENERATE("v4/log", "v4-held/log")));
  CHECK(Log::open(own, {.access = Access::read_only}).value().end_offset() == Offset{3});
  const auto journal = test::memory_with(read_golden_folder(GENERATE("v4/journal", "v5/journal")));
  CHECK(verify(*journal).value().intact());
  const test::ReadBack read = test::read_back(open_journaled(own, journal));
  CHECK(read.exact());
  CHECK(read.end == 8);
  CHECK(verify(*journal).value().intact());
}

TEST_CASE("golden: a reader finds a journal of version 1 by its path", "[golden]") {
  const Log log = Log::open(golden_folder("v4-carried/a"), {.access = Access::read_only}).value();
  CHECK(test::read_values(log, {3}) == std::vector<std::string>{"one", "two"});
}

TEST_CASE("golden: a journal keeps version 1 until it is enabled", "[golden]") {
  const auto storage = test::memory_with(read_golden_folder("v4-carried/journal"));
  JournalOptions options = manual_journal;
  options.enabled = [] { return false; };
  {
    const auto journal = varve::Journal::open(storage, options).value();
    Log log = Log::open(test::memory_with(read_golden_folder("v4-carried/a")),
                        {.background = Background::manual, .journal = journal})
                  .value();
    for (int i = 0; i < 6; ++i) REQUIRE(test::append_text(log, "x", {}));
    REQUIRE(journal->write_back());
    CHECK(manifest_version_of(*storage) == detail::manifest_version);
  }
  CHECK(manifest_version_of(*storage) == detail::manifest_version);
  check_carried_log("b", varve::Journal::open(storage, options).value());
}

TEST_CASE("golden: converting and closing a journal survives a crash or an error at any call",
          "[golden]") {
  const test::Files files = read_golden_folder("v4-carried/journal");
  std::uint64_t calls = 0;
  {
    const auto disk = std::make_shared<FaultyStorage>(test::memory_with(files));
    std::vector<std::shared_ptr<StorageBackend>> states;
    disk->on_call([&](StorageOp op, std::string_view) {
      if (op == StorageOp::read || op == StorageOp::list) return;
      for (const double keep : {0.0, 0.5, 1.0})
        disk->copy_medium({states.size(), keep}, *states.emplace_back(make_memory_storage()))
            .value();
    });
    const auto journal = varve::Journal::open(disk, manual_journal).value();
    const std::uint64_t before = disk->calls();
    REQUIRE(journal->write_back());
    CHECK(manifest_version_of(*states.back()) == 5);
    CHECK(test::segment_names(test::copy_files(*states.back())).empty());
    REQUIRE(journal->close());
    calls = disk->calls() - before;
    CHECK(manifest_version_of(*states.back()) == 5);
    for (const auto& state : states) check_carried_logs(state);
  }
  for (std::uint64_t call = 0; call < calls; ++call) {
    for (const auto error :
         {make_error_code(Errc::no_space), make_error_code(std::errc::io_error)}) {
      CAPTURE(call, error.message());
      const auto disk = std::make_shared<FaultyStorage>(test::memory_with(files));
      const auto journal = varve::Journal::open(disk, manual_journal).value();
      const std::uint64_t before = disk->calls();
      disk->inject({.after = call, .error = error, .half_done = true});
      (void)journal->write_back();
      if (disk->calls() - before > call) (void)journal->write_back();  // continues after the error
      (void)journal->close();
      disk->clear_faults();
      for (const char* name : {"a", "b"}) check_carried_log(name, journal);
      const auto medium = make_memory_storage();
      disk->copy_medium({.seed = call}, *medium).value();
      check_carried_logs(medium);
    }
  }
}

TEST_CASE("golden: a journal and its log are written byte for byte", "[golden]") {
  const auto folders = make_journaled_log();
  CHECK((folders.at("log") == read_golden_folder("v4-held/log")));
  CHECK((folders.at("journal") == read_golden_folder("v5/journal")));
}

TEST_CASE("golden: write the files of a ring", "[.regenerate_v5]") {
  for (const auto& [name, files] : make_journaled_log()) {
    const std::filesystem::path folder =
        golden_folder(name == "log" ? "v4-held/log" : "v5/journal");
    std::filesystem::remove_all(folder);
    std::filesystem::create_directories(folder);
    test::write_files(*open_file_storage(folder, false).value(), files);
  }
}

}  // namespace
}  // namespace varve
