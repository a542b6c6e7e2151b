// ObjectTimes: the least timestamp of each archived segment, whose own key has only the greatest.
// The store keeps them in the keys of empty objects. See docs/internals/archive-format.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "stream/api/time_range.hpp"
#include "stream/tiering/local_lookup.hpp"

namespace varve::inline v0::stream {

// An entry names its segment by a hash of the key, so it is true in any history. Any thread.
class VARVE_EXPORT ObjectTimes {
 public:
  ObjectTimes(tier::ObjectStore& store, const std::string& folder, std::stop_token stop);

  void add(const tier::ArchivedSegment& segment, std::int64_t oldest);
  // Another leader may have stored entries.
  void mark_outdated() { listed_ = false; }

  // As first_part(), over the objects. With `may_wait` it lists the entries, and downloads one
  // segment that has none. Otherwise it stops before such a segment.
  TimeRangePart find(const KnownArchive& known, const FindTimeRange& request, std::int64_t begin,
                     std::int64_t end, bool may_wait);

  // For the leader; they wait for the store. expire() returns the keys to delete.
  Result<void> store_added();
  Result<std::vector<std::string>> expire(Offset start);

 private:
  using Id = std::pair<std::uint64_t, std::uint64_t>;  // the segment's end, and the hash
  using Entries = std::multimap<Id, std::int64_t>;     // two leaders may store different bounds

  static Id id_of(const tier::ArchivedSegment& segment);
  std::string key_of(const Entries::value_type& entry) const;
  std::optional<std::int64_t> oldest_of(const tier::ArchivedSegment& segment) const;
  Result<void> list();
  Result<std::int64_t> look_up(const tier::Archive& archive, const tier::ArchivedSegment& segment,
                               Offset offset);

  tier::ObjectStore& store_;
  const std::string prefix_;
  const std::stop_token stop_;
  std::atomic<bool> listed_{false};
  mutable std::mutex mutex_;
  Entries entries_;
  Entries unstored_;  // also in `entries_`
};

}  // namespace varve::inline v0::stream
