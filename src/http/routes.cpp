#include "http/routes.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "http/handlers/handlers.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::string_view acl_parameters =
    "principal,permission,operation,resource,name,pattern,host";

constexpr Route route_table[] = {
    {"POST", "/v1/topics/{topic}/records", "produce_records", produce_records,
     "partition,ack,topic_id"},
    {"GET", "/v1/topics/{topic}/partitions/{partition}/records", "read_records", read_records,
     "from,cursor,max,isolation,until,truncate,topic_id"},
    {"GET", "/v1/topics/{topic}/partitions/{partition}/events", "tail_partition", tail_partition,
     "from,isolation,topic_id,follow"},
    {"GET", "/v1/topics/{topic}/events", "tail_topic", tail_topic,
     "from,isolation,topic_id,follow"},
    {"POST", "/v1/topics/{topic}/search", "search_records", search_records},
    {"GET", "/v1/topics", "list_topics", list_topics},
    {"POST", "/v1/topics", "create_topic", create_topic},
    {"GET", "/v1/topics/{topic}", "get_topic", get_topic, "topic_id"},
    {"DELETE", "/v1/topics/{topic}", "delete_topic", delete_topic, "topic_id"},
    {"POST", "/v1/topics/{topic}/config", "alter_topic_config", alter_topic_config, "topic_id"},
    {"POST", "/v1/topics/{topic}/config/preview", "preview_topic_config", preview_topic_config,
     "topic_id"},
    {"POST", "/v1/topics/{topic}/partitions", "add_partitions", add_partitions, "topic_id"},
    {"GET", "/v1/topics/{topic}/groups", "list_topic_groups", list_topic_groups},
    {"GET", "/v1/groups", "list_groups", list_groups, "limit,cursor"},
    {"GET", "/v1/groups/{group}", "get_group", get_group},
    {"DELETE", "/v1/groups/{group}", "delete_group", delete_group, "revision"},
    {"POST", "/v1/groups/{group}/reset", "reset_group", reset_group},
    {"POST", "/v1/groups/{group}/reset/preview", "preview_group_reset", preview_group_reset},
    {"GET", "/v1/groups/{group}/offsets", "get_offsets", get_offsets},
    {"POST", "/v1/groups/{group}/offsets", "commit_offsets", commit_offsets},
    {"GET", "/v1/queues", "list_queues", list_queues, "cursor"},
    {"POST", "/v1/queues", "create_queue", create_queue},
    {"GET", "/v1/queues/{queue}", "get_queue", get_queue},
    {"DELETE", "/v1/queues/{queue}", "delete_queue", delete_queue},
    {"POST", "/v1/queues/{queue}/config", "alter_queue", alter_queue},
    {"POST", "/v1/queues/{queue}/resend", "resend_dead_letters", resend_dead_letters},
    {"GET", "/v1/disk", "get_disk", get_disk},
    {"GET", "/v1/transactions", "list_transactions", list_transactions},
    {"POST", "/v1/transactions/{transaction}/abort", "abort_transaction", abort_transaction,
     "start_time_ms"},
    {"GET", "/v1/findings", "list_findings", list_findings, "max_per_check"},
    {"GET", "/v1/cluster", "get_cluster", get_cluster},
    {"GET", "/v1/cluster/partitions", "list_unsettled_partitions", list_unsettled_partitions,
     "max"},
    {"POST", "/v1/cluster/nodes/{node}/decommission", "decommission_node", decommission_node},
    {"DELETE", "/v1/cluster/nodes/{node}", "remove_node", remove_node},
    {"POST", "/v1/cluster/reassignments", "reassign_partition", reassign_partition},
    {"POST", "/v1/cluster/rebalance", "rebalance_cluster", rebalance_cluster},
    {"GET", "/v1/users", "list_users", list_users},
    {"POST", "/v1/users", "create_user", create_user},
    {"POST", "/v1/users/{user}/password", "set_password", set_password},
    {"DELETE", "/v1/users/{user}", "delete_user", delete_user},
    {"GET", "/v1/acls", "list_acls", list_acls, acl_parameters},
    {"POST", "/v1/acls", "create_acls", create_acls},
    {"DELETE", "/v1/acls", "delete_acls", delete_acls, acl_parameters},
    {"GET", "/v1/session", "get_session", get_session, "", false, true},
    {"POST", "/v1/session", "create_session", create_session, "", false, true},
    {"DELETE", "/v1/session", "delete_session", delete_session, "", false, true},
    {"GET", "/v1/broker", "get_broker", get_broker},
    {"GET", "/v1/openapi.json", "get_openapi", get_openapi},
    {"GET", "/healthz", "get_health", get_health, "", true},
    {"GET", "/readyz", "get_readiness", get_readiness, "", true},
    {"GET", "/metrics", "get_metrics", get_metrics},
    {"GET", "/", "get_console", get_console, "", false, true},
    {"GET", "/console/{file}", "get_console_file", get_console_file, "", false, true},
};

