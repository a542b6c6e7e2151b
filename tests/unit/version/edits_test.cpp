#include "varve/detail/version/edits.hpp"

#include <cstdint>
#include <memory>
#include <vector>

#include "support/catch.hpp"

namespace varve::detail {
namespace {

using Ids = std::vector<std::uint64_t>;

// Segment n has the offsets [10 (n - 1), 10 n).
SegmentMeta numbered_segment(std::uint64_t n, bool sealed = true) {
  return {n, 10 * (n - 1), 10 * n, n - 1, n, 8192 * (n - 1), no_time, 8192, sealed};
}

// Segments 1 and 2 are recorded, 3 is rolled, and 4 is active.
struct FourSegments {
  FourSegments() {
    Manifest manifest;
    manifest.next_segment_id = 4;
    manifest.epochs = {{1, 0}, {2, 15}};
    manifest.segments = {numbered_segment(1), numbered_segment(2), numbered_segment(3, false)};
    version = LogVersion::of(manifest, nullptr);
    auto list = std::make_shared<SegmentList>(*version.segments);
    list->sealed.push_back(numbered_segment(3));
    version.segments = list;
    version.rolled = {{numbered_segment(3)}};
  }

  // Every edit must give a manifest that can be stored.
  Manifest after(const VersionEdit& edit) const {
    Manifest manifest = apply_edit(version, edit).manifest();
    REQUIRE(decode_manifest(encode_manifest(manifest)));
    return manifest;
  }

  LogVersion version;
  PausedEnd paused{end_after(numbered_segment(4), 7), 2, RolledSegment{numbered_segment(4)}};
};

template <class Segments>
Ids ids_of(const Segments& segments) {
  Ids ids;
  for (const auto& one : segments) ids.push_back(one.id);
  return ids;
}

TEST_CASE("edits: sealing changes the manifest, and not the readers' list", "[version]") {
  const FourSegments log;
  const VersionEdit edit = seal_rolled_edit(log.version, 1, numbered_segment(4, false), 7);
  const Manifest manifest = log.after(edit);
  CHECK(ids_of(manifest.segments) == Ids{1, 2, 3, 4});
  CHECK(manifest.segments[2].sealed);
  CHECK(manifest.next_offset == 30);
  CHECK(manifest.next_segment_id == 5);
  const LogVersion next = apply_edit(log.version, edit);
  CHECK(next.segments == log.version.segments);
  CHECK(next.rolled.empty());

  VersionEdit late;
  late.tail = numbered_segment(3, false);
  CHECK(apply_edit(next, late).tail->id == 4);
}

TEST_CASE("edits: a trim removes only recorded segments below its start and limit", "[version]") {
  const FourSegments log;
  CHECK(ids_of(trim_edit(log.version, 19, 99).removed) == Ids{1});
  CHECK(ids_of(trim_edit(log.version, 35, 99).removed) == Ids{1, 2});
  CHECK(trim_edit(log.version, 35, 12).start == 12);

  const LogVersion next = apply_edit(log.version, trim_edit(log.version, 35, 99));
  CHECK(ids_of(next.segments->sealed) == Ids{3});
  CHECK(ids_of(next.facts->dropped) == Ids{1, 2});
  CHECK(next.facts->epochs.size() == 1);
  CHECK(trim_edit(next, 0, 0).start == 35);
}

TEST_CASE("edits: a rewritten segment takes the place of its originals", "[version]") {
  const FourSegments log;
  SegmentMeta made = numbered_segment(2);
  made.id = compacted_id | 9;
  const VersionEdit edit = rewrite_edit(log.version, made, {numbered_segment(2)});
  CHECK(ids_of(log.after(edit).segments) == Ids{1, made.id, 3});
  CHECK(ids_of(log.after(edit).dropped) == Ids{2});
  CHECK(log.after(edit).next_segment_id == 4);
}

TEST_CASE("edits: sealing all leaves no rolled or active segment", "[version]") {
  const FourSegments log;
  const VersionEdit edit = seal_all_edit(log.version, log.paused);
  CHECK(edit.sealed.size() == 2);
  CHECK(ids_of(log.after(edit).segments) == Ids{1, 2, 3, 4});
  CHECK(log.after(edit).segments.back().sealed);
  CHECK(log.after(edit).epoch() == 2);
}

TEST_CASE("edits: a truncation drops later segments and epochs", "[version]") {
  const FourSegments log;
  const Manifest between = log.after(truncate_edit(log.version, log.paused, 10, {}));
  CHECK(ids_of(between.segments) == Ids{1});
  CHECK(ids_of(between.dropped) == Ids{2, 3, 4});
  CHECK(between.next_segment_id == 5);
  REQUIRE(between.epochs.size() == 2);
  CHECK((between.epochs[1].epoch == 3 && between.epochs[1].offset == 10));

  SegmentMeta copy = numbered_segment(4);
  copy.id = compacted_id | 9;
  copy.end_offset = 35;
  const VersionEdit inside = truncate_edit(log.version, log.paused, 35, {copy});
  CHECK(inside.removed.empty());
  CHECK(ids_of(log.after(inside).segments) == Ids{1, 2, 3, copy.id});
  CHECK(log.after(inside).next_offset == 35);
}

TEST_CASE("edits: a restart drops everything", "[version]") {
  const FourSegments log;
  const Manifest manifest = log.after(skip_edit(log.version, log.paused, 100, std::nullopt));
  CHECK(manifest.segments.empty());
  CHECK(ids_of(manifest.dropped) == Ids{1, 2, 3, 4});
  CHECK((manifest.start_offset == 100 && manifest.next_offset == 100));
}

TEST_CASE("edits: a cut replica continues in an unsealed segment", "[version]") {
  const FourSegments log;
  ReopenedSegment last{numbered_segment(2, false)};
  last.meta.end_offset = 12;
  const Manifest manifest = log.after(cut_edit(log.version, log.paused, last));
  CHECK(ids_of(manifest.segments) == Ids{1, 2});
  CHECK(manifest.segments.back() == last.meta);
  CHECK(ids_of(manifest.dropped) == Ids{3, 4});
  CHECK(manifest.next_offset == 12);
}

}  // namespace
}  // namespace varve::detail
