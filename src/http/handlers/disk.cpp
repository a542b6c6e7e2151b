// What keeps data on this node's disk.
#include <nlohmann/json.hpp>

#include "auth/hold_access.hpp"
#include "http/handlers/handlers.hpp"

namespace varve::inline v0::http {

void get_disk(Exchange& exchange) {
  exchange.authorize(Operation::describe, ResourceType::cluster, auth::cluster_name);
  const auto described = [&exchange](stream::DiskReport report) {
    const std::int64_t omitted = report.keep_largest();
    auth::hide_denied_holds(exchange.caller, report.holds);
    const auto text_or_null = [](const std::string& name) {
      return name.empty() ? Json() : Json(name);
    };
    Json holds = Json::array();
    for (const stream::Hold& one : report.holds) {
      const stream::HoldRule& rule = stream::rule_of(one.kind);
      holds.push_back({{"kind", std::string(rule.name)},
                       {"owner", text_or_null(one.owner)},
                       {"topic", text_or_null(one.topic)},
                       {"bytes", one.bytes},
                       {"age_ms", one.age ? Json(one.age->count()) : Json()},
                       {"bound", std::string(rule.bound)},
                       {"remedy", std::string(rule.remedy)}});
    }
    exchange.respond(
        200, {{"full", report.is_full},
              {"available_bytes", report.available_bytes ? Json(*report.available_bytes) : Json()},
              {"holds", std::move(holds)},
              {"omitted_holds", omitted}});
  };
  exchange.service().direct().describe_disk(exchange.then<stream::DiskReport>(described));
}

}  // namespace varve::inline v0::http
