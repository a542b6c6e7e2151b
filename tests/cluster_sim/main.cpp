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
#include "cluster_sim/tiny_plan.hpp"
#include "support/temp_dir.hpp"

namespace varve::cluster_sim {
namespace {

constexpr const char* usage = R"(usage: varve_cluster_sim [OPTION..]
  --seed S        the first seed (1)
  --seeds N       how many seeds to run (1). Consecutive ones have different operations; after one
                  of each, an operation that no seed reaches fails the run
  --seconds N     instead, run seeds for so long, a fifth of it with long plans. Require every
                  operation, and name the other situations that no seed has reached
  --plan NAME     use only such plans: long, tiny, or the tiny ones of an operation listed below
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
  --reach A,B     run up to 20 more seeds to reach these situations, named as by --counters, or fail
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
  std::string plan{};
};

void print_usage(std::FILE* to) {
  fmt::print(to, "{}operations: {}\n", usage, fmt::join(operation_names({}), " "));
}

bool is_plan_name(std::string_view name) {
  return name == "long" || name == "tiny" || std::ranges::count(operation_names({}), name) != 0;
}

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
    } else if (name == "--plan" && is_plan_name(words[at])) {
      parsed.plan = words[at];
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

Plan draw_plan(std::uint64_t seed, std::string_view name, const Switches& switches) {
  return name == "long" ? draw_long_plan(seed, switches) : draw_tiny_plan(seed, name, switches);
}

std::string command_for(const Plan& plan, const Switches& switches) {
  std::string command = fmt::format("./dev sim cluster --seed {}", plan.seed);
  if (!switches.empty()) command += fmt::format(" --with {}", fmt::join(switches, ","));
  if (plan.schedule != 0) command += fmt::format(" --schedule {}", plan.schedule);
  if (!plan.scenario.empty()) return command + " --scenario " + plan.scenario;
  command += fmt::format(" --plan {}", plan.name);
  if (plan.steps.size() == draw_plan(plan.seed, plan.name, switches).steps.size()) return command;
  command += " --steps 0";
  for (const Step& step : plan.steps) command += fmt::format(",{}", step.number);
  return command;
}

Outcome run_seed(std::uint64_t seed, std::string_view name, const Arguments& arguments) {
  const Switches& switches = arguments.lists.at("--with");
  Plan plan = arguments.scenario.empty() ? draw_plan(seed, name, switches)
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
  if (has_reached_operation(plan, outcome)) ++outcome.counters[fmt::format("operation.{}", name)];
  return outcome;
}

// Runs consecutive seeds, and adds up their outcomes.
class Series {
 public:
  explicit Series(const Arguments& arguments) : arguments_(arguments) {}

  // Returns whether all seeds have passed, and have reached what they must.
  bool run() {
    const std::chrono::seconds budget(arguments_.numbers.at("--seconds"));
    const bool is_mixed = budget != 0s && arguments_.plan.empty();
    const auto began = Clock::now();
    Clock::duration long_time{};
    while (goes_on() && (budget != 0s ? Clock::now() < began + budget
                                      : seeds_ < arguments_.numbers.at("--seeds"))) {
      const auto now = Clock::now();
      const bool is_long = is_mixed && 5 * long_time < now - began && seeds_ >= names_.size();
      is_long ? run_next("long") : run_next_plan();
      if (is_long) long_time += Clock::now() - now;
    }
    // A fault may keep a seed from its operation, and a change of the brokers reshuffles all seeds.
    for (const std::string& name : arguments_.lists.at("--reach"))
      reach(name, [&] { run_next_plan(); });
    const bool has_had_all = names_.size() > 1 && seeds_ >= names_.size();
    if ((budget != 0s || has_had_all) && arguments_.scenario.empty())
      for (const std::string_view name : names_)
        if (name != "long") reach(fmt::format("operation.{}", name), [&] { run_next(name); });
    report();
    return failed_ == 0 && has_reached_all_;
  }

 private:
  using Clock = std::chrono::steady_clock;

  bool goes_on() const { return failed_ == 0 || arguments_.flags.at("--keep-going"); }

  void run_next_plan() {
    run_next(names_[(arguments_.numbers.at("--seed") + seeds_) % names_.size()]);
  }

  void run_next(std::string_view name) {
    const Outcome outcome = run_seed(arguments_.numbers.at("--seed") + seeds_++, name, arguments_);
    total_.seconds += outcome.seconds;
    total_.trace ^= outcome.trace;
    for (const auto& [counter, value] : outcome.counters) total_.counters[counter] += value;
    if (!outcome.rule.empty()) ++failed_;
  }

  void reach(const std::string& situation, const std::function<void()>& run_one) {
    for (int left = 20; left > 0 && goes_on() && !total_.counters.contains(situation); --left)
      run_one();
    if (!goes_on() || total_.counters.contains(situation)) return;
    fmt::print("no seed has reached {}\n", situation);
    has_reached_all_ = false;
  }

  void report() const {
    if (arguments_.flags.at("--counters"))
      for (const auto& [name, value] : total_.counters) fmt::print("{:10} {}\n", value, name);
    if (arguments_.numbers.at("--seconds") != 0)
      fmt::print("never reached: {}\n", fmt::join(situations_not_in(total_), " "));
    rusage used{};
    ::getrusage(RUSAGE_CHILDREN, &used);
    const auto cpu_ms = (used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000 +
                        (used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1000;
    fmt::print("{} of {} seeds passed; {} simulated seconds in {} ms of CPU time; trace {:016x}\n",
               seeds_ - failed_, seeds_, total_.seconds, cpu_ms, total_.trace);
  }

  const Arguments& arguments_;
  const std::vector<std::string_view> names_ = arguments_.plan.empty() || arguments_.plan == "tiny"
                                                   ? operation_names(arguments_.lists.at("--with"))
                                                   : std::vector<std::string_view>{arguments_.plan};
  Outcome total_;
  std::uint64_t seeds_ = 0;
  std::uint64_t failed_ = 0;
  bool has_reached_all_ = true;
};

}  // namespace
}  // namespace varve::cluster_sim

int main(int count, char** words) {
  using namespace varve::cluster_sim;
  try {
    if (count == 2 && std::string_view(words[1]) == "--help") {
      print_usage(stdout);
      return 0;
    }
    if (const auto arguments = parse_arguments({words + 1, words + count}))
      return Series(*arguments).run() ? 0 : 1;
    print_usage(stderr);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "varve_cluster_sim: %s\n", error.what());
  }
  return 2;
}
