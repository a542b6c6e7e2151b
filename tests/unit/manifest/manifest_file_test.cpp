#include "varve/detail/manifest/manifest_file.hpp"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "support/catch.hpp"
#include "support/log_files.hpp"
#include "support/plain_manifest.hpp"
#include "support/small_disk.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/file_storage.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {
namespace manifest_file_tests {

using namespace detail;

// Its start offset tells it from others. From 250 dropped segments on it takes two pages.
Manifest numbered(std::uint64_t number, bool clean, std::size_t dropped = 40) {
  Manifest manifest;
  manifest.log = {1, 2};
  manifest.generation = manifest.start_offset = manifest.next_offset = number;
  manifest.clean = clean;
  manifest.dropped.assign(dropped + number, {number, number});
  return manifest;
}

Result<void> commit(StorageBackend& storage, Manifest manifest) {
  return commit_manifest(storage, manifest);
}

std::uint64_t number_in(StorageBackend& storage) {
  return load_manifest(storage).value().value().start_offset;
}

std::uint64_t number_after_power_cut(const FaultyStorage& storage, std::uint64_t seed) {
  const auto medium = make_memory_storage();
  storage.copy_medium({.seed = seed}, *medium).value();
  return number_in(*medium);
}

// Has the manifest 2.
std::shared_ptr<FaultyStorage> storage_with(bool clean) {
  auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  REQUIRE(store_manifest(*storage, numbered(1, true)));
  REQUIRE(commit(*storage, numbered(2, clean)));
  return storage;
}

// The files that it begins with cannot be opened for writing, under any name.
class ReadOnlyFiles final : public ForwardingStorage {
 public:
  explicit ReadOnlyFiles(const Files& files) : ForwardingStorage(memory_with(files)) {
    for (const auto& [name, content] : files) names_.insert(name);
  }

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    if (mode != OpenMode::read && names_.contains(std::string(name)))
      return Error(std::make_error_code(std::errc::permission_denied));
    return ForwardingStorage::open(name, mode);
  }
  Result<void> rename(std::string_view from, std::string_view to) override {
    names_.erase(std::string(to));
    if (names_.erase(std::string(from)) != 0) names_.emplace(to);
    return ForwardingStorage::rename(from, to);
  }

 private:
  std::set<std::string> names_;
};

TEST_CASE("manifest file: a commit takes one sync", "[manifest]") {
  const auto storage = storage_with(/*clean=*/false);
  const auto syncs = [&] {
    return storage->calls(StorageOp::sync) + storage->calls(StorageOp::sync_names);
  };
  const std::uint64_t before = syncs();
  for (std::uint64_t number = 3; number <= 7; ++number)
    REQUIRE(commit(*storage, numbered(number, /*clean=*/false)));
  CHECK(syncs() - before == 5);
  CHECK(number_in(*storage) == 7);
}

TEST_CASE("manifest file: the copies of a clean one are equal and durable", "[manifest]") {
  const auto medium = make_memory_storage();
  REQUIRE(storage_with(/*clean=*/true)->copy_medium({.keep = 0}, *medium));
  const Files files = copy_files(*medium);
  CHECK(files.size() == 2);
  CHECK(files.at("MANIFEST") == files.at("MANIFEST.2"));
  CHECK(number_in(*medium) == 2);
}

// Earlier releases take all of the file for the manifest, and then refuse its version.
TEST_CASE("manifest file: its checksum ends the file, which grows and shrinks", "[manifest]") {
  const auto storage = storage_with(/*clean=*/false);
  std::uint64_t number = 2;
  for (const auto& [dropped, pages] : {std::pair(2000u, 9u), {1500u, 9u}, {40u, 1u}}) {
    REQUIRE(commit(*storage, numbered(++number, /*clean=*/false, dropped)));
    const std::vector<std::byte> file = copy_files(*storage).at("MANIFEST");
    CHECK(file.size() == pages * manifest_page_bytes);
    CHECK(is_whole_manifest(file));
    CHECK(version_of(file) == manifest_version);
  }
}

// The files of the manifest 2, as a writer may find them.
std::map<std::string, Files> starting_points() {
  std::map<std::string, Files> all;
  for (const bool clean : {false, true}) {
    const Files equal = all[clean ? "closed" : "killed"] = copy_files(*storage_with(clean));
    for (const std::string name : {"MANIFEST", "MANIFEST.2"}) {
      const std::string state = (clean ? "closed, " : "killed, ") + name;
      (all[state + " missing"] = equal).erase(name);
      (all[state + " cut"] = equal).at(name).resize(100);
    }
  }
  const Files plain = {{"MANIFEST", encode_old_manifest(numbered(2, true))}};
  all["release 0.5"] = plain;
  (all["release 0.6, closed"] = plain)["MANIFEST.spare"].resize(2 * manifest_page_bytes);

  std::vector<std::byte> slot = encode_old_manifest(numbered(2, false));
  std::vector<std::byte> pointer(slot.begin(), slot.begin() + 32);
  store_le(pointer.data() + 8, manifest_pointer_version);
  pointer.resize(manifest_fixed_bytes + manifest_check_bytes);
  slot.resize(2 * manifest_page_bytes);
  all["release 0.6, killed"] = {{"MANIFEST", padded_manifest(pointer, 0, manifest_page_bytes)},
                                {"MANIFEST.spare", slot}};
  all["release 0.6, torn"] = {{"MANIFEST", pointer}, {"MANIFEST.spare", slot}};
  return all;
}

