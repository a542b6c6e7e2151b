// Queues: their jobs, their settings and their dead letters.
#include <algorithm>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "auth/queue_access.hpp"
#include "common/text.hpp"
#include "http/fields.hpp"
#include "http/handlers/group_cursor.hpp"
#include "http/handlers/handlers.hpp"
#include "stream/admin/queue_resend.hpp"
#include "stream/share/group_settings.hpp"

namespace varve::inline v0::http {
namespace {

using Queues = std::vector<stream::QueueDescription>;

void require_queue_ok(const stream::Status& status) {
  if (status.code == stream::Errc::group_id_not_found)
    throw Failure(404, "unknown_queue", Failure(status).message);
  if (status.code == stream::Errc::invalid_config) throw Failure(status, "config");
  require_ok(status);
}

Json known_count(std::int64_t number) { return number < 0 ? Json(nullptr) : Json(number); }

Json queue_summary(const stream::QueueDescription& queue) {
  const stream::QueueCounts sum = queue.counts();
  const std::string& letters = queue.dead_letter_topic;
  return {{"name", queue.name},
          {"topics", queue.topics()},
          {"workers", queue.workers},
          {"ready", known_count(sum.ready)},
          {"running", known_count(sum.running)},
          {"delayed", known_count(sum.delayed)},
          {"dead", known_count(sum.dead)},
          {"uncopied", known_count(sum.uncopied)},
          {"dead_letter_topic", letters.empty() ? Json(nullptr) : Json(letters)}};
}

Json queue_detail(const stream::QueueDescription& queue) {
  Json partitions = Json::array();
  for (const stream::QueuePartition& one : queue.partitions) {
    const stream::ShareJobs jobs = one.jobs.value_or(stream::ShareJobs{-1, -1, -1, -1});
    partitions.push_back({{"topic", one.id.topic},
                          {"partition", one.id.partition},
                          {"offset", known_count(one.start)},
                          {"end_offset", known_count(one.end)},
                          {"ready", known_count(jobs.ready)},
                          {"running", known_count(jobs.running)},
                          {"delayed", known_count(jobs.delayed)},
                          {"uncopied", known_count(jobs.dead)}});
  }
  Json config = Json::array();
  for (const stream::ConfigEntry& one : queue.settings)
    config.push_back({{"name", one.name},
                      {"value", one.value},
                      {"default_value", one.default_value},
                      {"is_default", one.source != stream::group_config_source},
                      {"help", std::string(one.help)}});
  Json detail = queue_summary(queue);
  detail["partitions"] = std::move(partitions);
  detail["config"] = std::move(config);
  return detail;
}

// Runs `next` as a step, if the route's queue exists and the caller may do `operation` on it.
void with_queue(Exchange& exchange, Operation operation,
                const std::function<void(stream::QueueDescription)>& next) {
  const std::string name = exchange.variable("queue");
  exchange.authorize(operation, ResourceType::group, name);
  stream::describe_queues(exchange.service(), {name}, exchange.then<Queues>([next](Queues queues) {
    require_queue_ok(queues.front().status);
    next(std::move(queues.front()));
  }));
}

void apply_queue_change(Exchange& exchange, stream::QueueChange change) {
  change.add_defaults(exchange.catalog());
  for (const auto& [operation, type, name] : auth::acls_to_change(change))
    exchange.authorize(operation, type, name);
  change.new_topics = change.missing_topics(exchange.catalog());
  for (const std::string& topic : change.new_topics) exchange.authorize_creation(topic);
  auto changed = [&exchange, kind = change.kind,
                  name = change.name](const stream::QueueChanged& result) {
    using Kind = stream::QueueChange::Kind;
    if (result.existed) throw Failure(409, "queue_exists", result.status.message, "name");
    require_queue_ok(result.status);
    if (kind == Kind::remove) return exchange.respond(Response{204});
    exchange.respond(kind == Kind::create ? 201 : 200,
                     {{"name", name}, {"created_topics", result.created_topics}});
  };
  exchange.audit().change_queue(std::move(change), exchange.then<stream::QueueChanged>(changed));
}

std::vector<std::string> queue_topics(const Fields& fields, const std::string& name) {
  const InputJson* const list = fields.find("topics");
  if (list == nullptr) return {name};
  const auto is_text = [](const InputJson& item) { return item.is_string(); };
  if (!list->is_array() || list->empty() || !std::all_of(list->begin(), list->end(), is_text))
    throw invalid_field("topics", "must be an array of at least one name");
  return list->get<std::vector<std::string>>();
}

stream::ResetTarget queue_start(const Fields& fields) {
  using Kind = stream::ResetTarget::Kind;
  const std::string start = fields.text("start").value_or("earliest");
  if (start == "time") return {Kind::time, fields.required_time("time")};
  if (fields.find("time") != nullptr) throw invalid_field("time", "needs 'start' to be time");
  if (start != "earliest" && start != "latest")
    throw invalid_field("start", "must be earliest, latest or time");
  return {start == "latest" ? Kind::latest : Kind::earliest};
}

stream::ResendStep resend_step(const Exchange& exchange) {
  const std::string_view text = common::without_mark(exchange.request.body);
  const InputJson body = parse_input(text.empty() ? "{}" : text);
  const Fields fields(body);
  fields.allow_only({"max", "ends", "skip_refused"});
  constexpr std::int32_t limit = stream::ResendStep::letters_limit;
  stream::ResendStep step;
  step.letters_max = static_cast<std::int32_t>(
      std::min<std::int64_t>(fields.integer("max", 1, INT64_MAX).value_or(limit), limit));
  if (const InputJson* const skips = fields.find("skip_refused")) {
    if (!skips->is_boolean()) throw invalid_field("skip_refused", "must be true or false");
    step.skips_refused = skips->get<bool>();
  }
  if (const InputJson* const ends = fields.find("ends")) {
    const auto is_offset = [](const InputJson& item) { return item.is_number_unsigned(); };
    if (!ends->is_array() || !std::all_of(ends->begin(), ends->end(), is_offset))
      throw invalid_field("ends", "must be the ends of an earlier reply");
    step.ends = ends->get<std::vector<std::int64_t>>();
  }
  return step;
}

}  // namespace

void list_queues(Exchange& exchange) {
  const auto listed = [&exchange](stream::Listing<std::string> names) {
    constexpr std::size_t page_queues = 100;
    require_ok({names.error});
    Json reply = {{"queues", Json::array()}};
    if (auth::keep_visible_queues(exchange.caller, names.items, page_queues))
      reply["next_cursor"] = group_cursor(stream::ListGroupPage::after(names.items.back()));
    auto described = [&exchange, reply](Queues queues) mutable {
      for (stream::QueueDescription& one : queues) {
        if (one.status.code == stream::Errc::group_id_not_found) continue;
        require_ok(one.status);
        auth::hide_denied_parts(exchange.caller, one);
        reply["queues"].push_back(queue_summary(one));
      }
      exchange.respond(200, reply);
    };
    stream::describe_queues(exchange.service(), names.items, exchange.then<Queues>(described));
  };
  stream::list_queues(exchange.service(),
                      parse_group_cursor(exchange.parameter("cursor").value_or("")).from,
                      exchange.then<stream::Listing<std::string>>(listed));
}

void create_queue(Exchange& exchange) {
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"name", "topics", "start", "time", "config"});
  stream::QueueChange change{stream::QueueChange::Kind::create, fields.required_text("name")};
  const InputJson* const config = fields.find("config");
  if (config != nullptr && *config != InputJson::object())
    change.settings = fields.config_changes();
  change.topics = queue_topics(fields, change.name);
  change.start = queue_start(fields);
  apply_queue_change(exchange, std::move(change));
}

