// Fingerprints: empty objects whose keys let a replica recognize an archive and its records without
// a download. See docs/internals/archive-format.md.
#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "stream/tiering/tier_context.hpp"

namespace varve::inline v0::stream {

struct Fingerprint {
  std::uint64_t history = 0;
  OffsetRange offsets{};
  std::uint64_t object = 0;  // a hash of its key
  std::uint64_t digest = 0;  // see digest_of()
};

// One listing of them. One thread at a time.
class Fingerprints {
 public:
  static Result<Fingerprints> list(tier::ObjectStore& store, const std::string& folder,
                                   std::stop_token stop);

  // A random number that an archive gets before its first object, so that one which was deleted and
  // written again is not taken for the old one. 0 if it has none.
  std::uint64_t origin() const { return origins_.empty() ? 0 : origins_.front(); }
  bool accepts_origin(std::uint64_t origin) const;
  Result<void> add_origin(std::uint64_t origin);

  // In the order of their ends. They outlast their objects for a while.
  const std::vector<Fingerprint>& all() const { return all_; }
  Offset end_of(std::uint64_t history) const;
  std::optional<std::uint64_t> digest(const tier::ArchivedSegment& segment) const;
  Result<void> add(std::uint64_t history, const tier::ArchivedSegment& segment,
                   std::uint64_t digest);
  // The keys of those that end at or before `offset`, except for the newest few.
  std::vector<std::string> keys_before(Offset offset) const;

 private:
  Fingerprints(tier::ObjectStore& store, std::string prefix, std::stop_token stop)
      : store_(&store), prefix_(std::move(prefix)), stop_(std::move(stop)) {}

  std::string key_of(const Fingerprint& one) const;

  tier::ObjectStore* store_;
  std::string prefix_;
  std::stop_token stop_;
  std::vector<std::uint64_t> origins_;  // several only after two leaders raced
  std::vector<Fingerprint> all_;
};

}  // namespace varve::inline v0::stream
