// Fingerprints: empty objects whose keys let a replica recognize an archive and its records without
// a download. Only archives from before heads have them. See docs/internals/archive-format.md.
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
                                   const std::stop_token& stop);

  // A random number that an archive gets before its first object, so that one which was deleted and
  // written again is not taken for the old one. 0 if it has none.
  std::uint64_t origin() const { return origins_.empty() ? 0 : origins_.front(); }
  bool accepts_origin(std::uint64_t origin) const;

  // In the order of their ends. They outlast their objects for a while.
  const std::vector<Fingerprint>& all() const { return all_; }
  std::optional<std::uint64_t> digest(const tier::ArchivedSegment& segment) const;

 private:
  std::vector<std::uint64_t> origins_;  // several only after two leaders raced
  std::vector<Fingerprint> all_;
};

}  // namespace varve::inline v0::stream
