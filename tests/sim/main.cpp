// Runs simulated groups of replicas and says what they went through. The same seed does the same,
// to the last bit.
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

#include "sim.hpp"

namespace {

constexpr std::string_view rules[] = {"commit_own_term",   "acknowledge_matching",
                                      "store_before_vote", "store_before_truncation",
                                      "known_members",     "vote_anyway"};

int usage() {
  std::fprintf(
      stderr,
      "usage: varve_sim [--seed S] [--seeds N] [--milliseconds M] [--print]\n"
      "                 [--without RULE|all]..   a guard of the engine is switched off: "
      "see what it is "
      "good for\n"
      "                 [--forgive-lies]   only what comes of them counts\n"
      "                 [--forward]   clients also call followers, and set conditions\n"
      "                 [--readers]   workers use named readers at any replica\n"
      "                 [--single-crashes]   no crash is aimed at a restart, a promise or a job\n"
      "                 [--until-wrong]   ends well at the first violation, and badly without one\n"
      "rules:");
  for (std::size_t rule = 0; rule < std::size(rules); ++rule)
    if (varve::raft::guard_rules()[rule])
      std::fprintf(stderr, " %s", std::string(rules[rule]).c_str());
  std::fprintf(stderr, "\n");
  return 2;
}

// In a process of its own, for without its guard the engine may crash. Only whether that went well
// is known then.
varve::sim::Outcome run_apart(const varve::sim::Plan& plan) {
  std::array<int, 2> ends{};
  std::fflush(stdout);
  if (::pipe(ends.data()) != 0) std::abort();
  const pid_t child = ::fork();
  if (child == 0) {
    const std::string violation = varve::sim::run(plan).violation;
    std::fflush(stdout);
    const bool told = ::write(ends[1], violation.data(), violation.size()) ==
                      static_cast<ssize_t>(violation.size());
    ::_exit(told ? 0 : 1);
  }
  ::close(ends[1]);
  varve::sim::Outcome outcome;
  std::array<char, 1000> text{};
  const ssize_t size = ::read(ends[0], text.data(), text.size());
  outcome.violation.assign(text.data(), size > 0 ? static_cast<std::size_t>(size) : 0);
  ::close(ends[0]);
  int status = 0;
  if (::waitpid(child, &status, 0) != child || status != 0)
    outcome.violation = "the engine crashes";
  return outcome;
}

// The command that does the same again.
std::string replay(const varve::sim::Plan& plan) {
  std::string command = "./dev sim --seed " + std::to_string(plan.seed);
  if (plan.milliseconds != varve::sim::Plan{}.milliseconds)
    command += " --milliseconds " + std::to_string(plan.milliseconds);
  for (std::size_t rule = 0; rule < std::size(rules); ++rule)
    if (plan.without[rule]) command.append(" --without ").append(rules[rule]);
  if (plan.forwards) command += " --forward";
  if (!plan.repeats_crashes) command += " --single-crashes";
  if (plan.readers) command += " --readers";
  return command + (plan.forgive_lies ? " --forgive-lies --print" : " --print");
}

}  // namespace

