// The reset of a group's offsets: a preview finds the offsets, and a second request commits those.
#include <algorithm>
#include <functional>
#include <map>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "auth/report_access.hpp"
#include "http/fields.hpp"
#include "http/handlers/group_errors.hpp"
#include "http/handlers/handlers.hpp"
#include "http/revision.hpp"
#include "stream/admin/group_report.hpp"
#include "stream/admin/offset_reset.hpp"
#include "stream/admin/topic_replication.hpp"

namespace varve::inline v0::http {
namespace {

using ResetPlan = std::vector<stream::PartitionReset>;
using ResetKind = stream::ResetTarget::Kind;
// With the ids that their topics had before any offset was read.
using ResetPartitions = std::map<stream::TopicPartition, stream::Uuid>;

stream::ResetTarget reset_target(const Fields& fields) {
  const std::string to = fields.required_text("to");
  for (const char* const name : {"time", "offset", "shift"})
    if (to != name && fields.find(name) != nullptr)
      throw invalid_field(name, fmt::format("needs 'to' to be {}", name));
  if (to == "earliest") return {ResetKind::earliest};
  if (to == "latest") return {ResetKind::latest};
  if (to == "time") return {ResetKind::time, fields.required_time("time")};
  if (to == "offset") return {ResetKind::offset, fields.required_integer("offset", 0, INT64_MAX)};
  if (to == "shift")
    return {ResetKind::shift, fields.required_integer("shift", INT64_MIN, INT64_MAX)};
  throw invalid_field("to", "must be earliest, latest, time, offset or shift");
}

void add_whole_topic(ResetPartitions& partitions, const stream::TopicMetadata& topic) {
  for (stream::TopicPartition& one : stream::partitions_of(topic))
    partitions.emplace(std::move(one), topic.id);
}

ResetPartitions named_partitions(const stream::TopicMetadata& topic, const InputJson* list) {
  ResetPartitions partitions;
  if (list == nullptr) {
    add_whole_topic(partitions, topic);
    return partitions;
  }
  const auto is_number = [](const InputJson& item) { return item.is_number_integer(); };
  if (!list->is_array() || list->empty() || !std::all_of(list->begin(), list->end(), is_number))
    throw invalid_field("partitions", "must be an array of at least one whole number");
  for (const InputJson& item : *list)
    partitions[{topic.name, existing_partition(topic, item.get<std::int64_t>(), "partitions")}] =
        topic.id;
  return partitions;
}

// Runs `next` as a step, unless a partition has an error.
void plan_reset(Exchange& exchange, const ResetPartitions& partitions, stream::ResetTarget target,
                const std::function<void(ResetPlan, stream::GroupType)>& next) {
  std::vector<stream::TopicPartition> list;
  list.reserve(partitions.size());
  for (const auto& entry : partitions) list.push_back(entry.first);
  const std::string name = exchange.variable("group");
  const auto planned = [name, next](stream::GroupReset reset) {
    require_group_ok(reset.error, name);
    require_ok(reset.refusal);
    next(std::move(reset.partitions), reset.type);
  };
  stream::plan_group_reset(exchange.service(), name, std::move(list), target,
                           exchange.then<stream::GroupReset>(planned));
}

std::string reset_revision(const std::string& group, const ResetPartitions& partitions,
                           const ResetPlan& plan) {
  Json state = Json::array({group});
  for (const stream::PartitionReset& one : plan)
    state.push_back({stream::to_text(partitions.at(one.partition)), one.partition.partition,
                     one.committed, one.offset});
  return revision_of(state);
}

void preview_partitions(Exchange& exchange, const ResetPartitions& partitions,
                        stream::ResetTarget target) {
  plan_reset(
      exchange, partitions, target, [&exchange, partitions, target](ResetPlan plan, auto /*type*/) {
        if (target.kind == ResetKind::shift)
          std::erase_if(plan, [](const stream::PartitionReset& one) { return one.committed < 0; });
        if (plan.empty())
          throw invalid_field("shift", "needs a committed offset, and these partitions have none");
        Json offsets = Json::array();
        for (const stream::PartitionReset& one : plan)
          offsets.push_back(
              {{"topic", one.partition.topic},
               {"partition", one.partition.partition},
               {"old_offset", one.committed < 0 ? Json(nullptr) : Json(one.committed)},
               {"offset", one.offset},
               {"start_offset", one.start},
               {"end_offset", one.end}});
        exchange.respond(
            200, {{"offsets", std::move(offsets)},
                  {"revision", reset_revision(exchange.variable("group"), partitions, plan)}});
      });
}

struct PreviewedReset {
  ResetPartitions partitions{};
  std::map<stream::TopicPartition, std::int64_t> offsets{};
  std::string revision{};
};

PreviewedReset previewed_reset(const Exchange& exchange) {
  const InputJson body = parse_input(exchange.request.body);
  const Fields request(body);
  request.allow_only({"offsets", "revision"});
  const InputJson* const list = request.find("offsets");
  if (list == nullptr || !list->is_array() || list->empty())
    throw invalid_field("offsets", "must be the offsets of a preview");
  PreviewedReset reset{.revision = request.required_text("revision")};
  for (const InputJson& item : *list) {
    const Fields fields(item, fmt::format("offsets[{}]", reset.offsets.size()));
    fields.allow_only({"topic", "partition", "old_offset", "offset", "start_offset", "end_offset"});
    const auto topic = exchange.find_topic(Operation::read, fields.required_text("topic"));
    const std::string path = fields.path_of("partition");
    const stream::TopicPartition id{
        topic->name,
        existing_partition(*topic, fields.required_integer("partition", 0, INT32_MAX), path)};
    if (!reset.partitions.emplace(id, topic->id).second) throw invalid_field(path, "occurs twice");
    reset.offsets[id] = fields.required_integer("offset", 0, INT64_MAX);
  }
  return reset;
}

}  // namespace

void preview_group_reset(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::describe, ResourceType::group, name);
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"to", "time", "offset", "shift", "topic", "partitions"});
  const stream::ResetTarget target = reset_target(fields);
  const InputJson* const list = fields.find("partitions");
  if (const auto topic = fields.text("topic"))
    return preview_partitions(
        exchange, named_partitions(*exchange.find_topic(Operation::describe, *topic), list),
        target);
  if (list != nullptr) throw invalid_field("partitions", "needs a topic");
  using Measured = std::vector<stream::MeasuredGroup>;
  const auto measured = [&exchange, name, target](Measured found) {
    const auto group =
        stream::report_group(std::move(found.front()), auth::viewer_of(exchange.caller));
    require_group_ok(group.error, name);
    ResetPartitions partitions;
    for (const std::string& topic : group.topics())
      add_whole_topic(partitions, *exchange.existing_topic(topic));
    if (partitions.empty())
      throw invalid_field("topic", "is needed, because " + group.why_no_topics());
    preview_partitions(exchange, partitions, target);
  };
  stream::measure_groups(exchange.service(), {name}, stream::Reach::none,
                         exchange.then<Measured>(measured));
}

