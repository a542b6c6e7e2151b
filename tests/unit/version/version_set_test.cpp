#include "varve/detail/version/version_set.hpp"

#include <memory>
#include <string_view>
#include <utility>

#include "support/catch.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/version/edits.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/memory_storage.hpp"

namespace varve::detail {
namespace {

constexpr SegmentMeta first_of_two{1, 0, 10, 0, 1, 0, no_time, 8192, true};
constexpr SegmentMeta second_of_two{2, 10, 20, 1, 2, 8192, no_time, 8192, true};

// A log without files that has one sealed segment, and is durable up to offset 10.
struct Committing {
  Committing() {
    Manifest manifest;
    manifest.generation = 9;
    manifest.next_segment_id = 2;
    manifest.segments = {first_of_two};
    core.current.publish(nullptr, std::make_shared<LogVersion>(LogVersion::of(manifest, nullptr)),
                         {20, 10});
    REQUIRE(commit_manifest(*storage, manifest));
    versions.emplace(core);
  }

  Result<Changes> commit(const VersionEdit& edit) {
    const MutexLock lock(versions->locks.change);
    return versions->commit(edit);
  }
  Result<Changes> trim(std::uint64_t start) {
    return commit(trim_edit(*versions->current(), start, start));
  }

  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  LogCore core{storage, {1, 2}, {}};
  std::optional<VersionSet> versions;
};

TEST_CASE("version set: a commit stores, publishes and reports its edit", "[version]") {
  Committing log;
  const auto before = log.versions->current();
  const auto changes = log.trim(10);
  REQUIRE(changes);
  CHECK((changes->old_start == 0 && changes->start == 10 && changes->removed.size() == 1));
  CHECK(log.core.marks.start == 10);
  CHECK(log.core.current.list()->sealed.empty());
  CHECK(encode_manifest(**load_manifest(*log.storage)) ==
        encode_manifest(log.versions->current()->manifest()));
  CHECK(before->segments->sealed.size() == 1);
}

TEST_CASE("version set: a transient error changes nothing, and uses up a generation", "[version]") {
  Committing log;
  log.storage->inject(
      {.ops = {StorageOp::write}, .error = std::make_error_code(std::errc::too_many_files_open)});
  const auto before = log.versions->current();
  CHECK(!log.trim(6));
  CHECK(log.versions->current() == before);
  CHECK(!log.core.failure.happened());
  REQUIRE(log.trim(7));
  CHECK(log.core.current.facts()->generation == 12);  // 11 belongs to the copy of 9
  CHECK((*load_manifest(*log.storage))->start_offset == 7);
}

TEST_CASE("version set: any other error fails the log, and ends all commits", "[version]") {
  Committing log;
  log.storage->inject({.ops = {StorageOp::sync}});
  CHECK(!log.trim(6));
  CHECK(log.core.failure.happened());
  CHECK(log.core.marks.start == 0);
  CHECK(log.versions->commit(FactsEdit{.encrypted = true}).error() == Errc::failed);
}

TEST_CASE("version set: an edit whose assumption does not hold is refused", "[version]") {
  Committing log;
  VersionEdit edit;
  SECTION("its start is not durable") { edit.start = 11; }
  SECTION("its segment is gone") { edit.replaced = {second_of_two}; }
  SECTION("it was planned before a truncation") { edit.truncations = 1; }
  const std::uint64_t calls = log.storage->calls();
  const auto refused = log.commit(edit);
  REQUIRE(!refused);
  CHECK(is_conflict(refused.error()));
  CHECK(log.storage->calls() == calls);
}

TEST_CASE("version set: a roll during a commit is in the result", "[version]") {
  Committing log;
  log.storage->on_call([&](StorageOp op, std::string_view /*name*/) {
    if (op == StorageOp::sync)
      CurrentVersion::Roll(log.core.current).publish(RolledSegment{second_of_two}, nullptr);
  });
  REQUIRE(log.trim(10));
  CHECK(log.core.current.list()->sealed.all() == std::vector{second_of_two});
  CHECK(log.core.current.rolled_count() == 1);
  CHECK(log.core.current.facts()->generation == 10);
}

TEST_CASE("version set: a commit during a roll is in the result", "[version]") {
  Committing log;
  CurrentVersion::Roll roll(log.core.current);
  REQUIRE(log.trim(10));
  roll.publish(RolledSegment{second_of_two}, nullptr);
  CHECK(log.core.current.list()->sealed.all() == std::vector{second_of_two});
  CHECK(log.core.marks.start == 10);
}

TEST_CASE("version set: deleted files are left out of the next manifest", "[version]") {
  Committing log;
  REQUIRE(log.trim(10));
  CHECK(log.core.current.facts()->dropped.size() == 1);
  REQUIRE(log.versions->remove_files(log.core.space.deletable()).value() == 1);
  REQUIRE(log.versions->commit(FactsEdit{}));
  CHECK((*load_manifest(*log.storage))->dropped.empty());
}

}  // namespace
}  // namespace varve::detail
