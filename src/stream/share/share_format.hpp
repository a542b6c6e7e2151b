// The keys and values of share groups in the coordinator's table. See
// docs/internals/stream-format.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/share/share_runs.hpp"

namespace varve::inline v0::stream {

inline constexpr std::string_view share_key_prefix = "s";  // of heads, groups and pages

// Of a partition's head, or of the group itself.
struct ShareKey {
  std::string group{};
  std::optional<ShareId> id{};

  friend auto operator<=>(const ShareKey&, const ShareKey&) = default;
  std::string encode() const;
  static std::optional<ShareKey> decode(std::string_view key);
};

// A page belongs to the head that has its `pages_id`. Without one it is garbage.
struct VARVE_EXPORT SharePageKey {
  std::int64_t pages_id = 0;
  std::int64_t base = 0;

  static std::string prefix(std::int64_t pages_id);
  std::string encode() const;
  static std::optional<SharePageKey> decode(std::string_view key);
};

struct VARVE_EXPORT ShareHead {
  std::string topic{};
  std::optional<std::int64_t> pages_id{};
  std::int64_t end = 0;          // the first offset never delivered, or SharePosition::unstarted
  std::vector<ShareRun> runs{};  // those that are in no page

  std::string encode() const;  // in the oldest version that can hold it
  static std::optional<ShareHead> decode(std::string_view value);
  static std::optional<std::int64_t> pages_id_in(std::string_view value);
};

// Locks are stored beside the producer ids.
inline constexpr std::string_view share_lock_prefix = "locks/";

struct VARVE_EXPORT ShareLockKey {
  ShareKey partition{};
  std::uint64_t session = 0;

  static std::string prefix(const ShareKey& of);
  std::string encode() const;
  static std::optional<ShareLockKey> decode(std::string_view key);
};

// The records that one session has locked in one partition. It is not written atomically with the
// head, so a range counts only where the partition has it with the same deliveries.
struct VARVE_EXPORT StoredLock {
  std::string member{};
  Millis duration{0};
  std::int64_t deliveries_max = 0;
  std::vector<ShareRange> ranges{};

  std::string encode() const;
  static std::optional<StoredLock> decode(std::string_view value);
};
using StoredLocks = std::map<std::uint64_t, StoredLock>;  // by session

// One partition: all its pages, or those that have changed.
struct StoredShares {
  ShareHead head{};
  SharePages pages{};
  // In the keys of changed pages. The write that deletes the last page has it, but its head does not.
  std::optional<std::int64_t> pages_id{};
  StoredLocks locks{};
};

// `runs` is not empty.
VARVE_EXPORT std::string encode_share_page(std::int64_t base, const std::vector<ShareRun>& runs);
VARVE_EXPORT std::optional<std::vector<ShareRun>> decode_share_page(std::int64_t base,
                                                                    std::string_view value);

}  // namespace varve::inline v0::stream
