// ShareRuns: the unfinished records of one partition of a share group, in small pages.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "stream/api/shares.hpp"
#include "stream/base/executor.hpp"

namespace varve::inline v0::stream {

struct ShareLock {
  std::string member{};
  std::uint64_t session = 0;
  Clock::time_point until{};
  std::int64_t deliveries_max = 0;
  Millis stored_duration{0};  // how long it lasts under the next coordinator; zero: not stored
};

// These numbers are stored. The last two are dead letters.
enum class SharePhase : std::int8_t { active, delayed, exhausted, rejected };

// The fields of ShareJobs.
enum class ShareState : std::uint8_t { ready, running, dead, delayed };

// Adjacent records with the same state. Its size is most of the memory of a waiting job.
struct ShareRun {
  std::int64_t begin = 0;
  std::int64_t end = 0;
  std::int16_t deliveries = 0;
  SharePhase phase = SharePhase::active;
  std::int32_t delay_ms = 0;
  std::int64_t delayed_at_ms = 0;
  // Heads and pages have neither of these two.
  Clock::time_point held_until{};           // by its delay, or by a claim
  std::shared_ptr<const ShareLock> lock{};  // only while it is active

  std::int64_t size() const { return end - begin; }
  ShareState state() const {
    if (phase == SharePhase::active) return lock ? ShareState::running : ShareState::ready;
    return phase == SharePhase::delayed ? ShareState::delayed : ShareState::dead;
  }
  // Whether both can be stored as one.
  bool is_continued_by(const ShareRun& next) const {
    return end == next.begin && deliveries == next.deliveries && phase == next.phase &&
           delay_ms == next.delay_ms && delayed_at_ms == next.delayed_at_ms;
  }
};

// By a page's base: an offset at or below its runs, and above those of earlier pages.
using SharePages = std::map<std::int64_t, std::vector<ShareRun>>;

// A search or a change visits a few pages, however many there are. The newest runs are in the tail,
// which is kept short so that a job that succeeds at once changes no page. It has no mutex.
class VARVE_EXPORT ShareRuns {
 public:
  static constexpr std::size_t page_runs_max = 32;
  static constexpr std::size_t tail_runs_max = 3;
  static constexpr std::int64_t all = std::numeric_limits<std::int64_t>::max();

  // No page is empty or has a run that overlaps another.
  explicit ShareRuns(SharePages pages = {});

  std::int64_t count(ShareState state) const { return counts_[static_cast<std::size_t>(state)]; }
  std::uint64_t memory_bytes() const;  // an estimate with the table's copy, without the tail

  // The first run in a range, cut to that range.
  std::optional<ShareRun> first(std::int64_t begin = 0, std::int64_t end = all) const;
  // The same among those in `state`, which is not ShareState::delayed.
  std::optional<ShareRun> first(ShareState state, std::int64_t begin = 0,
                                std::int64_t end = all) const;
  // A delayed run that no other precedes in time.
  std::optional<ShareRun> next_due() const;

  // `run` is a part of one run, or follows all runs and all that were erased since truncate().
  void put(const ShareRun& run) { replace(run, true); }
  void erase(const ShareRun& run) { replace(run, false); }
  void truncate(std::int64_t end);

  const std::vector<ShareRun>& tail() const { return pages_.rbegin()->second.runs; }
  bool has_pages() const { return pages_.size() > 1; }
  SharePages pages() const;
  // Those that may differ from their stored values, or all. One that no longer exists is empty.
  SharePages begin_save(bool everything);
  // The last begin_save() has succeeded. Otherwise the next one repeats its pages.
  void end_save() { saving_.clear(); }
  void forget_changes() {
    changed_.clear();
    saving_.clear();
  }

 private:
  struct Page {
    std::vector<ShareRun> runs{};
    Clock::time_point due = Clock::time_point::max();  // its entry in `delays_`
  };
  using Pages = std::map<std::int64_t, Page>;
  using Iterator = Pages::iterator;

  std::int64_t base_of(std::int64_t offset) const;
  bool is_tail(Iterator page) const { return page->first == pages_.rbegin()->first; }
  void replace(const ShareRun& part, bool keeps);
  void balance(Iterator page);
  bool join_next(Iterator page);
  void remove(Iterator page);
  void index(Iterator page);

  Pages pages_;                                   // the last one is the tail; no other is empty
  std::array<std::set<std::int64_t>, 3> having_;  // bases, for each state but the last
  std::set<std::pair<Clock::time_point, std::int64_t>> delays_;  // each page's first, and its base
  std::array<std::int64_t, 4> counts_{};                         // of offsets, by state
  std::size_t run_count_ = 0;
  std::set<std::int64_t> changed_;  // since begin_save()
  std::set<std::int64_t> saving_;
};

}  // namespace varve::inline v0::stream