int main(int count, char** arguments) {
  varve::sim::Plan plan;
  std::uint64_t seeds = 1;
  bool until_wrong = false;
  for (int i = 1; i < count; ++i) {
    const std::string_view name = arguments[i];
    bool* const asked = name == "--print"          ? &plan.print
                        : name == "--forgive-lies" ? &plan.forgive_lies
                        : name == "--forward"      ? &plan.forwards
                        : name == "--readers"      ? &plan.readers
                        : name == "--until-wrong"  ? &until_wrong
                                                   : nullptr;
    if (asked != nullptr) {
      *asked = true;
      continue;
    }
    if (name == "--single-crashes") {
      plan.repeats_crashes = false;
      continue;
    }
    if (i + 1 == count) return usage();
    const std::string_view value = arguments[++i];
    const std::uint64_t number = std::strtoull(value.data(), nullptr, 0);
    if (name == "--seed") {
      plan.seed = number;
    } else if (name == "--seeds") {
      seeds = number;
    } else if (name == "--milliseconds") {
      plan.milliseconds = number;
    } else if (name == "--without") {
      bool known = false;
      for (std::size_t rule = 0; rule < std::size(rules); ++rule) {
        if ((value != rules[rule] && value != "all") || !varve::raft::guard_rules()[rule]) continue;
        plan.without.set(rule);
        known = true;
      }
      if (!known) return usage();
    } else {
      return usage();
    }
  }

  varve::sim::Outcome all;
  std::uint64_t violations = 0;
  const std::uint64_t first = plan.seed;
  for (; plan.seed < first + seeds; ++plan.seed) {
    const varve::sim::Outcome one = plan.without.any() ? run_apart(plan) : varve::sim::run(plan);
    all.faults += one.faults;
    all.restarts += one.restarts;
    all.second_crashes += one.second_crashes;
    all.acknowledged += one.acknowledged;
    all.quorum_checks += one.quorum_checks;
    all.conflicts += one.conflicts;
    all.forwarded += one.forwarded;
    all.transfers += one.transfers;
    all.barriers += one.barriers;
    all.positions += one.positions;
    all.fenced += one.fenced;
    all.drained_queues += one.drained_queues;
    all.elections += one.elections;
    all.installations += one.installations;
    all.changes += one.changes;
    all.rotten += one.rotten;
    all.compactions += one.compactions;
    all.images += one.images;
    all.checkpoints += one.checkpoints;
    all.checkpoints_sent += one.checkpoints_sent;
    all.losses += one.losses;
    all.restores += one.restores;
    all.sleeps += one.sleeps;
    all.wakes += one.wakes;
    all.idle_failovers += one.idle_failovers;
    all.events += one.events;
    all.hash = (all.hash ^ one.hash) * 0x100000001B3;
    if (one.violation.empty()) continue;
    ++violations;
    std::printf("seed %llu: %s\n  replay it: %s\n", static_cast<unsigned long long>(plan.seed),
                one.violation.c_str(), replay(plan).c_str());
    std::fflush(stdout);
    if (until_wrong) return 0;
  }
  const auto print = [](std::uint64_t number, const char* what) {
    std::printf("%llu %s", static_cast<unsigned long long>(number), what);
  };
  std::printf("libraft %s: ", std::string(varve::raft::libraft_version()).c_str());
  print(seeds, "runs, ");
  print(all.events, "events, ");
  print(all.faults, "faults, ");
  print(all.restarts, "checked restarts, ");
  print(all.second_crashes, "second crashes, ");
  print(all.elections, "elections, ");
  print(all.changes, "changes of members, ");
  print(all.installations, "followers that fetched, ");
  print(all.rotten, "damaged entries, ");
  print(all.compactions, "compactions, ");
  print(all.images, "images, ");
  print(all.checkpoints, "checkpoints stored, ");
  print(all.checkpoints_sent, "checkpoints sent, ");
  print(all.losses, "reported losses, ");
  print(all.restores, "restores, ");
  print(all.sleeps, "sleeps, ");
  print(all.wakes, "wakes, ");
  print(all.idle_failovers, "idle fail-overs, ");
  print(all.acknowledged, "acknowledged appends, ");
  print(all.forwarded, "forwarded appends, ");
  print(all.transfers, "planned transfers, ");
  print(all.barriers, "barriers without a leader, ");
  print(all.positions, "positions committed, ");
  print(all.fenced, "stale readers refused, ");
  print(all.drained_queues, "drained queues, ");
  print(all.quorum_checks, "write quorums, ");
  print(all.conflicts, "refused conditional appends, ");
  print(violations, "violations; ");
  std::printf("hash %016llx\n", static_cast<unsigned long long>(all.hash));
  return (violations == 0) == until_wrong ? 1 : 0;
}
