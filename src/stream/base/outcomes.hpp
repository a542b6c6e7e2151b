// Outcomes: sees how the requests of a node end, and reports those that keep failing or waiting.
// See docs/internals/diagnosis.md.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "stream/api/checks.hpp"
#include "stream/api/common.hpp"
#include "stream/base/executor.hpp"

namespace varve::inline v0::stream {

struct Context;

// A kind of request. The defaults suit those of clients.
struct Work {
  std::string_view name{};  // in the plural: "appends"

  // One that has no reply after `patience` is a finding of the check `late`.
  Millis patience{15'000};
  Check late = checks::stalled;
  const char* late_remedy = "check the disks and the network, and read the broker's log";

  // For a caller that knows what a failure means: each one is a finding of this check at once.
  // Without a name, the failure's code decides.
  Check failing{};
  const char* remedy = "fix that cause; the broker's log may tell more";
};

namespace work {
inline constexpr Work appends{"appends"};
inline constexpr Work reads{"reads"};
inline constexpr Work commits{"offset commits"};
}  // namespace work

// Any thread, under any lock. No member but review() calls other code.
class VARVE_EXPORT Outcomes {
 public:
  // A node that has forwarded a request leaves the faults of its owner to that node. The owner
  // ignores the requests that have come to the wrong node.
  enum class Role : std::uint8_t { owner, sender };

  // A request in progress. It ends with end(), or without an outcome when it is destroyed.
  class Attempt {
   public:
    Attempt(const Work& kind, FindingScope scope, Millis extra, std::size_t source)
        : work_(kind),
          scope_(std::move(scope)),
          source_(source),
          due_(began_ + kind.patience + std::clamp<Millis>(extra, {}, std::chrono::hours(24))) {}

    void note_progress() { due_ = Clock::now() + work_.patience; }
    void stop_waiting() { due_ = Clock::time_point::max(); }
    // Before it ends. Its refusal or success then counts for each part, instead of for its source.
    void add_part(std::size_t part) { parts_.push_back(part); }
    // Before it ends. A finding about its refusals names this id.
    void set_transactional_id(std::string_view id) { transactional_id_ = id.substr(0, 255); }

   private:
    friend class Outcomes;
    const Work& work_;
    const FindingScope scope_;
    const std::size_t source_;
    std::vector<std::size_t> parts_;
    std::string transactional_id_;
    const Clock::time_point began_ = Clock::now();
    std::atomic<Clock::time_point> due_;
  };

  // `kind` must be static. `extra` is a wait that the request asks for. A success says nothing about
  // the failures of another `source` in the same scope.
  std::shared_ptr<Attempt> begin(const Work& kind, FindingScope scope = {}, Millis extra = {},
                                 std::size_t source = 0);
  void end(Attempt& attempt, Errc code, std::string_view message, Role role) noexcept;

  // The outcome of a request whose wait is not watched. A success is nearly free while none fails.
  void note(const Work& kind, const FindingScope& scope, const Status& status) noexcept;
  void note(const Work& kind, const TopicPartition& of, const Status& status,
            Role role = Role::owner) noexcept;

  // The outcome of what a gateway decides itself. `name` is static and in the plural, and an empty
  // `refusal` is a success, which need only be told while has_refusals().
  void note_client(std::string_view name, const FindingScope& scope, std::size_t client,
                   std::string_view refusal, std::string_view transactional_id = {}) noexcept;
  // The same for a gateway's answer about a topic. A code that is no mistake of the client's does
  // not count.
  void note_answer(const Work& kind, std::string_view topic, std::size_t client,
                   Errc code) noexcept;
  bool has_refusals() const noexcept { return streak_bits_ != 0; }

  void report(Findings& all) const;
  // Another finding explains this one of report(), which then ends together with it.
  void mark_explained(const Finding& finding);
  // Call it once a second, on one thread at a time. It logs the new findings.
  void review(const Context& context);

 private:
  enum class Verdict : std::uint8_t {
    success,
    ignored,     // another node counts it
    step,        // of a protocol, or the answer to a question
    refusal,     // the client's own mistake, which matters if it never succeeds
    transition,  // normal during a fail-over
    limit,
    fault
  };

  // The failures of one kind of request about one subject.
  struct Run {
    Verdict verdict{};
    Status last{};
    Clock::time_point began{};
    Clock::time_point failed_at{};
    Clock::time_point explained_at{};
    bool has_succeeded = false;    // since the last failure
    bool is_intermittent = false;  // there were successes between its failures
  };
  using RunKey = std::pair<FindingScope, std::size_t>;  // and the source
  struct Failures {
    Check check{};  // these two are those of the Work
    const char* remedy = nullptr;
    std::map<RunKey, Run> runs{};
  };

  // The refusals of one client or part since its last success.
  struct Streak {
    std::string why{};
    std::size_t count = 0;
    Clock::time_point began{};
    Clock::time_point refused_at{};
    Clock::duration longest_gap{};
    std::string transactional_id{};
  };
  using StreakKey = std::tuple<std::string_view, FindingScope, std::size_t>;

  static Verdict verdict_of(Errc code, Role role);
  static Check check_of(const Failures& failures, const Run& run);
  static bool lasts(const Failures& failures, const Run& run, Clock::time_point now);
  void record(const Work& kind, const RunKey& key, Errc code, std::string_view message, Role role,
              Clock::time_point began);
  void report_failures(bool of_known_check, Findings& all) const;
  void record_streak(const Work& kind, const FindingScope& scope, std::size_t source, Errc code,
                     Role role, std::string_view transactional_id = {});
  void report_streaks(Findings& all) const;
  void report_waits(Findings& all) const;
  void drop_old_runs();

  mutable std::mutex attempts_mutex_;
  std::vector<std::weak_ptr<Attempt>> attempts_;
  std::size_t prune_at_ = 0;

  mutable std::mutex mutex_;
  std::map<std::string, Failures, std::less<>> failures_;  // by the name of the Work
  std::atomic<bool> has_failures_{false};
  std::map<StreakKey, Streak> streaks_;
  // Has the bit of each streak, so that the successes of most other clients need no lock.
  std::atomic<std::uint64_t> streak_bits_{0};

  // For review().
  std::set<std::pair<std::string, FindingScope>> logged_;
  Clock::time_point lines_renewed_at_{};
  int lines_left_ = 0;
};

}  // namespace varve::inline v0::stream
