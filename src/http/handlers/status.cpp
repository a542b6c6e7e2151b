// The console's files, probes, findings, metrics and the broker's identity.
#include <algorithm>

#include <nlohmann/json.hpp>

#include "auth/finding_access.hpp"
#include "http/assets.hpp"
#include "http/handlers/handlers.hpp"
#include "stream/health/diagnosis.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::http {
namespace {

void send_asset(Exchange& exchange, const std::string& path) {
  const auto asset = find_asset(path);
  if (!asset) throw Failure(404, "unknown_route", "there is no file " + in_quotes(path));
  exchange.respond(Response{200, std::string(asset->content), asset->content_type});
}

Json finding_json(const stream::Finding& finding) {
  Json json = {{"severity", std::string(stream::to_text(finding.severity))},
               {"check", finding.check},
               {"problem", finding.cause},
               {"remedy", finding.remedy},
               {"age_ms", finding.age.count()}};
  if (finding.node >= 0) json["node"] = finding.node;
  if (!finding.scope.topic.empty()) json["topic"] = finding.scope.topic;
  if (finding.scope.partition >= 0) json["partition"] = finding.scope.partition;
  if (!finding.scope.group.empty()) json["group"] = finding.scope.group;
  if (const auto& cause = finding.caused_by) {
    Json& link = json["caused_by"] = {{"check", cause->check}};
    if (cause->node >= 0) link["node"] = cause->node;
    if (!cause->topic.empty()) link["topic"] = cause->topic;
  }
  return json;
}

}  // namespace

void get_console(Exchange& exchange) { send_asset(exchange, "console/index.html"); }

void get_console_file(Exchange& exchange) {
  send_asset(exchange, "console/" + exchange.variable("file"));
}

void get_openapi(Exchange& exchange) { send_asset(exchange, "openapi.json"); }

void get_health(Exchange& exchange) { exchange.respond(200, {{"status", "ok"}}); }

void get_readiness(Exchange& exchange) {
  const std::string obstacle = exchange.context().stopping
                                   ? "the broker is stopping"
                                   : stream::why_not_ready(exchange.service());
  if (!obstacle.empty()) throw Failure(503, "broker_not_available", obstacle);
  get_health(exchange);
}

void list_findings(Exchange& exchange) {
  exchange.authorize(Operation::describe, ResourceType::cluster, auth::cluster_name);
  const auto per_check =
      static_cast<std::size_t>(exchange.number("max_per_check", 1, 10'000).value_or(10));
  const auto respond = [&exchange, per_check](stream::Findings all) {
    auth::hide_denied_findings(exchange.caller, exchange.catalog(), all);
    Json list = Json::array();
    for (const stream::Finding& one : stream::abridged(std::move(all), per_check))
      list.push_back(finding_json(one));
    exchange.respond(200, {{"findings", std::move(list)}});
  };
  stream::diagnose(exchange.service(), exchange.then<stream::Findings>(respond));
}

// Leaving out the series of some topics would silence their alerts, so it is all or nothing.
void get_metrics(Exchange& exchange) {
  exchange.authorize(Operation::describe, ResourceType::cluster, auth::cluster_name);
  const auto is_visible = [&exchange](const stream::TopicPtr& topic) {
    return auth::may_name_topic(exchange.caller, topic->name);
  };
  if (!auth::may_name_topic(exchange.caller, "*") ||
      !std::ranges::all_of(exchange.catalog().topics(), is_visible))
    throw Failure(403, "access_denied",
                  "the metrics name every topic; allow " + exchange.caller.principal.to_text() +
                      " Describe on the topic '*', and deny it on none");
  const Site& site = exchange.site;
  if (!site.metrics) throw Failure(404, "unknown_route", "this server has no source of metrics");
  const auto body = std::make_shared<std::string>();
  exchange.offload(
      *site.metrics_worker, [&site, body] { *body = site.metrics(); },
      [&exchange, body] {
        exchange.respond(
            Response{200, std::move(*body), "text/plain; version=0.0.4; charset=utf-8"});
      });
}

void get_broker(Exchange& exchange) {
  exchange.respond(200, {{"cluster_id", exchange.catalog().cluster_id()},
                         {"version", VARVE_VERSION_STRING},
                         {"principal", exchange.caller.principal.to_text()}});
}

}  // namespace varve::inline v0::http