void get_queue(Exchange& exchange) {
  with_queue(exchange, Operation::describe, [&exchange](stream::QueueDescription queue) {
    auth::hide_denied_parts(exchange.caller, queue);
    exchange.respond(200, queue_detail(queue));
  });
}

void delete_queue(Exchange& exchange) {
  apply_queue_change(exchange, {stream::QueueChange::Kind::remove, exchange.variable("queue")});
}

void alter_queue(Exchange& exchange) {
  exchange.authorize(Operation::alter_configs, ResourceType::group, exchange.variable("queue"));
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"config", "topics"});
  stream::QueueChange change{stream::QueueChange::Kind::alter, exchange.variable("queue")};
  if (fields.find("topics") != nullptr) change.topics = queue_topics(fields, change.name);
  if (change.topics.empty() || fields.find("config") != nullptr)
    change.settings = fields.config_changes();
  apply_queue_change(exchange, std::move(change));
}

void resend_dead_letters(Exchange& exchange) {
  const auto resent = [&exchange](stream::ResendResult result) {
    if (!result.status.ok() && result.resent > 0)
      result.status.message =
          fmt::format("after {} resent letters: {}", result.resent, Failure(result.status).message);
    require_ok(result.status);
    exchange.respond(200, {{"resent", result.resent},
                           {"skipped", result.skipped},
                           {"remaining", result.remaining},
                           {"ends", result.ends}});
  };
  const auto described = [&exchange, resent](stream::QueueDescription queue) {
    for (const auto& [operation, type, name] : auth::acls_to_resend(queue))
      exchange.authorize(operation, type, name);
    stream::ResendStep step = resend_step(exchange);
    step.queue = std::move(queue);
    exchange.audit().resend_dead_letters(std::move(step),
                                         exchange.then<stream::ResendResult>(resent));
  };
  with_queue(exchange, Operation::read, described);
}

}  // namespace varve::inline v0::http
