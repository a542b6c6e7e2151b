// LogVersion: the structure of a log at one moment. A published version never changes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/segment_list.hpp"

namespace varve::inline v0::detail {

class SegmentWriter;

// A segment that takes no more appends, and that the manifest does not list as sealed yet.
struct RolledSegment {
  SegmentMeta meta{};
  std::shared_ptr<SegmentWriter> writer{};
};

// Versions share the parts that a change leaves alone. Readers hold only `segments`, so they keep
// no rolled file open.
struct LogVersion {
  // The manifest without its segments. This includes the start, the epochs and the checkpoint.
  std::shared_ptr<const ManifestFacts> facts = new_shared<ManifestFacts>();
  std::shared_ptr<const SegmentList> segments = new_shared<SegmentList>();
  // The last ones of `segments->sealed`, oldest first.
  std::vector<RolledSegment> rolled{};
  // The manifest's entry for the segment after the sealed ones, if it has one.
  std::optional<SegmentMeta> tail{};

  // The version of a writer that has recovered `manifest`. `active` may be null.
  static LogVersion of(const Manifest& manifest, std::shared_ptr<const ActiveView> active) {
    LogVersion version;
    std::span<const SegmentMeta> sealed(manifest.segments);
    if (!sealed.empty() && !sealed.back().sealed) {
      version.tail = sealed.back();
      sealed = sealed.first(sealed.size() - 1);
    }
    version.facts = new_shared<ManifestFacts>(manifest);
    version.segments =
        new_shared<SegmentList>(SegmentList{SegmentTable(sealed), std::move(active)});
    return version;
  }

  // The segments that the manifest lists as sealed. Only these are trimmed and compacted.
  std::vector<SegmentMeta> recorded() const {
    std::vector<SegmentMeta> all = segments->sealed.all();
    all.resize(all.size() - rolled.size());
    return all;
  }

  Manifest manifest() const {
    Manifest whole{*facts, recorded()};
    if (tail) whole.segments.push_back(*tail);
    return whole;
  }
};

}  // namespace varve::inline v0::detail
