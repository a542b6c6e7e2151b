// Many replicated logs on three nodes, each a process: what they cost while idle, how long they take
// to open, and how soon all have a leader again when a node is killed.
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <varve/raft/node.hpp>
#include <varve/varve.hpp>

#include "support/files.hpp"
#include "support/process.hpp"
#include "support/sample.hpp"
#include "support/server.hpp"

namespace {

using namespace bench;
using std::chrono::milliseconds;

constexpr std::size_t nodes = 3;
constexpr std::size_t logs_max = 1000;

// What a node's process reports.
struct Report {
  std::atomic<int> port{0};
  std::atomic<double> open_seconds{0};
  std::array<std::atomic<bool>, logs_max> leads{};
};
using Reports = std::array<Report, nodes>;

void wait_until(const auto& condition) {
  for (const Stopwatch watch; !condition(); std::this_thread::sleep_for(milliseconds(1)))
    require(watch.seconds() < 120, "the nodes made no progress");
}

// Uses the timers and the small reservation of a broker. Runs until it is killed.
void run_node(const Reports& all, Report& own, const fs::path& directory, std::size_t count) {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  varve::raft::NodeOptions timers{.election = milliseconds(1000), .heartbeat = milliseconds(100)};
  if (own.port != 0) timers.listen = "127.0.0.1:" + std::to_string(own.port);
  auto node = varve::raft::Node::start(timers).value();
  own.port = std::stoi(node.address().substr(node.address().rfind(':') + 1));
  varve::raft::Origin origin;
  for (const Report& other : all) {
    wait_until([&] { return other.port != 0; });
    origin.founders.push_back("127.0.0.1:" + std::to_string(other.port));
  }
  fs::create_directories(directory);
  std::vector<std::optional<varve::Log>> logs(count);
  const auto open = [&](std::size_t i) {
    varve::Options options;
    options.reserve_bytes = 64u << 10;
    options.replicator = node.replicator("partition-" + std::to_string(i), origin);
    const auto on_changed = [&own, i](const varve::Replication& now) {
      own.leads[i] = now.role == varve::Replication::Role::leader;
    };
    options.replicator->watch({.on_changed = on_changed}).value();
    logs[i] = varve::Log::open(directory / std::to_string(i), options).value();
  };
  const Stopwatch watch;
  std::atomic<std::size_t> next{0};
  std::array<std::thread, 8> openers;  // opening mostly waits for syncs
  for (std::thread& opener : openers)
    opener = std::thread([&] {
      for (std::size_t i = next++; i < count; i = next++) open(i);
    });
  for (std::thread& opener : openers) opener.join();
  own.open_seconds = watch.seconds();
  for (;;) ::pause();
}

void idle(Sample& sample, std::size_t count) {
  const Directory directory;
  const Shared<Reports> reports;
  std::array<std::optional<Child>, nodes> processes;
  const auto start = [&](std::size_t i) {
    (*reports)[i].open_seconds = 0;
    processes[i].emplace(
        [&] { run_node(*reports, (*reports)[i], directory.path() / std::to_string(i), count); });
  };
  const auto all_have_leaders = [&] {
    for (std::size_t log = 0; log < count; ++log)
      if (std::none_of(reports->begin(), reports->end(),
                       [&](const Report& one) { return one.leads[log].load(); }))
        return false;
    return true;
  };
  for (std::size_t i = 0; i < nodes; ++i) start(i);
  wait_until(all_have_leaders);
  Report& first = reports->front();
  wait_until([&] { return first.open_seconds > 0; });
  sample.set("create_s", first.open_seconds);
  // Each new log writes a checkpoint within ten seconds.
  std::this_thread::sleep_for(milliseconds(quick() ? 2000 : 12'000));

  const auto total_cpu_ns = [&] {
    double sum = 0;
    for (const auto& process : processes) sum += cpu_ns(process->pid());
    return sum;
  };
  const double before = total_cpu_ns();
  const Stopwatch idling;
  std::this_thread::sleep_for(milliseconds(quick() ? 1000 : 10'000));
  sample.set("processor_percent", (total_cpu_ns() - before) / 1e7 / idling.seconds() / nodes);
  const std::string pid = std::to_string(processes[0]->pid());
  sample.set("resident_mib", process_status("VmRSS", pid) / 1024);
  sample.set("threads", process_status("Threads", pid));

  sample.set("led", static_cast<double>(std::count(first.leads.begin(), first.leads.end(), true)));
  const Stopwatch takeover;
  processes[0].reset();
  std::fill(first.leads.begin(), first.leads.end(), false);
  wait_until(all_have_leaders);
  sample.set("takeover_ms", takeover.seconds() * 1000);
  start(0);
  wait_until([&] { return first.open_seconds > 0; });
  sample.set("reopen_s", first.open_seconds);
}

const Registration samples([] {
  for (const std::size_t count : {std::size_t{30}, logs_max})
    add("replicas/idle/" + std::to_string(count), [=](Sample& sample) { idle(sample, count); });
});

}  // namespace
