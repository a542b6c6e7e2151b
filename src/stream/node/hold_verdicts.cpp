#include "stream/node/hold_verdicts.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::stream {
namespace {

constexpr Check hold_growing{"hold-growing", Severity::warning};
constexpr Check hold_blocking{"hold-blocking", Severity::error};

// A partition takes this much under any retention.bytes.
constexpr std::int64_t backlog_limit_min = 2 << 20;

// All that one queue or group keeps on this node.
struct OwnerTotal {
  std::int64_t kept_bytes = 0;
  std::int64_t letter_bytes = 0;  // a part of those
  bool is_overdue = false;
};

std::string owner_text(const OwnedBacklog& one) {
  return fmt::format("{} '{}'", rule_of(one.kind).name, one.owner);
}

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
  const bool is_large = !evicts && disk.is_limited() && total.kept_bytes >= disk.headroom() / 2;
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
  if (is_large)
    verdict.headroom_finding = finding(
        hold_blocking, fmt::format("{}, whose space is low, so producers of topic '{}' are refused",
                                   keeps, topic));
  if (is_large && total.kept_bytes >= disk.available() / 3)
    verdict.warning = finding(
        hold_growing,
        fmt::format("{}; producers of topic '{}' will be refused when space is low", keeps, topic));
  else if (total.is_overdue)
    verdict.warning = finding(hold_growing, keeps + ", far longer than their retention");
}

}  // namespace

HoldPressure HoldVerdict::pressure(std::int32_t partition) const {
  if (std::ranges::count(over_limit, partition) != 0) return HoldPressure::always;
  return headroom_finding ? HoldPressure::in_headroom : HoldPressure::none;
}

const std::optional<Finding>& HoldVerdict::finding(const DiskBudget& disk) const {
  if (over_limit_finding) return over_limit_finding;
  return headroom_finding && disk.is_low() ? headroom_finding : warning;
}

std::map<std::string, HoldVerdict> judge_holds(const std::vector<OwnedBacklog>& backlogs,
                                               const DiskBudget& disk, bool evicts) {
  std::map<std::string, OwnerTotal> totals;  // a queue and a group cannot have the same name
  for (const OwnedBacklog& one : backlogs) {
    OwnerTotal& total = totals[one.owner];
    total.kept_bytes += one.backlog.kept_bytes;
    if (one.has_letters) total.letter_bytes += one.backlog.kept_bytes;
    total.is_overdue = total.is_overdue || one.backlog.is_overdue;
  }
  // A topic's findings name the owner that is judged last.
  std::vector<const OwnedBacklog*> jobs;
  for (const OwnedBacklog& one : backlogs)
    if (!one.has_letters) jobs.push_back(&one);
  std::ranges::stable_sort(jobs, {}, [&](const OwnedBacklog* one) {
    return std::pair(totals.at(one->owner).kept_bytes, one->backlog.bytes);
  });
  std::map<std::string, HoldVerdict> verdicts;
  for (const OwnedBacklog* one : jobs) {
    HoldVerdict& verdict = verdicts[one->partition.topic];
    judge_backlog_size(*one, verdict);
    judge_owner_total(*one, totals.at(one->owner), disk, evicts, verdict);
  }
  return verdicts;
}

}  // namespace varve::inline v0::stream
