// Finds the cause of each finding that is only a symptom, and lists the symptoms under it.
#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>

#include "stream/api/checks.hpp"
#include "stream/health/diagnosis.hpp"

namespace varve::inline v0::stream {
namespace {

// Where the cause of a symptom is.
enum class Nearness : std::uint8_t {
  node,   // on the symptom's node, about no topic
  topic,  // about the symptom's topic; without one, about the cluster's own logs
  anywhere
};

struct CauseRule {
  std::string_view symptoms;  // names of checks, each between spaces
  Nearness nearness;
  std::string_view causes;  // the same, the likeliest first
};

// The first that applies counts. Findings about replication get their cause when they are made.
constexpr CauseRule cause_rules[] = {
    {" offline stalled incomplete replica-failed maintenance-failing ", Nearness::node,
     " disk-failed disk-hung disk-full "},
    {" offline stalled incomplete ", Nearness::node, " cut-off no-majority "},
    {" offline stalled incomplete ", Nearness::topic,
     " leaderless no-write-quorum replica-failed damaged offline "},
    {" offline stalled incomplete ", Nearness::anywhere, " unavailable "},
    {" offline ", Nearness::topic, " hold-blocking "},
    {" stalled ", Nearness::node, " disk-slow "},
    {" unavailable ", Nearness::anywhere, " cut-off no-majority down disk-failed disk-hung "},
    {" limit-reached ", Nearness::node, " limit-reached "}};

bool lists_check(std::string_view names, const std::string& check) {
  return names.find(' ' + check + ' ') != std::string_view::npos;
}

// The first finding of each check in each place.
class CauseIndex {
 public:
  explicit CauseIndex(const Findings& all) : all_(all) {
    for (std::size_t i = 0; i < all.size(); ++i) {
      for (const Nearness nearness : {Nearness::node, Nearness::topic, Nearness::anywhere}) {
        // The failure of one group explains nothing about others.
        if (nearness == Nearness::topic && !all[i].scope.group.empty()) continue;
        if (nearness != Nearness::node || (all[i].scope == FindingScope()))
          firsts_.try_emplace(place(all[i].check, nearness, all[i]), i);
      }
    }
  }

  std::optional<std::size_t> cause_of(std::size_t index) const {
    const Finding& symptom = all_[index];
    // A rebalance that waits for a member, or one host at its limit, says nothing about the broker.
    if (symptom.severity == Severity::warning && symptom.check != checks::maintenance_failing.name)
      return std::nullopt;
    // Each limit of a node is a cause of its own.
    if (symptom.check == checks::limit_reached.name && symptom.scope == FindingScope())
      return std::nullopt;
    for (const CauseRule& rule : cause_rules) {
      if (!lists_check(rule.symptoms, symptom.check)) continue;
      for (std::string_view rest = rule.causes.substr(1); !rest.empty();) {
        const std::string_view check = rest.substr(0, rest.find(' '));
        rest.remove_prefix(check.size() + 1);
        const auto found = firsts_.find(place(check, rule.nearness, symptom));
        if (found != firsts_.end() && found->second != index) return found->second;
      }
    }
    return std::nullopt;
  }

 private:
  using Place = std::tuple<std::string_view, Nearness, std::int32_t, std::string_view>;

  static Place place(std::string_view check, Nearness nearness, const Finding& near) {
    const std::string_view topic = near.scope.topic;
    const bool has_topic = nearness == Nearness::topic && !topic.starts_with('(');
    return {check, nearness, nearness == Nearness::node ? near.node : -1,
            has_topic ? topic : std::string_view()};
  }

  const Findings& all_;
  std::map<Place, std::size_t> firsts_;
};

}  // namespace

void group_by_cause(Findings& all) {
  std::map<FindingKey, std::size_t> by_key;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (!all[i].caused_by) by_key.try_emplace(all[i].key(), i);
  std::vector<std::size_t> parents(all.size());
  const CauseIndex index(all);
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto given = all[i].caused_by ? by_key.find(*all[i].caused_by) : by_key.end();
    parents[i] = given != by_key.end() ? given->second : index.cause_of(i).value_or(i);
  }
  // By the first cause of a chain, then that cause itself, then the old order.
  std::vector<std::tuple<std::size_t, bool, std::size_t>> order;
  for (std::size_t i = 0; i < all.size(); ++i) {
    std::size_t root = i;
    while (parents[root] != root) root = parents[root];
    all[i].caused_by = root == i ? std::nullopt : std::optional(all[root].key());
    order.emplace_back(root, root != i, i);
  }
  std::ranges::sort(order);
  Findings grouped;
  grouped.reserve(all.size());
  for (const auto& place : order) grouped.push_back(std::move(all[std::get<2>(place)]));
  all = std::move(grouped);
}

}  // namespace varve::inline v0::stream
