// Catalog: what an archive's listing says, for one of its histories.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tier/archive/histories.hpp"
#include "varve/detail/base/key_names.hpp"
#include "varve/tier/archive.hpp"

namespace varve::inline v0::tier {

class Catalog {
 public:
  Catalog() = default;
  // `prefix` is empty or ends with a slash. Keys that are not this archive's are ignored. Without
  // a `history`, it takes the newest.
  Catalog(std::string prefix, std::vector<ObjectInfo> listing,
          std::optional<std::uint64_t> history);

  // What a listing would return now, without the expired keys.
  std::vector<ObjectInfo> listing() const;

  std::uint64_t history() const { return history_; }
  const Histories& histories() const { return histories_; }
  // The prefix of this history's own keys.
  std::string folder() const { return prefix_ + history_folder(history_); }

  // `segment` ends after all others.
  void append(ArchivedSegment segment);
  void set_start(Offset start);

  // Whether the start is known even without a segment: from a marker, or from a fork.
  bool is_marked() const { return marker_ || history_ != 0; }
  bool has_marker() const { return marker_.has_value(); }
  OffsetRange offsets() const;
  std::uint64_t bytes() const { return bytes_; }

  // In order, each beginning and ending after the one before. There may be gaps and overlaps.
  const std::vector<ArchivedSegment>& segments() const { return segments_; }
  // Those that end after `offset`.
  std::span<const ArchivedSegment> from(Offset offset) const;
  // The segments that only other histories have.
  const std::vector<ObjectInfo>& abandoned() const { return abandoned_; }

  // The encryption keys of all histories.
  const detail::KeyNames& key_names() const { return key_names_; }
  void add_key_name(CipherKeyName key) { detail::add_key_name(key_names_, key); }

  // Keys that can be deleted: old markers, and objects below the start.
  const std::vector<std::string>& expired() const { return expired_; }
  std::vector<std::string> take_expired() { return std::exchange(expired_, {}); }
  void add_expired(std::string key) { expired_.push_back(std::move(key)); }

 private:
  HistoryKey split_key(std::string_view key) const;
  void expire();

  std::string prefix_;
  Histories histories_;
  std::uint64_t history_ = 0;
  std::optional<Offset> marker_;  // of this history
  Offset start_{};
  std::uint64_t bytes_ = 0;
  std::vector<ArchivedSegment> segments_;
  std::vector<ArchivedSegment> duplicates_;  // within another one, after concurrent uploads
  std::vector<ObjectInfo> abandoned_;
  std::vector<std::string> expired_;
  detail::KeyNames key_names_;
};

}  // namespace varve::inline v0::tier
