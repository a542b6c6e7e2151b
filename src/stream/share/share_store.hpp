// ShareStore: writes the changes of share groups to the coordinator's table.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "stream/share/share_format.hpp"
#include "stream/share/share_group.hpp"
#include "stream/table/store.hpp"

namespace varve::inline v0::stream {

// A partition's head and its changed pages are one atomic write. Pages are valid only together, so
// a write must know whether the previous one has failed: one round of writes runs at a time, and
// requests that arrive meanwhile share the next. A partition is reset or deleted by its head alone,
// and its pages are deleted afterwards. Its locks are further writes of the same round.
//
// All members require the owner's `mutex`, which the table's callbacks take too.
class ShareStore {
 public:
  using Keys = std::vector<ShareKey>;
  using FindGroup = std::function<ShareGroup*(const std::string&)>;  // null if there is none

  ShareStore(Store& table, Store& locks, std::mutex& mutex, FindGroup find_group)
      : table_(table), locks_(locks), mutex_(mutex), find_group_(std::move(find_group)) {}

  // Calls `add` in the order of the keys, with the state unless the key is a group's.
  Result<void> load(const std::function<void(const ShareKey&, StoredShares)>& add);

  // Stores the current state of the keys, or a later one. `done` may be empty.
  void store(const Keys& keys, Done<Errc> done, Deferred& after);
  // Repeats the writes that have failed, and deletes the pages that no head has.
  void retry(Deferred& after);

  // For keys whose memory differs from the table, with no write on its way.
  void mark_unsaved(const ShareKey& key) { unsaved_.insert(key); }
  bool is_unsaved(const ShareKey& key) const { return unsaved_.contains(key); }
  Keys unsaved_of(const std::string& group) const;
  // Also false while a write is on its way.
  bool is_saved(const ShareKey& key) const;

 private:
  struct Round {
    std::set<ShareKey> keys{};
    std::vector<Done<Errc>> waiters{};
    std::map<std::int64_t, std::string>
        dropped{};  // ids of pages, with the heads that give them up
  };

  std::map<ShareKey, StoredLocks> load_locks();
  Store::Changes changes_of(const ShareKey& key, Store::Changes& locks);
  void add_lock_changes(const ShareKey& key, const StoredLocks& held,
                        Store::Changes& changes) const;
  void start_round(Deferred& after);
  void end_round(Errc error);
  void delete_garbage(Deferred& after);

  Store& table_;
  Store& locks_;
  std::mutex& mutex_;
  const FindGroup find_group_;

  std::optional<Round> running_;
  Round next_;
  std::set<ShareKey> unsaved_;
  std::set<std::int64_t> garbage_;  // ids of pages
  std::int64_t last_pages_id_ = 0;
};

}  // namespace varve::inline v0::stream
