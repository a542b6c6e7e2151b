// Runs seeds of the cluster simulator, each in a process of its own.
#include <execinfo.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <sstream>

#include <fmt/ranges.h>

#include "cluster_sim/actions.hpp"
#include "cluster_sim/run.hpp"
#include "cluster_sim/situations.hpp"
#include "support/temp_dir.hpp"

namespace varve::cluster_sim {
namespace {

constexpr const char* usage = R"(usage: varve_cluster_sim [OPTION..]
  --seed S        the first seed (1)
  --seeds N       how many seeds to run (1)
  --seconds N     instead, run seeds for so long, and name the situations that none has reached
  --with A,B      give every seed these features: archive, held-level, queues, write-caching
  --scenario NAME instead, measure one of: slow-disk, hung-disk, dead-disk, healing, equally-slow,
                  cut-off, fail-over, fail-over-1000, slow-catch-up, large-batch, hung-follower,
                  wrong-clock, clock-jump, restore, backup-yields, old-sole-voter, disk-model,
                  idle-cache, cache-setting
  --steps 1,4,5   run only these steps of the plan
  --schedule N    run the same plan with another order of threads (0)
  --reduce        after a failure, find fewer steps that break the same rule
  --keep-going    after a failure, print one line and continue
  --twice         run each seed twice, and compare the traces
  --detail N      print the timeline of every run: 1 steps and warnings, 2 all events, 3 stacks
  --reach A,B     fail unless the seeds reach these situations, named as by --counters
  --counters      print how often each fault, deletion and event occurred
)";

struct Arguments {
  std::map<std::string, std::uint64_t> numbers{
      {"--seed", 1}, {"--seeds", 1}, {"--seconds", 0}, {"--detail", 0}, {"--schedule", 0}};
  std::map<std::string, bool> flags{
      {"--reduce", false}, {"--keep-going", false}, {"--twice", false}, {"--counters", false}};
  std::map<std::string, std::set<std::string>> lists{
      {"--with", {}}, {"--steps", {}}, {"--reach", {}}};
  std::string scenario{};
};

std::optional<Arguments> parse_arguments(std::span<char*> words) {
  Arguments parsed;
  for (std::size_t at = 0; at < words.size(); ++at) {
    const std::string name = words[at];
    if (parsed.flags.contains(name)) {
      parsed.flags[name] = true;
      continue;
    }
    if (++at == words.size()) return std::nullopt;
    std::istringstream value(words[at]);
    if (name == "--scenario" && scenarios().contains(words[at])) {
      parsed.scenario = words[at];
    } else if (parsed.lists.contains(name)) {
      for (std::string item; std::getline(value, item, ',');) parsed.lists[name].insert(item);
    } else if (!parsed.numbers.contains(name) || !(value >> parsed.numbers[name]) || !value.eof()) {
      return std::nullopt;
    }
  }
  for (const std::string& name : parsed.lists["--with"])
    if (std::find(switch_names.begin(), switch_names.end(), name) == switch_names.end())
      return std::nullopt;
  return parsed;
}

void print_crash(int /*signal*/) {
  std::array<void*, 64> frames{};
  simos::this_thread = nullptr;
  ::backtrace_symbols_fd(frames.data(), ::backtrace(frames.data(), frames.size()), STDERR_FILENO);
  ::_exit(1);
}

void prepare_child(Detail detail) {
  const rlimit cpu_seconds{200, 210};
  ::setrlimit(RLIMIT_CPU, &cpu_seconds);
  rlimit descriptors{};
  ::getrlimit(RLIMIT_NOFILE, &descriptors);
  descriptors.rlim_cur = descriptors.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &descriptors);
  struct sigaction action {};
  action.sa_handler = print_crash;
  if (detail == Detail::none) return;
  for (const int signal : {SIGSEGV, SIGABRT, SIGXCPU}) ::sigaction(signal, &action, nullptr);
}

Outcome run_in_child(const Plan& plan, Detail detail) {
  // In memory, a directory's order and a file's cached pages do not depend on the machine's load.
  const test::TempDir directory("/dev/shm");
  std::array<int, 2> pipe{};
  std::fflush(stdout);
  const pid_t child = ::pipe(pipe.data()) == 0 ? ::fork() : -1;
  if (child < 0) throw std::runtime_error("cannot start a process");
  if (child == 0) {
    prepare_child(detail);
    begin_timeline(detail, pipe[1]);
    run(plan, directory.path());
  }
  ::close(pipe[1]);
  std::string text;
  std::array<char, 4096> piece{};
  for (ssize_t size = 0; (size = ::read(pipe[0], piece.data(), piece.size())) > 0;)
    text.append(piece.data(), static_cast<std::size_t>(size));
  ::close(pipe[0]);
  int status = 0;
  ::waitpid(child, &status, 0);
  if (status != 0)
    return {"the process neither crashes nor spins", fmt::format("wait status {}", status)};
  return Outcome::decode(text);
}

