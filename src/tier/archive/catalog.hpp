// Catalog: what an archive's listing says.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/tier/archive.hpp"

namespace varve::inline v0::tier {

class Catalog {
 public:
  Catalog() = default;
  // `prefix` is empty or ends with a slash. Keys that are not this archive's are ignored.
  Catalog(std::string prefix, std::vector<ObjectInfo> listing);

  // `segment` ends after all others.
  void append(ArchivedSegment segment);
  void set_start(Offset start);

  // Whether a start marker exists.
  bool is_marked() const { return marked_; }
  OffsetRange offsets() const;
  std::uint64_t bytes() const { return bytes_; }

  // In order, each beginning and ending after the one before. There may be gaps and overlaps.
  const std::vector<ArchivedSegment>& segments() const { return segments_; }
  // Those that end after `offset`.
  std::span<const ArchivedSegment> from(Offset offset) const;

  // Keys that can be deleted: old markers, and objects below the start.
  const std::vector<std::string>& expired() const { return expired_; }
  void clear_expired() { expired_.clear(); }

 private:
  void expire();

  std::string prefix_;
  bool marked_ = false;
  Offset start_{};
  std::uint64_t bytes_ = 0;
  std::vector<ArchivedSegment> segments_;
  std::vector<ArchivedSegment> duplicates_;  // within another one, after concurrent uploads
  std::vector<std::string> expired_;
};

}  // namespace varve::inline v0::tier
