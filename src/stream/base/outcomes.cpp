#include "stream/base/outcomes.hpp"

#include <algorithm>
#include <functional>
#include <tuple>

#include <fmt/format.h>

#include "stream/base/context.hpp"

namespace varve::inline v0::stream {
namespace {

// Failures are lasting once they span this. A fail-over may take the longer time.
constexpr std::chrono::seconds fault_span{5};
constexpr std::chrono::seconds transition_span{15};
// A client that retries fails again within this.
constexpr std::chrono::seconds retry_gap{5};
// How long a finding stays after its last failure, unless there is a sign that its cause has ended.
constexpr std::chrono::seconds fault_echo{60};
constexpr std::chrono::seconds short_echo{3};
// The failures of a client that tries less often than this do not add up.
constexpr std::chrono::minutes run_lifetime{5};
constexpr std::size_t runs_per_work_max = 1000;

// Only the client's owner can end it, and one client must not fail the checks of a whole cluster.
constexpr Check client_failing{"client-failing", Severity::warning};
// A rebalance or a fail-over refuses a client once or twice, or for a short time.
constexpr std::size_t streak_count_min = 3;
constexpr std::size_t streaks_max = 10'000;
// A consumer that is too slow for its group commits less often than max.poll.interval.ms.
constexpr std::chrono::minutes commit_streak_lifetime{60};

// " in 2 partitions of 'orders', such as partition 0, for group 'billing'"
std::string place_of(const FindingScope& scope, std::size_t partitions) {
  std::string place;
  if (!scope.topic.empty())
    place = " in " + some_partitions(partitions, {scope.topic, scope.partition});
  if (!scope.group.empty()) place += fmt::format(" for group '{}'", scope.group);
  return place;
}

std::uint64_t streak_bit(const FindingScope& scope, std::size_t client) {
  const std::size_t sum =
      std::hash<std::string>()(scope.topic) + static_cast<std::size_t>(scope.partition) + client;
  return std::uint64_t{1} << (sum % 64);
}

Millis age_at(Clock::time_point now, Clock::time_point began) {
  return std::chrono::duration_cast<Millis>(now - began);
}

}  // namespace

std::shared_ptr<Outcomes> make_outcomes() { return std::make_shared<Outcomes>(); }

// A code that is not listed is a fault, so that a new one cannot go unnoticed.
Outcomes::Verdict Outcomes::verdict_of(Errc code, Role role) {
  using enum Errc;
  const bool is_owner = role == Role::owner;
  const auto is_among = [code](std::initializer_list<Errc> codes) {
    return std::ranges::find(codes, code) != codes.end();
  };
  if (code == none) return Verdict::success;
  if (is_among({not_leader_or_follower, not_coordinator}))
    return is_owner ? Verdict::ignored : Verdict::transition;
  if (is_among({leader_not_available, request_timed_out, broker_not_available,
                coordinator_load_in_progress, coordinator_not_available, not_enough_replicas,
                not_enough_replicas_after_append, not_controller, concurrent_transactions,
                unknown_leader_epoch}))
    return Verdict::transition;
  if (is_among({policy_violation, group_max_size_reached, share_session_limit_reached}))
    return is_owner ? Verdict::limit : Verdict::ignored;
  if (is_among({rebalance_in_progress, member_id_required, group_id_not_found,
                transactional_id_not_found}))
    return Verdict::step;
  // clang-format off
  const bool is_clients = is_among({
      // A request that is wrong
      corrupt_message, message_too_large, offset_metadata_too_large, invalid_topic,
      invalid_required_acks, inconsistent_group_protocol, invalid_group_id, invalid_session_timeout,
      invalid_timestamp, unsupported_version, invalid_request, unsupported_for_message_format,
      invalid_transaction_timeout, unsupported_compression_type, invalid_record,
      unsupported_assignor, invalid_regular_expression, non_empty_group, group_subscribed_to_topic,
      operation_not_attempted,
      // One about something that does not exist
      offset_out_of_range, unknown_topic_or_partition, unknown_topic_id, share_session_not_found,
      // One of a client that must first catch up, or has been replaced
      illegal_generation, unknown_member_id,
      out_of_order_sequence_number, invalid_producer_epoch, invalid_txn_state,
      invalid_producer_id_mapping, transaction_coordinator_fenced, fenced_leader_epoch,
      fenced_instance_id, unstable_offset_commit, producer_fenced, fenced_member_epoch,
      unreleased_instance_id, stale_member_epoch, transaction_abortable, invalid_record_state,
      invalid_share_session_epoch, fenced_state_epoch});
  // clang-format on
  if (is_clients) return Verdict::refusal;
  return !is_owner && code == storage_error ? Verdict::ignored : Verdict::fault;
}

std::shared_ptr<Outcomes::Attempt> Outcomes::begin(const Work& kind, FindingScope scope,
                                                   Millis extra, std::size_t source) {
  auto attempt = std::make_shared<Attempt>(kind, std::move(scope), extra, source);
  const std::lock_guard lock(attempts_mutex_);
  // Freed one at a time, their memory stays in the allocator's cache.
  if (!attempts_.empty() && attempts_.back().expired()) attempts_.pop_back();
  if (attempts_.size() >= prune_at_) {
    std::erase_if(attempts_, [](const auto& one) { return one.expired(); });
    prune_at_ = 2 * attempts_.size() + 16;
  }
  attempts_.push_back(attempt);
  return attempt;
}

void Outcomes::end(Attempt& attempt, Errc code, std::string_view message, Role role) noexcept {
  attempt.stop_waiting();
  if (code == Errc::none && !has_failures_ && !has_refusals()) return;
  (void)detail::guarded([&] {
    record(attempt.work_, {attempt.scope_, attempt.source_}, code, message, role, attempt.began_);
    if (attempt.parts_.empty()) attempt.add_part(attempt.source_);
    for (const std::size_t part : attempt.parts_)
      record_streak(attempt.work_, attempt.scope_, part, code, role, attempt.transactional_id_);
  });
}

void Outcomes::note(const Work& kind, const FindingScope& scope, const Status& status) noexcept {
  if (status.ok() && !has_failures_) return;
  (void)detail::guarded([&] {
    record(kind, {scope, 0}, status.code, status.message, Role::owner, Clock::now());
  });
}

void Outcomes::note(const Work& kind, const TopicPartition& of, const Status& status,
                    Role role) noexcept {
  if (status.ok() && !has_failures_ && !has_refusals()) return;
  (void)detail::guarded([&] {
    const RunKey key{{of.topic, of.partition}, 0};
    record(kind, key, status.code, status.message, role, Clock::now());
    record_streak(kind, key.first, key.second, status.code, role);
  });
}

void Outcomes::record_streak(const Work& kind, const FindingScope& scope, std::size_t source,
                             Errc code, Role role, std::string_view transactional_id) {
  if (role != Role::owner) return;
  if (code == Errc::none) return note_client(kind.name, scope, source, "");
  const Verdict verdict = verdict_of(code, role);
  if (verdict == Verdict::refusal || (verdict == Verdict::step && kind.name == work::commits.name))
    note_client(kind.name, scope, source, to_text(code), transactional_id);
}

void Outcomes::note_answer(const Work& kind, std::string_view topic, std::size_t client,
                           Errc code) noexcept {
  (void)detail::guarded(
      [&] { record_streak(kind, {std::string(topic.substr(0, 255))}, client, code, Role::owner); });
}

void Outcomes::note_client(std::string_view name, const FindingScope& scope, std::size_t client,
                           std::string_view refusal, std::string_view transactional_id) noexcept {
  const std::uint64_t bit = streak_bit(scope, client);
  if (refusal.empty() && (streak_bits_ & bit) == 0) return;
  (void)detail::guarded([&] {
    const StreakKey key{name, scope, client};
    const Clock::time_point now = Clock::now();
    const std::lock_guard lock(mutex_);
    if (refusal.empty()) {
      streaks_.erase(key);
    } else if (streaks_.size() < streaks_max || streaks_.contains(key)) {
      Streak& streak = streaks_.try_emplace(key, Streak{{}, 0, now, now}).first->second;
      streak.why = refusal;
      streak.transactional_id = transactional_id;
      ++streak.count;
      streak.longest_gap =
          std::max(streak.longest_gap, now - std::exchange(streak.refused_at, now));
      streak_bits_ |= bit;
    }
  });
}

void Outcomes::record(const Work& kind, const RunKey& key, Errc code, std::string_view message,
                      Role role, Clock::time_point began) {
  if (code == Errc::none && !has_failures_) return;
  const bool is_known = !kind.failing.name.empty();
  const Verdict verdict = is_known && code != Errc::none ? Verdict::fault : verdict_of(code, role);
  if (verdict == Verdict::ignored || verdict == Verdict::step || verdict == Verdict::refusal)
    return;
  const std::lock_guard lock(mutex_);
  auto failures = failures_.find(kind.name);
  if (verdict == Verdict::success) {
    if (failures == failures_.end()) return;
    auto& runs = failures->second.runs;
    const auto run = runs.find(key);
    if (run == runs.end()) return;
    run->second.has_succeeded = true;
    if (is_known || run->second.verdict == Verdict::transition) runs.erase(run);
    return;
  }
  if (failures == failures_.end())
    failures = failures_.emplace(kind.name, Failures{kind.failing, kind.remedy}).first;
  has_failures_ = true;
  auto& runs = failures->second.runs;
  if (runs.size() >= runs_per_work_max && !runs.contains(key)) return;
  const auto [place, is_new] = runs.try_emplace(key);
  Run& run = place->second;
  const bool needs_retries =
      run.has_succeeded || run.verdict == Verdict::transition || verdict == Verdict::transition;
  if (is_new || (needs_retries && began > run.failed_at + retry_gap)) run = {.began = began};
  if (std::exchange(run.has_succeeded, false)) run.is_intermittent = true;
  run.verdict = verdict;
  constexpr std::size_t message_bytes_max = 500;
  run.last = {code,
              std::string(message.substr(0, std::min(message.find('\n'), message_bytes_max)))};
  run.failed_at = Clock::now();
}

Check Outcomes::check_of(const Failures& failures, const Run& run) {
  if (!failures.check.name.empty()) return failures.check;
  return run.verdict == Verdict::limit ? checks::limit_reached : checks::offline;
}

bool Outcomes::lasts(const Failures& failures, const Run& run, Clock::time_point now) {
  const bool is_transition = run.verdict == Verdict::transition;
  if (failures.check.name.empty() &&
      run.failed_at - run.began < (is_transition ? transition_span : fault_span))
    return false;
  if (run.has_succeeded && !run.is_intermittent) return false;
  if (run.has_succeeded || run.failed_at <= run.explained_at + short_echo)
    return now < run.failed_at + short_echo;
  return now < run.failed_at + (is_transition ? transition_span : fault_echo);
}

// Those of a known check come first, because they can explain the others.
void Outcomes::report(Findings& all) const {
  report_failures(true, all);
  report_failures(false, all);
  report_streaks(all);
  report_waits(all);
}

// One finding for each kind of request and each topic or group.
void Outcomes::report_streaks(Findings& all) const {
  const Clock::time_point now = Clock::now();
  std::set<std::tuple<std::string_view, std::string_view, std::string_view>> reported;
  const std::lock_guard lock(mutex_);
  for (const auto& [key, streak] : streaks_) {
    const auto& [name, scope, client] = key;
    const auto echo = std::max<Clock::duration>(fault_echo, 2 * streak.longest_gap);
    if (streak.count < streak_count_min || streak.refused_at - streak.began < transition_span ||
        now > streak.refused_at + echo || !reported.emplace(name, scope.topic, scope.group).second)
      continue;
    // A gateway knows no partition.
    std::string place = scope.partition < 0 && !scope.topic.empty()
                            ? fmt::format(" for '{}'", scope.topic)
                            : place_of(scope, 1);
    const char* remedy =
        "read the client's errors; the broker's log names the hosts of denied clients";
    if (!streak.transactional_id.empty()) {
      place += fmt::format(" with the transactional id '{}'", streak.transactional_id);
      remedy =
          "read the client's errors; producers that share a transactional id fence each other, so "
          "give each its own";
    } else if (name == work::commits.name) {
      remedy =
          "find the member with 'varve group describe'; if it is too slow for its group, raise its "
          "max.poll.interval.ms or let it take fewer records";
    }
    all.emplace_back(
           client_failing,
           fmt::format("a client's {}{} have failed {} times in a row, most recently with {}", name,
                       place, streak.count, streak.why),
           remedy, scope)
        .age = age_at(now, streak.began);
  }
}

// The partitions of a topic that fail with the same code make one finding.
void Outcomes::report_failures(bool of_known_check, Findings& all) const {
  struct Tally {
    const FindingScope* first = nullptr;
    const Run* run = nullptr;  // of `first`
    const FindingScope* last = nullptr;
    std::size_t count = 0;
  };
  const Clock::time_point now = Clock::now();
  const std::lock_guard lock(mutex_);
  for (const auto& [name, failures] : failures_) {
    if (failures.check.name.empty() == of_known_check) continue;
    std::map<std::tuple<std::string_view, std::string_view, Errc>, Tally> tallies;
    for (const auto& [key, run] : failures.runs) {
      if (!lasts(failures, run, now)) continue;
      const FindingScope& scope = key.first;
      Tally& tally = tallies[{scope.topic, scope.group, run.last.code}];
      if (tally.count == 0) tally = {&scope, &run, &scope, 1};
      if (*std::exchange(tally.last, &scope) != scope) ++tally.count;
    }
    for (const auto& [key, tally] : tallies) {
      const FindingScope& scope = *tally.first;
      const Run& run = *tally.run;
      const Check check = check_of(failures, run);
      std::string cause =
          fmt::format("{}{} {}{}", run.is_intermittent ? "some " : "", name,
                      check.name == checks::limit_reached.name ? "are refused" : "fail",
                      place_of(scope, tally.count));
      if (!of_known_check) cause += fmt::format(" with {}", to_text(run.last.code));
      if (!run.last.message.empty()) cause += ": " + run.last.message;
      const char* const remedy = run.verdict == Verdict::limit
                                     ? "raise the limit, or stop the client that uses it up"
                                     : failures.remedy;
      all.emplace_back(check, std::move(cause), remedy, scope).age = age_at(now, run.began);
    }
  }
}

// The longest wait stands for the others of its kind and subject.
void Outcomes::report_waits(Findings& all) const {
  const Clock::time_point now = Clock::now();
  std::map<std::tuple<std::string_view, std::string_view, std::string_view>,
           std::shared_ptr<Attempt>>
      late;
  {
    const std::lock_guard lock(attempts_mutex_);
    for (const std::weak_ptr<Attempt>& weak : attempts_) {  // the oldest first
      const std::shared_ptr<Attempt> one = weak.lock();
      if (one && now >= one->due_.load())
        late.try_emplace({one->work_.name, one->scope_.topic, one->scope_.group}, one);
    }
  }
  for (const auto& [key, one] : late) {
    const Work& kind = one->work_;
    const std::string cause = fmt::format("{} take more than {} s{}", kind.name,
                                          kind.patience.count() / 1000, place_of(one->scope_, 1));
    all.emplace_back(kind.late, cause, kind.late_remedy, one->scope_).age =
        age_at(now, one->began_);
  }
}

void Outcomes::mark_explained(const Finding& finding) {
  const FindingScope& about = finding.scope;
  const std::lock_guard lock(mutex_);
  for (auto& [name, failures] : failures_) {
    for (auto one = failures.runs.lower_bound({{about.topic}, 0});
         one != failures.runs.end() && one->first.first.topic == about.topic; ++one) {
      if (one->first.first.group == about.group &&
          check_of(failures, one->second).name == finding.check &&
          failures.check.name != checks::limit_reached.name)
        one->second.explained_at = Clock::now();
    }
  }
}

void Outcomes::drop_old_runs() {
  const Clock::time_point now = Clock::now();
  const std::lock_guard lock(mutex_);
  for (auto& entry : failures_) {
    Failures& failures = entry.second;
    std::erase_if(failures.runs, [&](const auto& one) {
      const Run& run = one.second;
      const bool may_resume = !run.has_succeeded && run.verdict != Verdict::transition &&
                              failures.check.name.empty() &&
                              run.failed_at > run.explained_at + short_echo;
      return !lasts(failures, run, now) &&
             now > run.failed_at + (may_resume ? Clock::duration(run_lifetime) : retry_gap);
    });
  }
  std::erase_if(failures_, [](const auto& one) { return one.second.runs.empty(); });
  has_failures_ = !failures_.empty();
  std::erase_if(streaks_, [now](const auto& one) {
    const bool is_commit = std::get<0>(one.first) == work::commits.name;
    return now > one.second.refused_at + (is_commit ? commit_streak_lifetime : run_lifetime);
  });
  std::uint64_t bits = 0;
  for (const auto& [key, streak] : streaks_) bits |= streak_bit(std::get<1>(key), std::get<2>(key));
  streak_bits_ = bits;
}

void Outcomes::review(const Context& context) {
  drop_old_runs();
  Findings all;
  report(all);
  // A failed disk makes every topic fail.
  if (const Clock::time_point now = Clock::now(); now >= lines_renewed_at_ + fault_echo) {
    lines_renewed_at_ = now;
    lines_left_ = 20;
  }
  decltype(logged_) present;
  for (const Finding& one : all) {
    const std::pair key(one.check, FindingScope{one.scope.topic, -1, one.scope.group});
    if (logged_.contains(key)) {
      present.insert(key);
    } else if (lines_left_ > 0 && present.insert(key).second) {
      --lines_left_;
      context.log(LogLevel::warn, "requests_failing",
                  {{"check", one.check}, {"problem", one.cause}, {"remedy", one.remedy}});
    }
  }
  logged_ = std::move(present);
}

}  // namespace varve::inline v0::stream