void check_two_copies(StorageBackend& storage, std::uint64_t number) {
  const Files files = copy_files(storage);
  CHECK(!files.contains("MANIFEST.spare"));
  for (const char* name : {"MANIFEST", "MANIFEST.2"})
    CHECK(number_in(*memory_with({{name, files.at(name)}})) == number);
}

// Returns whether the commit has met the fault.
bool check_failed_commit(const Files& files, const Manifest& next, const Fault& fault) {
  const auto storage = std::make_shared<FaultyStorage>(memory_with(files));
  storage->inject(fault);
  const auto committed = commit(*storage, next);
  const bool met_fault = storage->calls() > fault.after;
  storage->clear_faults();
  const bool is_refused = !committed && is_transient(committed.error());
  for (std::uint64_t seed = 0; seed < 4; ++seed) {
    const std::uint64_t number = number_after_power_cut(*storage, seed);
    CHECK(((number == 2 && !committed) || (number == 4 && !is_refused)));
  }
  // What the next writer sees must stay, whatever the cache showed it.
  REQUIRE(settle_manifest(*storage));
  const std::uint64_t seen = number_in(*storage);
  for (std::uint64_t seed = 0; seed < 4; ++seed)
    CHECK(number_after_power_cut(*storage, seed) == seen);
  REQUIRE(commit(*storage, numbered(5, /*clean=*/true)));
  const auto medium = make_memory_storage();
  REQUIRE(storage->copy_medium({.keep = 0}, *medium));
  check_two_copies(*medium, 5);
  return met_fault;
}

TEST_CASE("manifest file: a commit that fails at any call leaves the old or the new one",
          "[manifest]") {
  const bool is_large = GENERATE(false, true);
  const auto error = GENERATE(std::errc::io_error, std::errc::no_space_on_device);
  // It has skipped a generation.
  const Manifest next = numbered(4, /*clean=*/!is_large, is_large ? 600 : 40);
  for (const auto& [state, files] : starting_points()) {
    for (std::uint64_t call = 0;; ++call) {
      CAPTURE(state, is_large, error, call);
      const Fault fault{
          .after = call, .times = 1'000'000, .error = make_error_code(error), .half_done = true};
      if (!check_failed_commit(files, next, fault)) break;
    }
  }
}

TEST_CASE("manifest file: a kill at any call and then a power loss at any call leave a whole one",
          "[manifest]") {
  for (const auto& [state, files] : starting_points()) {
    const auto storage = std::make_shared<FaultyStorage>(memory_with(files));
    std::vector<std::shared_ptr<FaultyStorage>> killed;
    storage->on_call([&](StorageOp op, std::string_view) {
      if (op == StorageOp::write || op == StorageOp::sync || op == StorageOp::sync_names)
        killed.push_back(storage->copy_after_kill(make_memory_storage()).value());
    });
    REQUIRE(commit(*storage, numbered(3, /*clean=*/false)));
    storage->on_call({});
    killed.push_back(storage);
    for (const auto& left : killed) {
      REQUIRE(settle_manifest(*left));
      const std::uint64_t seen = number_in(*left);
      left->on_call([&, &name = state](StorageOp op, std::string_view) {
        if (op != StorageOp::sync && op != StorageOp::sync_names) return;
        for (std::uint64_t seed = 0; seed < 4; ++seed) {
          const std::uint64_t number = number_after_power_cut(*left, seed);
          CAPTURE(name, seen, seed);
          CHECK((number == seen || number == 4));
        }
      });
      REQUIRE(commit(*left, numbered(4, /*clean=*/false)));
      left->on_call({});
    }
  }
}

TEST_CASE("manifest file: readers and copies see a whole one at every call", "[manifest]") {
  const auto storage = storage_with(/*clean=*/true);
  std::uint64_t done = 2;
  bool is_looking = false;
  storage->on_call([&](StorageOp, std::string_view) {
    if (std::exchange(is_looking, true)) return;
    CHECK(number_in(*memory_with(copy_files(*storage))) - done <= 1);
    for (std::uint64_t seed = 0; seed < 4; ++seed)
      CHECK(number_after_power_cut(*storage, seed) - done <= 1);
    is_looking = false;
  });
  for (; done < 12; ++done) {
    Manifest next = numbered(done + 1, /*clean=*/done % 5 == 0, done % 3 * 200);
    next.generation = 2 * next.start_offset;
    REQUIRE(commit_manifest(*storage, next));
  }
}

TEST_CASE("manifest file: a copy across a close or an open of release 0.6 has a whole one",
          "[manifest]") {
  Files files = starting_points().at("release 0.6, killed");
  std::fill_n(files.at("MANIFEST.spare").begin(), 8, std::byte{0});
  const auto copy = memory_with(files);
  CHECK(number_in(*copy) == 2);
  REQUIRE(commit(*copy, numbered(5, /*clean=*/false)));
  check_two_copies(*copy, 5);
}