// Leaves out ever smaller runs of steps.
Plan reduce(Plan plan, const std::string& rule) {
  for (auto size = std::ssize(plan.steps) / 2; size > 0; size /= 2) {
    for (auto end = std::ssize(plan.steps); end >= size; end -= size) {
      Plan fewer = plan;
      fewer.steps.erase(fewer.steps.begin() + end - size, fewer.steps.begin() + end);
      if (run_in_child(fewer, Detail::none).rule == rule) plan = fewer;
    }
  }
  return plan;
}

std::string command_for(const Plan& plan, const Switches& switches) {
  std::string command = fmt::format("./dev sim cluster --seed {}", plan.seed);
  if (!switches.empty()) command += fmt::format(" --with {}", fmt::join(switches, ","));
  if (plan.schedule != 0) command += fmt::format(" --schedule {}", plan.schedule);
  if (!plan.scenario.empty()) return command + " --scenario " + plan.scenario;
  if (plan.steps.size() == draw_plan(plan.seed, switches).steps.size()) return command;
  command += " --steps 0";
  for (const Step& step : plan.steps) command += fmt::format(",{}", step.number);
  return command;
}

Outcome run_seed(std::uint64_t seed, const Arguments& arguments) {
  const Switches& switches = arguments.lists.at("--with");
  Plan plan = arguments.scenario.empty() ? draw_plan(seed, switches)
                                         : draw_scenario(seed, arguments.scenario);
  plan.schedule = arguments.numbers.at("--schedule");
  if (const auto& wanted = arguments.lists.at("--steps"); !wanted.empty())
    std::erase_if(plan.steps,
                  [&](const Step& step) { return !wanted.contains(std::to_string(step.number)); });
  const auto detail =
      static_cast<Detail>(std::min<std::uint64_t>(arguments.numbers.at("--detail"), 3));
  Outcome outcome = run_in_child(plan, detail);
  if (arguments.flags.at("--twice") && run_in_child(plan, detail).trace != outcome.trace) {
    outcome = {"a seed repeats exactly", "the traces differ"};
  } else if (!outcome.rule.empty() && !arguments.flags.at("--keep-going") &&
             detail == Detail::none) {
    if (arguments.flags.at("--reduce")) plan = reduce(plan, outcome.rule);
    outcome.evidence = run_in_child(plan, Detail::steps).evidence;
  }
  if (!outcome.rule.empty())
    fmt::print("seed {}: it breaks the rule that {}: {}. Repeat it with: {}\n", seed, outcome.rule,
               outcome.evidence, command_for(plan, switches));
  return outcome;
}

int run_seeds(const Arguments& arguments) {
  const std::chrono::seconds budget(arguments.numbers.at("--seconds"));
  const auto deadline = std::chrono::steady_clock::now() + budget;
  Outcome total;
  std::uint64_t seeds = 0;
  std::uint64_t failed = 0;
  while (budget != 0s ? std::chrono::steady_clock::now() < deadline
                      : seeds < arguments.numbers.at("--seeds")) {
    const Outcome outcome = run_seed(arguments.numbers.at("--seed") + seeds++, arguments);
    total.seconds += outcome.seconds;
    total.trace ^= outcome.trace;
    for (const auto& [name, value] : outcome.counters) total.counters[name] += value;
    if (!outcome.rule.empty()) ++failed;
    if (failed != 0 && !arguments.flags.at("--keep-going")) break;
  }
  if (arguments.flags.at("--counters"))
    for (const auto& [name, value] : total.counters) fmt::print("{:10} {}\n", value, name);
  if (budget != 0s) fmt::print("never reached: {}\n", fmt::join(situations_not_in(total), " "));
  rusage used{};
  ::getrusage(RUSAGE_CHILDREN, &used);
  const auto cpu_ms = (used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000 +
                      (used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1000;
  fmt::print("{} of {} seeds passed; {} simulated seconds in {} ms of CPU time; trace {:016x}\n",
             seeds - failed, seeds, total.seconds, cpu_ms, total.trace);
  for (const std::string& name : arguments.lists.at("--reach")) {
    if (total.counters.contains(name)) continue;
    fmt::print("no seed has reached {}\n", name);
    return 1;
  }
  return failed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace varve::cluster_sim

int main(int count, char** words) {
  using namespace varve::cluster_sim;
  if (count == 2 && std::string_view(words[1]) == "--help")
    return std::fputs(usage, stdout) < 0 ? 1 : 0;
  try {
    if (const auto arguments = parse_arguments({words + 1, words + count}))
      return run_seeds(*arguments);
    std::fputs(usage, stderr);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "varve_cluster_sim: %s\n", error.what());
  }
  return 2;
}
