// Which topics the answers about a cluster may name, for every gateway. `caller` has
// allows(operation, type, name).
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "stream/api/catalog.hpp"
#include "stream/api/finding.hpp"
#include "varve/auth/acl.hpp"

namespace varve::inline v0::auth {

// The cluster's own logs have names in parentheses, which no topic can have.
bool may_name_topic(const auto& caller, std::string_view topic) {
  return topic.empty() || topic.starts_with('(') ||
         caller.allows(Operation::describe, ResourceType::topic, topic);
}

// A text names further topics in quotes, such as a queue's dead-letter topic.
bool quotes_denied_topic(const auto& caller, const stream::Catalog& catalog,
                         const stream::Finding& finding) {
  const std::string text = finding.cause + " " + finding.remedy;
  for (std::size_t open = text.find('\''), close = 0; open != std::string::npos; open = close) {
    close = text.find('\'', open + 1);
    if (close == std::string::npos) break;
    const std::string_view name = std::string_view(text).substr(open + 1, close - open - 1);
    if (name != finding.scope.group && catalog.topic(name) && !may_name_topic(caller, name))
      return true;
  }
  return false;
}

// One finding without names remains for each check, node and severity, so that a fault never looks
// like health.
void hide_denied_findings(const auto& caller, const stream::Catalog& catalog,
                          stream::Findings& all) {
  std::set<std::pair<stream::FindingKey, stream::Severity>> hidden;
  stream::Findings shown;
  for (stream::Finding& one : all) {
    if (one.caused_by && !may_name_topic(caller, one.caused_by->topic))
      one.caused_by = stream::FindingKey{one.caused_by->check, one.caused_by->node};
    const bool is_denied = !may_name_topic(caller, one.scope.topic);
    if (is_denied) one.scope = {};
    if (is_denied || quotes_denied_topic(caller, catalog, one)) {
      if (!hidden.emplace(one.key(), one.severity).second) continue;
      one.cause = "the check " + one.check + " finds a fault of a topic that you may not describe";
      one.remedy = "ask an administrator to run 'varve health'";
    }
    shown.push_back(std::move(one));
  }
  all = std::move(shown);
}

}  // namespace varve::inline v0::auth
