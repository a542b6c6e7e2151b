#include "stream/node/hold_verdicts.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::stream {
namespace {

constexpr Check hold_growing{"hold-growing", Severity::warning};
constexpr Check hold_blocking{"hold-blocking", Severity::error};

// A partition takes this much under any retention.bytes.
constexpr std::int64_t backlog_limit_min = 2 << 20;

// All that one owner keeps on this node.
struct OwnerTotal {
  std::int64_t kept_bytes = 0;
  std::int64_t letter_bytes = 0;  // a part of those
  bool is_overdue = false;
};

bool is_of_reader(const OwnedBacklog& one) {
  return one.kind == HoldKind::queue || one.kind == HoldKind::group;
}

std::string owner_text(const OwnedBacklog& one) {
  const std::string_view kind = rule_of(one.kind).name;
  if (is_of_reader(one)) return fmt::format("{} '{}'", kind, one.owner);
  return fmt::format("a hold of the kind {}{}", kind,
                     one.owner.empty() ? "" : " (" + one.owner + ")");
}

// Producers may not see the names of queues and groups.
std::string headroom_refusal(const OwnedBacklog& one) {
  if (is_of_reader(one))
    return "disk space is low, and a queue or group of this topic keeps much of it; run its "
           "workers, resend or trim its dead letters, or delete it; 'varve health' names it";
  return fmt::format("disk space is low, and {} on this topic keeps much of it; {}",
                     owner_text(one), rule_of(one.kind).remedy);
}

class HoldTotals {
 public:
  explicit HoldTotals(const std::vector<OwnedBacklog>& backlogs) {
    for (const OwnedBacklog& one : backlogs) {
      // Each partition of a topic can have another producer's transaction.
      if (!is_of_reader(one)) by_topic_[{one.kind, one.partition.topic}] += one.backlog.kept_bytes;
      OwnerTotal& total = by_owner_[{one.kind, one.owner}];
      if (!one.owner.empty()) total.kept_bytes += one.backlog.kept_bytes;
      if (one.has_letters) total.letter_bytes += one.backlog.kept_bytes;
      total.is_overdue = total.is_overdue || one.backlog.is_overdue;
    }
  }

  OwnerTotal of(const OwnedBacklog& one) const {
    OwnerTotal total = by_owner_.at({one.kind, one.owner});
    if (!is_of_reader(one))
      total.kept_bytes = std::max(total.kept_bytes, by_topic_.at({one.kind, one.partition.topic}));
    return total;
  }

 private:
  std::map<std::pair<HoldKind, std::string_view>, OwnerTotal> by_owner_;
  std::map<std::pair<HoldKind, std::string_view>, std::int64_t> by_topic_;
};

// Only for readers: a transaction or an upload may well be larger than retention.bytes.
void judge_backlog_size(const OwnedBacklog& one, HoldVerdict& verdict) {
  const std::int64_t limit = std::max(one.backlog.limit_bytes, backlog_limit_min);
  if (one.backlog.limit_bytes == 0 || one.backlog.bytes <= limit / 2) return;
  const bool blocks = one.backlog.bytes > limit;
  if (blocks) verdict.over_limit.push_back(one.partition.partition);
  (blocks ? verdict.over_limit_finding : verdict.warning)
      .emplace(
          blocks ? hold_blocking : hold_growing,
          fmt::format("{} has {} bytes of unfinished jobs in partition {} of topic '{}', whose "
                      "producers are refused above {} bytes by its retention.bytes",
                      owner_text(one), one.backlog.bytes, one.partition.partition,
                      one.partition.topic, limit),
          "run the queue's workers, raise the topic's retention.bytes, or run "
          "'varve queue delete'",
          FindingScope{one.partition.topic});
}

void judge_owner_total(const OwnedBacklog& one, const OwnerTotal& total, const DiskBudget& disk,
                       bool evicts, HoldVerdict& verdict) {
  const bool gives_way = evicts && is_of_reader(one);
  const bool is_large = !gives_way && disk.is_limited() && total.kept_bytes >= disk.headroom() / 2;
  if (!is_large && !total.is_overdue) return;
  std::string keeps =
      fmt::format("{} keeps {} bytes on this disk", owner_text(one), total.kept_bytes);
  if (total.letter_bytes != 0) keeps += fmt::format(" ({} of dead letters)", total.letter_bytes);
  const std::string& topic = one.partition.topic;
  const auto finding = [&](const Check& check, const std::string& cause) {
    std::string remedy(rule_of(one.kind).remedy);
    if (one.kind == HoldKind::group) remedy += "; if it finds no records, run 'varve group reset'";
    return Finding(check, cause, std::move(remedy), {topic});
  };
  if (is_large) {
    verdict.headroom_finding = finding(
        hold_blocking, fmt::format("{}, whose space is low, so producers of topic '{}' are refused",
                                   keeps, topic));
    // With evictions the space is always near the headroom.
    verdict.in_headroom = {evicts ? disk.headroom() / 2 : disk.headroom(), headroom_refusal(one)};
  }
  if (is_large && total.kept_bytes >= disk.available() / 3)
    verdict.warning = finding(
        hold_growing,
        fmt::format("{}; producers of topic '{}' will be refused when space is low", keeps, topic));
  else if (total.is_overdue)
    verdict.warning = finding(hold_growing, keeps + ", far longer than their retention");
}

}  // namespace

HoldPressure HoldVerdict::pressure(std::int32_t partition) const {
  if (std::ranges::count(over_limit, partition) == 0) return in_headroom;
  return {HoldPressure::always,
          "a queue's unfinished jobs exceed the topic's retention.bytes; run its workers, raise "
          "that limit, or run 'varve queue delete'; 'varve health' names the queue"};
}

const std::optional<Finding>& HoldVerdict::finding(const DiskBudget& disk) const {
  if (over_limit_finding) return over_limit_finding;
  return disk.available() < in_headroom.space_min ? headroom_finding : warning;
}

std::map<std::string, HoldVerdict> judge_holds(const std::vector<OwnedBacklog>& backlogs,
                                               const DiskBudget& disk, bool evicts) {
  const HoldTotals totals(backlogs);
  // A topic's findings name the owner that is judged last. Readers may be waiting for the others.
  std::vector<const OwnedBacklog*> jobs;
  for (const OwnedBacklog& one : backlogs)
    if (!one.has_letters) jobs.push_back(&one);
  std::ranges::stable_sort(jobs, {}, [&](const OwnedBacklog* one) {
    return std::tuple(!is_of_reader(*one), totals.of(*one).kept_bytes, one->backlog.bytes);
  });
  std::map<std::string, HoldVerdict> verdicts;
  for (const OwnedBacklog* one : jobs) {
    HoldVerdict& verdict = verdicts[one->partition.topic];
    judge_backlog_size(*one, verdict);
    judge_owner_total(*one, totals.of(*one), disk, evicts, verdict);
  }
  return verdicts;
}

Finding finished_jobs_finding(const std::string& topic, std::int64_t size) {
  return {
      hold_growing,
      fmt::format("topic '{}' keeps {} bytes of jobs that its queues have finished", topic, size),
      fmt::format("run 'varve topic alter {} --config delete.finished.jobs=true', or give the "
                  "topic a retention if they are still needed",
                  topic),
      {topic}};
}

}  // namespace varve::inline v0::stream