std::string decoded_url_part(std::string_view text, char plus = '+') {
  common::PercentDecoded decoded = common::percent_decoded(text, plus);
  if (decoded.is_valid) return std::move(decoded.text);
  throw Failure(400, "invalid_request",
                in_quotes(text) + " has invalid percent-encoding; write '%' as %25");
}

std::optional<NamedValues> match_path(std::string_view pattern,
                                      const std::vector<std::string_view>& segments) {
  if (std::ranges::count(pattern, '/') + 1 != std::ssize(segments)) return std::nullopt;
  NamedValues variables;
  for (const std::string_view segment : segments) {
    const std::string_view wanted = pattern.substr(0, pattern.find('/'));
    pattern.remove_prefix(std::min(wanted.size() + 1, pattern.size()));
    if (wanted.starts_with('{') && !segment.empty()) {
      variables.emplace_back(wanted.substr(1, wanted.size() - 2), decoded_url_part(segment));
    } else if (wanted != segment) {
      return std::nullopt;
    }
  }
  return variables;
}

// A mistyped parameter must not silently select the default. An empty one does select it.
NamedValues parse_query(const Route& route, std::string_view query, char plus) {
  const std::vector<std::string_view> known = split_at(route.parameters, ',');
  NamedValues values;
  for (const std::string_view item : split_at(query, '&')) {
    if (item.empty()) continue;
    const std::size_t equals = std::min(item.find('='), item.size());
    const std::string key = decoded_url_part(item.substr(0, equals));
    if (std::find(known.begin(), known.end(), key) == known.end())
      throw invalid_field(key, fmt::format("is not a parameter of this route, which has {}",
                                           route.parameters.empty() ? "none" : route.parameters));
    if (find_value(values, key)) throw invalid_field(key, "occurs twice");
    if (equals + 1 < item.size())
      values.emplace_back(key, decoded_url_part(item.substr(equals + 1), plus));
  }
  return values;
}

}  // namespace

std::span<const Route> routes() { return route_table; }

const Route& match_route(Exchange& exchange) {
  const std::string_view target = exchange.request.target;
  const std::size_t mark = std::min(target.find('?'), target.size());
  std::string_view path = target.substr(0, mark);
  if (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  const std::vector<std::string_view> segments = split_at(path, '/');
  const std::string method = exchange.request.method == "HEAD" ? "GET" : exchange.request.method;
  std::string allowed;
  for (const Route& route : routes()) {
    auto variables = match_path(route.path, segments);
    if (!variables) continue;
    if (route.method != method) {
      allowed += fmt::format("{}{}", allowed.empty() ? "" : ", ", route.method);
      continue;
    }
    exchange.name = route.name;
    exchange.handler = route.handler;
    exchange.variables = *std::move(variables);
    if (path.starts_with("/v1/") && mark < target.size()) {
      const std::string_view query = target.substr(mark + 1);
      const bool has_plus = query.find('+') != std::string_view::npos;
      exchange.query = parse_query(route, query, ' ');
      exchange.query_with_plus = has_plus ? parse_query(route, query, '+') : exchange.query;
    }
    return route;
  }
  if (allowed.empty())
    throw Failure(404, "unknown_route",
                  fmt::format("there is no route {}; see /v1/openapi.json", in_quotes(path)));
  exchange.response_headers.emplace_back("Allow", allowed);
  throw Failure(405, "method_not_allowed", "this route supports " + allowed);
}

}  // namespace varve::inline v0::http