void reset_group(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::read, ResourceType::group, name);
  const PreviewedReset reset = previewed_reset(exchange);
  const auto committed = [&exchange, name](const stream::ItemErrors& result) {
    require_group_ok(result.error, name);
    for (const stream::Errc code : result.items) require_group_ok(code, name);
    exchange.respond(Response{204});
  };
  plan_reset(exchange, reset.partitions, {},
             [&exchange, name, reset, committed](ResetPlan plan, stream::GroupType type) {
               for (stream::PartitionReset& one : plan)
                 one.offset = reset.offsets.at(one.partition);
               if (reset.revision != reset_revision(name, reset.partitions, plan))
                 throw stale_preview("the group's offsets, a topic or the request has changed");
               std::vector<stream::CommittedOffset> offsets;
               for (const stream::PartitionReset& one : plan) {
                 // A consumer would replace such an offset according to its auto.offset.reset.
                 if (one.offset < one.start || one.offset > one.end)
                   throw stale_preview(
                       fmt::format("offset {} in partition {} of {} has been deleted", one.offset,
                                   one.partition.partition, in_quotes(one.partition.topic)));
                 offsets.push_back({one.partition, one.offset});
               }
               exchange.audit().reset_group(name, type, std::move(offsets),
                                            exchange.then<stream::ItemErrors>(committed));
             });
}

}  // namespace varve::inline v0::http