TEST_CASE("manifest file: settling changes no file", "[manifest]") {
  for (const auto& [state, files] : starting_points()) {
    CAPTURE(state);
    const auto storage = memory_with(files);
    const ManifestState found = settle_manifest(*storage).value();
    CHECK(found.unequal_generation.has_value() == (state != "closed" && state != "killed"));
    CHECK(found.damaged_copy.has_value() == (state.find("MANIFEST") != std::string::npos));
    CHECK((copy_files(*storage) == files));
  }
}

TEST_CASE("manifest file: one of an unknown version decides alone", "[manifest]") {
  Files files = copy_files(*storage_with(/*clean=*/false));
  std::vector<std::byte>& later = files.at("MANIFEST");
  store_le(later.data() + 8, std::uint32_t{99});
  store_le(later.data() + later.size() - 8, checksum(Bytes(later).first(later.size() - 8)));
  const auto storage = memory_with(files);
  CHECK(!settle_manifest(*storage).value().unequal_generation);
  CHECK(load_manifest(*storage).error() == Errc::unsupported_format);
}

TEST_CASE("manifest file: damage never brings back an older one", "[manifest]") {
  const bool clean = GENERATE(false, true);
  const auto storage = storage_with(/*clean=*/false);
  REQUIRE(commit(*storage, numbered(3, clean)));
  const Files files = copy_files(*storage);
  for (const auto& [name, content] : files) {
    for (std::size_t at = 0; at < content.size(); at += 61) {
      Files damaged = files;
      damaged.at(name)[at] ^= std::byte{1};
      CAPTURE(clean, name, at);
      CHECK(number_in(*memory_with(damaged)) == 3);
      CHECK(settle_manifest(*memory_with(damaged)).value().damaged_copy.value().file == name);
    }
  }
}

TEST_CASE("manifest file: without an intact copy of one log it is damaged", "[manifest]") {
  Files files = copy_files(*storage_with(/*clean=*/false));
  Manifest other = numbered(3, false);
  other.log = {3, 4};
  SECTION("both are damaged") {
    for (auto& [name, content] : files) content[50] ^= std::byte{1};
  }
  SECTION("one is of another log") {
    files.at(GENERATE("MANIFEST", "MANIFEST.2")) = encode_manifest(other);
  }
  SECTION("the slots of a pointer are missing, or of another log") {
    files = starting_points().at("release 0.6, killed");
    std::ranges::copy(encode_old_manifest(other), files.at("MANIFEST.spare").begin());
    if (GENERATE(false, true)) files.erase("MANIFEST.spare");
  }
  CHECK(load_manifest(*memory_with(files)).error() == Errc::corrupt);
}

TEST_CASE("manifest file: commits need no free space, also the first one of an old log",
          "[manifest][no_space]") {
  const std::string state =
      GENERATE("closed", "release 0.6, closed", "release 0.6, killed", "release 0.6, torn");
  CAPTURE(state);
  const auto disk = std::make_shared<SmallDisk>(memory_with(starting_points().at(state)), 1u << 20);
  disk->overdraw(1u << 20);
  for (std::uint64_t number = 3; number < 150; number += 7) {
    REQUIRE(commit(*disk, numbered(number, /*clean=*/number % 3 == 0)));
    check_two_copies(*disk, number);
  }
}

TEST_CASE("manifest file: a hard-linked copy does not change", "[manifest]") {
  for (const auto& [state, files] : starting_points()) {
    CAPTURE(state);
    const TempDir original;
    const TempDir linked;
    const auto storage = open_file_storage(original.path(), false).value();
    write_files(*storage, files);
    for (const auto& [name, content] : files)
      std::filesystem::create_hard_link(original.path() / name, linked.path() / name);
    REQUIRE(commit(*storage, numbered(3, false)));
    check_two_copies(*storage, 3);
    CHECK((copy_files(*open_file_storage(linked.path(), false).value()) == files));
  }
}

TEST_CASE("manifest file: read-only files are replaced", "[manifest]") {
  for (const auto& [state, files] : starting_points()) {
    CAPTURE(state);
    const auto storage = std::make_shared<ReadOnlyFiles>(files);
    REQUIRE(commit(*storage, numbered(3, false)));
    check_two_copies(*storage, 3);
  }
}

TEST_CASE("manifest file: the first bytes tell whether it has changed", "[manifest]") {
  for (const auto& [state, files] : starting_points()) {
    CAPTURE(state);
    const auto storage = memory_with(files);
    const Manifest before = load_manifest(*storage).value().value();
    if (state != "release 0.6, killed" && state != "release 0.6, torn")
      CHECK(has_generation(*storage, before.log, before.generation));
    CHECK(!has_generation(*storage, {3, 4}, before.generation));
    CHECK(!has_generation(*storage, before.log, 0));
    REQUIRE(commit(*storage, numbered(3, false)));
    CHECK(!has_generation(*storage, before.log, before.generation));
  }
}

}  // namespace manifest_file_tests
}  // namespace varve::test
