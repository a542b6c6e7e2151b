// CacheOwner: what a replica needs to acknowledge entries from the page cache. See
// docs/internals/write-caching.md.
#pragma once

#include <cstdint>

namespace varve::inline v0::raft {

// The owner of a log remembers across restarts whether it had unsynced entries. Members are called
// on any thread, and must not block.
class CacheOwner {
 public:
  virtual ~CacheOwner() = default;

  // Whether the log can have acknowledged entries that are not synced. Once true, it stays so.
  virtual bool may_cache() const = 0;
  // Called once entries that allow caching are written: whether a later opening will know if the
  // cache was lost. If not, they are synced.
  virtual bool keeps_unsynced() = 0;
  // Called inside Replicator::submit: whether those entries may commit before they are synced.
  virtual bool caches_submission() const = 0;

  struct Past {
    bool has_cached = false;
    bool is_lost = false;         // the replica may lack entries that it has acknowledged
    std::uint64_t lost_term = 0;  // from the last on_caught_up()
  };
  virtual Past past() const = 0;
  // The replica is whole again. Its loss was of entries up to that term.
  virtual void on_caught_up(std::uint64_t lost_term) = 0;

  // This replica leads in that term, and the group may have lost committed entries. Later leaders
  // are told too, until has_handled_loss() is true on one of them.
  virtual void on_group_loss(std::uint64_t term) = 0;
  virtual bool has_handled_loss(std::uint64_t term) const = 0;
};

}  // namespace varve::inline v0::raft
