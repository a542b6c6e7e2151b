// Epoch and offset identify a record, also in a log that was made again or copied by another tool.
#include <chrono>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "support/lone_replica.hpp"
#include "support/storage_files.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/journal.hpp"
#include "varve/salvage.hpp"

namespace varve::test::epochs {
namespace {

namespace fs = std::filesystem;

// Far more than crashes and truncations use in these tests.
constexpr std::uint32_t skipped_min = 100'000;

// File systems take their times from the kernel's timer, and tools are slower than that.
void pass_timer_tick() { std::this_thread::sleep_for(std::chrono::milliseconds(15)); }

// As `cp -a` does: files that exist are overwritten in place, and keep their inodes.
void copy_over(const fs::path& from, const fs::path& to) {
  pass_timer_tick();
  fs::create_directories(to);
  for (const auto& file : fs::directory_iterator(from)) {
    write_file(to / file.path().filename(), read_file(file.path()));
    fs::last_write_time(to / file.path().filename(), file.last_write_time());
  }
}

// As `rsync --inplace` does: files that look the same are not touched.
void copy_changed(const fs::path& from, const fs::path& to) {
  for (const auto& file : fs::directory_iterator(from)) {
    const std::string content = read_file(file.path());
    if (read_file(to / file.path().filename()) != content)
      write_file(to / file.path().filename(), content);
  }
}

// As `tar -x` does. The file system may hand out the same inodes again.
void replace_files(const fs::path& from, const fs::path& to) {
  for (const auto& file : fs::directory_iterator(to)) fs::remove(file.path());
  copy_over(from, to);
}

void replace_directory(const fs::path& from, const fs::path& to) {
  fs::remove_all(to);
  copy_over(from, to);
}

// As `cp saved/* log` does.
void copy_visible(const fs::path& from, const fs::path& to) {
  replace_directory(from, to);
  for (const auto& file : fs::directory_iterator(to))
    if (file.path().filename().string().starts_with('.')) fs::remove(file.path());
}

// Opens the log, appends a record and closes it. Returns the record's epoch.
Epoch append_one(const fs::path& path, const Options& options = small_log()) {
  Log log = open_log(path, options);
  const Offset offset = append_text(log, "order").value();
  const Epoch epoch = log.read(offset).value().epoch;
  REQUIRE(log.close());
  return epoch;
}

TEST_CASE("epochs: a log that is made again begins at another one", "[log][epoch]") {
  std::set<Epoch> seen;
  for (std::uint64_t seed = 0; seed < 50; ++seed) {
    Options options = small_log();
    options.environment = std::make_shared<SettableEnvironment>(seed);
    const Epoch epoch = open_log(make_memory_storage(), options).epoch();
    CHECK(seen.insert(epoch).second);
    CHECK((epoch.value > 0 && epoch.value < 1U << 29U));
    options.environment = std::make_shared<SettableEnvironment>(seed);
    CHECK(open_log(make_memory_storage(), options).epoch() == epoch);
  }
}

TEST_CASE("epochs: files that any tool has restored get their own", "[log][epoch]") {
  const std::map<std::string, std::function<void(const fs::path&, const fs::path&)>> tools{
      {"cp -a", copy_over},
      {"rsync --inplace", copy_changed},
      {"tar -x", replace_files},
      {"rm -r and tar -x", replace_directory},
      {"cp *", copy_visible}};
  const bool has_journal = GENERATE(false, true);
  for (const auto& [tool, restore] : tools) {
    CAPTURE(tool, has_journal);
    const TempDir root;
    const fs::path path = root.path() / "log";
    Options options = small_log();
    if (has_journal)
      options.journal =
          Journal::open(root.path() / "journal", {.background = Background::manual}).value();
    const Epoch first = append_one(path, options);
    copy_over(path, root.path() / "saved");
    CHECK(append_one(path, options) == first);
    std::set<Epoch> used{first};
    for (int restores = 0; restores < 2; ++restores) {
      restore(root.path() / "saved", path);
      const Epoch restored = append_one(path, options);
      CHECK(restored.value > first.value + skipped_min);
      CHECK(used.insert(restored).second);
      CHECK(append_one(path, options) == restored);
      CHECK(open_log(path, read_only()).read({0}).value().epoch == first);
    }
  }
}

TEST_CASE("epochs: a copy gets its own, in whatever state the log was", "[log][epoch]") {
  const TempDir root;
  const fs::path path = root.path() / "log";
  const fs::path copy = root.path() / "copy";
  Log log = open_log(path);
  const Epoch first = log.epoch();
  SECTION("it has never had a record") {
    REQUIRE(log.close());
    copy_over(path, copy);
  }
  SECTION("its writer was killed") {
    REQUIRE(append_text(log, "order"));
    copy_over(path, copy);
  }
  SECTION("the copy is made of hard links") {
    REQUIRE(append_text(log, "order"));
    REQUIRE(log.close());
    pass_timer_tick();
    fs::copy(path, copy, fs::copy_options::recursive | fs::copy_options::create_hard_links);
  }
  CHECK(append_one(copy).value > first.value + skipped_min);
}

TEST_CASE("epochs: a copy of an open log does not get the epoch of a later truncation",
          "[log][epoch]") {
  const TempDir root;
  const fs::path path = root.path() / "log";
  Log log = open_log(path, small_log());
  for (int i = 0; i < 2; ++i) REQUIRE(append_text(log, "order", {}));
  copy_over(path, root.path() / "saved");
  REQUIRE(log.truncate_suffix({1}));
  const Epoch truncated = log.epoch();
  REQUIRE(log.close());
  for (const auto& file : fs::directory_iterator(path))
    if (file.path().filename() != ".stamp") fs::remove(file.path());
  fs::remove(root.path() / "saved/.stamp");
  copy_over(root.path() / "saved", path);
  CHECK(append_one(path).value > truncated.value + skipped_min);
}

TEST_CASE("epochs: a log whose stamp could not be made counts as a copy once", "[log][epoch]") {
  const TempDir root;
  const fs::path path = root.path() / "log";
  Options earlier_release = small_log();
  earlier_release.epoch = CopyEpoch::next;
  append_one(path, earlier_release);
  Log log = open_log(path, small_log());
  fs::create_directory(path / ".stamp.new");  // as on a full disk, the file cannot be created
  REQUIRE(append_text(log, "order"));
  REQUIRE(log.close());
  fs::remove(path / ".stamp.new");
  const Epoch skipped = append_one(path);
  CHECK(skipped.value > skipped_min);
  CHECK(append_one(path) == skipped);
}

TEST_CASE("epochs: none is skipped in the original", "[log][epoch]") {
  const TempDir root;
  fs::path path = root.path() / "log";
  Epoch expected = append_one(path);
  SECTION("after a move") {
    fs::create_directory(root.path() / "elsewhere");
    fs::rename(path, root.path() / "elsewhere" / "renamed");
    path = root.path() / "elsewhere" / "renamed";
  }
  SECTION("after a writer that has appended nothing") { REQUIRE(open_log(path).close()); }
  SECTION("after a backup of links") {
    REQUIRE(snapshot(path, root.path() / "b", {.share = true}));
  }
  SECTION("after a power loss") {
    const auto disk = std::make_shared<FaultyStorage>(open_file_storage(path, false).value());
    Log log = open_log(disk);
    REQUIRE(append_text(log, "order", {}));
    REQUIRE(disk->cut_power({.keep = 0}));
    ++expected.value;
  }
  CHECK(append_one(path) == expected);
}

TEST_CASE("epochs: CopyEpoch::next begins at 1 and skips none", "[log][epoch]") {
  const TempDir root;
  Options options = small_log();
  options.epoch = CopyEpoch::next;
  CHECK(append_one(root.path() / "log", options) == Epoch{1});
  copy_over(root.path() / "log", root.path() / "copy");
  CHECK(append_one(root.path() / "copy", options) == Epoch{1});
  REQUIRE(snapshot(root.path() / "log", root.path() / "backup"));
  CHECK(append_one(root.path() / "backup", options) == Epoch{2});
}

TEST_CASE("epochs: a log without a stamp gets one", "[log][epoch]") {
  const TempDir root;
  Options earlier_release = small_log();
  earlier_release.epoch = CopyEpoch::next;
  append_one(root.path() / "log", earlier_release);
  CHECK(append_one(root.path() / "log") == Epoch{1});
  copy_over(root.path() / "log", root.path() / "copy");
  CHECK(append_one(root.path() / "copy").value > skipped_min);
}

TEST_CASE("epochs: a stamp alone is no log, and is not reported beside one", "[log][epoch]") {
  const TempDir directory;
  for (const char* name : {".stamp", ".stamp.new"}) write_file(directory.path() / name, "");
  append_one(directory.path());
  CHECK(open_log(directory.path()).recovery().unknown_files.empty());
}

TEST_CASE("epochs: a backup with CopyEpoch::next skips none in its own directory", "[log][epoch]") {
  const TempDir root;
  const Epoch first = append_one(root.path() / "log");
  REQUIRE(snapshot(root.path() / "log", root.path() / "backup", {.epoch = CopyEpoch::next}));
  CHECK(append_one(root.path() / "backup").value == first.value + 1);
}

TEST_CASE("epochs: an empty log that becomes a replica has those of its replicator",
          "[log][epoch]") {
  const auto storage = make_memory_storage();
  REQUIRE(open_log(storage).close());
  const LoneReplica replica;
  replica.replicator->epoch = {3};
  Log log = open_log(storage, replica.options());
  REQUIRE(append_text(log, "order", {}));
  REQUIRE(log.close());
  CHECK(open_log(storage, read_only()).epoch() == Epoch{3});
}

TEST_CASE("epochs: salvage without a manifest reuses none that was lost with it", "[log][epoch]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  const Epoch first = log.epoch();
  fill_segments(log, 2);
  REQUIRE(log.close());
  Files files = copy_files(*storage);
  std::erase_if(files, [](const auto& file) { return file.first.starts_with("MANIFEST"); });
  const auto damaged = memory_with(files);
  REQUIRE(salvage(*damaged));
  CHECK(open_log(damaged).epoch().value > first.value + skipped_min);
}

}  // namespace
}  // namespace varve::test::epochs
