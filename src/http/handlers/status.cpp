// The console's files, probes, metrics and the broker's identity.
#include <nlohmann/json.hpp>

#include "http/assets.hpp"
#include "http/handlers/handlers.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::http {
namespace {

void send_asset(Exchange& exchange, const std::string& path) {
  const auto asset = find_asset(path);
  if (!asset) throw Failure(404, "unknown_route", "there is no file " + in_quotes(path));
  exchange.respond(Response{200, std::string(asset->content), asset->content_type});
}

}  // namespace

void get_console(Exchange& exchange) { send_asset(exchange, "console/index.html"); }

void get_console_file(Exchange& exchange) {
  send_asset(exchange, "console/" + exchange.variable("file"));
}

void get_openapi(Exchange& exchange) { send_asset(exchange, "openapi.json"); }

void get_health(Exchange& exchange) { exchange.respond(200, {{"status", "ok"}}); }

// An offline partition does not count: the others must stay reachable.
void get_readiness(Exchange& exchange) {
  if (exchange.context().stopping || exchange.service().is_closed())
    throw Failure(503, "broker_not_available", "the broker is stopping");
  if (!exchange.has_metadata())
    throw Failure(503, "broker_not_available", "this node has not joined its cluster yet");
  if (exchange.catalog().is_declaring())
    throw Failure(503, "broker_not_available", stream::still_declaring().message);
  // The reason is left out, because the probe needs no login.
  const auto cluster = exchange.catalog().cluster();
  if (const auto own = cluster ? cluster->own_condition() : stream::NodeCondition();
      !own.passes_probes())
    throw Failure(503, "broker_not_available",
                  "this node's health is " + std::string(stream::to_text(own.health)) +
                      "; see `varve node list`");
  get_health(exchange);
}

void get_metrics(Exchange& exchange) {
  exchange.authorize(Operation::describe, ResourceType::cluster, auth::cluster_name);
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
