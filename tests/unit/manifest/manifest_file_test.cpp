#include "varve/detail/manifest/manifest_file.hpp"

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string_view>
#include <vector>

#include "support/catch.hpp"
#include "support/log_files.hpp"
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

TEST_CASE("manifest file: a commit takes one sync", "[manifest]") {
  const auto storage = storage_with(/*clean=*/false);
  const auto syncs = [&] {
    return storage->calls(StorageOp::sync) + storage->calls(StorageOp::sync_names);
  };
  const std::uint64_t before = syncs();
  for (std::uint64_t number = 3; number <= 7; ++number)
    REQUIRE(commit(*storage, numbered(number, /*clean=*/number == 7)));
  CHECK(syncs() - before == 5);
  CHECK(number_in(*storage) == 7);
}

TEST_CASE("manifest file: a commit that fails at any call leaves the old or the new one",
          "[manifest]") {
  const bool was_clean = GENERATE(false, true);
  const bool clean = GENERATE(false, true);
  const std::size_t dropped = GENERATE(40u, 600u);
  const auto error = GENERATE(std::errc::io_error, std::errc::no_space_on_device);
  const Manifest next = numbered(4, clean, dropped);  // it has skipped a generation
  for (std::uint64_t call = 0;; ++call) {
    CAPTURE(was_clean, clean, dropped, error, call);
    const auto storage = storage_with(was_clean);
    const std::uint64_t before = storage->calls();
    storage->inject(
        {.after = call, .times = 1'000'000, .error = make_error_code(error), .half_done = true});
    const auto committed = commit(*storage, next);
    const bool met_fault = storage->calls() - before > call;
    storage->clear_faults();
    const bool is_refused = !committed && is_transient(committed.error());
    for (std::uint64_t seed = 0; seed < 6; ++seed) {
      const std::uint64_t number = number_after_power_cut(*storage, seed);
      CHECK(((number == 2 && !committed) || (number == 4 && !is_refused)));
    }
    // What the next writer sees must stay, whatever the cache showed it.
    REQUIRE(settle_manifest(*storage));
    const std::uint64_t seen = number_in(*storage);
    for (std::uint64_t seed = 0; seed < 6; ++seed)
      CHECK(number_after_power_cut(*storage, seed) == seen);
    if (!met_fault) break;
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

TEST_CASE("manifest file: a copy across a close or an open has a whole one", "[manifest]") {
  const auto storage = storage_with(/*clean=*/false);
  const Files open = copy_files(*storage);
  REQUIRE(commit(*storage, numbered(3, /*clean=*/true)));
  Files copied = copy_files(*storage);
  REQUIRE(commit(*storage, numbered(4, /*clean=*/false)));
  copied.at("MANIFEST") = (GENERATE(false, true) ? open : copy_files(*storage)).at("MANIFEST");
  const auto copy = memory_with(copied);
  CHECK(number_in(*copy) == 2);
  REQUIRE(commit(*copy, numbered(5, /*clean=*/false)));
  CHECK(number_in(*copy) == 5);
}

TEST_CASE("manifest file: one of an unknown version is not settled", "[manifest]") {
  Files files = copy_files(*storage_with(/*clean=*/false));
  std::vector<std::byte>& later = files.at("MANIFEST");
  store_le(later.data() + 8, std::uint32_t{99});
  store_le(later.data() + later.size() - 8, checksum(Bytes(later).first(later.size() - 8)));
  const auto storage = memory_with(files);
  REQUIRE(settle_manifest(*storage));
  CHECK((copy_files(*storage) == files));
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
      const auto loaded = load_manifest(*memory_with(damaged));
      CAPTURE(clean, name, at);
      if (clean && name == manifest_name)
        CHECK(loaded.error() == Errc::corrupt);
      else
        CHECK(loaded.value().value().start_offset == 3);
    }
  }
}

TEST_CASE("manifest file: a pointer without its slots is damage", "[manifest]") {
  const auto storage = storage_with(/*clean=*/false);
  SECTION("they are missing") { REQUIRE(storage->remove(manifest_spare_name)); }
  SECTION("they are those of another log") {
    const auto other = storage_with(/*clean=*/true);
    Manifest manifest = numbered(3, false);
    manifest.log = {3, 4};
    REQUIRE(commit(*other, manifest));
    write_file(*storage, "MANIFEST.spare", copy_files(*other).at("MANIFEST.spare"));
  }
  CHECK(load_manifest(*storage).error() == Errc::corrupt);
}

TEST_CASE("manifest file: an earlier release reads a clean one, and refuses any other",
          "[manifest]") {
  CHECK(copy_files(*storage_with(true)).at("MANIFEST") == encode_manifest(numbered(2, true)));
  CHECK(decode_manifest(copy_files(*storage_with(false)).at("MANIFEST")).error() ==
        Errc::unsupported_format);
}

TEST_CASE("manifest file: commits need no free space, also with the spare of release 0.5",
          "[manifest][no_space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 1u << 20);
  REQUIRE(store_manifest(*disk, numbered(1, true)));
  write_file(*disk, "MANIFEST.spare", std::vector<std::byte>(GENERATE(4096u, 8192u)));
  disk->overdraw(1u << 20);
  for (std::uint64_t number = 2; number < 40; ++number) {
    REQUIRE(commit(*disk, numbered(number, /*clean=*/number % 7 == 0)));
    CHECK(number_in(*disk) == number);
  }
}

TEST_CASE("manifest file: a hard-linked copy does not change", "[manifest]") {
  const TempDir original;
  const TempDir linked;
  const auto storage = open_file_storage(original.path(), false).value();
  write_files(*storage, copy_files(*storage_with(GENERATE(false, true))));
  for (const char* name : {"MANIFEST", "MANIFEST.spare"})
    std::filesystem::create_hard_link(original.path() / name, linked.path() / name);
  const Files before = copy_files(*storage);
  REQUIRE(commit(*storage, numbered(3, false)));
  CHECK(number_in(*storage) == 3);
  CHECK((copy_files(*open_file_storage(linked.path(), false).value()) == before));
}

}  // namespace manifest_file_tests
}  // namespace varve::test
