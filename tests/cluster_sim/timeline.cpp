#include "cluster_sim/timeline.hpp"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <sstream>

namespace varve::cluster_sim {
namespace {

Detail shown_detail = Detail::none;
int outcome_fd = -1;
Outcome own_outcome;
std::function<void(std::string_view)> count_listener;

}  // namespace

std::string Outcome::encode() const {
  std::string text = fmt::format("{}\n{}\n{} {}\n", rule, evidence, trace, seconds);
  for (const auto& [name, value] : counters) text += fmt::format("{} {}\n", name, value);
  return text;
}

Outcome Outcome::decode(const std::string& text) {
  Outcome outcome;
  std::istringstream in(text);
  std::getline(in, outcome.rule);
  std::getline(in, outcome.evidence);
  in >> outcome.trace >> outcome.seconds;
  for (std::string name; in >> name;) in >> outcome.counters[name];
  return outcome;
}

void begin_timeline(Detail detail, int result_fd) {
  shown_detail = detail;
  outcome_fd = result_fd;
}

bool shows(Detail detail) { return detail <= shown_detail; }

void note(Detail detail, std::string_view line) {
  if (!shows(detail)) return;
  const auto ms = (scheduler().now() - simos::boot_time) / 1ms;
  const int host = simos::this_thread->process->host->id;
  fmt::print("{:4}.{:03} {} {}\n", ms / 1000, ms % 1000,
             host == 0 ? "==" : fmt::format("n{}", host), line);
  std::fflush(stdout);
}

void count(std::string_view counter) {
  ++own_outcome.counters[std::string(counter)];
  if (count_listener) count_listener(counter);
}

void on_each_count(std::function<void(std::string_view)> listener) {
  count_listener = std::move(listener);
}

void pass() {
  own_outcome.trace = scheduler().trace();
  own_outcome.seconds = (scheduler().now() - simos::boot_time) / 1s;
  const std::string text = own_outcome.encode();
  ::_exit(::write(outcome_fd, text.data(), text.size()) == std::ssize(text) ? 0 : 1);
}

void violate(std::string_view rule, std::string_view evidence) {
  own_outcome.rule = rule;
  own_outcome.evidence = evidence;
  std::replace(own_outcome.evidence.begin(), own_outcome.evidence.end(), '\n', ' ');
  note(Detail::steps, "the check fails");
  if (shows(Detail::stacks)) scheduler().print_stacks();
  pass();
}

bool await(Time limit, const std::function<bool()>& is_done) {
  for (const Time end = scheduler().now() + limit; !is_done(); scheduler().sleep(500ms))
    if (scheduler().now() >= end) return false;
  return true;
}

}  // namespace varve::cluster_sim
