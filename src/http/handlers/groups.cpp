// Consumer groups and their offsets.
#include <functional>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "auth/report_access.hpp"
#include "http/fields.hpp"
#include "http/handlers/group_cursor.hpp"
#include "http/handlers/group_errors.hpp"
#include "http/handlers/handlers.hpp"
#include "http/revision.hpp"
#include "stream/admin/group_report.hpp"

namespace varve::inline v0::http {
namespace {

using MeasuredGroups = std::vector<stream::MeasuredGroup>;

Json group_summary(const stream::GroupReport& group) {
  const auto lag = group.lag.shown();
  Json summary = {{"name", group.name},
                  {"state", std::string(stream::to_text(group.state))},
                  {"member_count", group.members.size()},
                  {"lag", lag ? Json(*lag) : Json(nullptr)}};
  if (group.held_back > 0) summary["held_back"] = group.held_back;
  if (group.partitions_offline > 0) summary["partitions_offline"] = group.partitions_offline;
  if (group.has_hidden_topics) summary["has_hidden_topics"] = true;
  if (group.is_share) summary["type"] = "share";
  return summary;
}

Json group_members(const stream::GroupReport& group) {
  Json members = Json::array();
  for (const stream::MemberReport& member : group.members) {
    Json assignment = Json::array();
    for (const stream::TopicPartition& one : member.assignment)
      assignment.push_back({{"topic", one.topic}, {"partition", one.partition}});
    members.push_back({{"id", member.id},
                       {"client_id", member.client_id},
                       {"host", member.host},
                       {"assignment", std::move(assignment)}});
  }
  return members;
}

Json group_offsets(const stream::GroupReport& group) {
  Json offsets = Json::array();
  for (const stream::PartitionLag& one : group.partitions) {
    offsets.push_back({{"topic", one.partition.topic},
                       {"partition", one.partition.partition},
                       {"offset", one.committed},
                       {"end_offset", one.high_watermark},
                       {"lag", one.lag < 0 ? Json(nullptr) : Json(one.lag)}});
    if (one.held_back > 0) offsets.back()["held_back"] = one.held_back;
  }
  return offsets;
}

// Checks all of them here, because the broker commits the valid ones of a request.
std::vector<stream::CommittedOffset> offsets_to_commit(const Exchange& exchange) {
  const InputJson body = parse_input(exchange.request.body);
  const Fields request(body);
  request.allow_only({"offsets"});
  const InputJson* const list = request.find("offsets");
  if (list == nullptr || !list->is_array() || list->empty())
    throw invalid_field("offsets", "must be an array of objects with topic, partition and offset");
  const std::size_t metadata_max = exchange.service().options().groups.offset_metadata_bytes_max;
  std::vector<stream::CommittedOffset> offsets;
  for (const InputJson& item : *list) {
    const Fields fields(item, fmt::format("offsets[{}]", offsets.size()));
    fields.allow_only({"topic", "partition", "offset", "metadata"});
    const auto topic = exchange.find_topic(Operation::read, fields.required_text("topic"));
    stream::CommittedOffset& one = offsets.emplace_back();
    one.partition.topic = topic->name;
    one.partition.partition = existing_partition(
        *topic, fields.required_integer("partition", 0, INT32_MAX), fields.path_of("partition"));
    one.offset = fields.required_integer("offset", 0, INT64_MAX);
    one.metadata = fields.text("metadata").value_or("");
    if (one.metadata.size() > metadata_max)
      throw invalid_field(fields.path_of("metadata"),
                          fmt::format("exceeds {} bytes", metadata_max));
  }
  return offsets;
}

std::string group_revision(const stream::GroupReport& group) {
  Json state = Json::array();
  for (const stream::PartitionLag& one : group.partitions)
    if (one.committed >= 0)
      state.push_back({one.partition.topic, one.partition.partition, one.committed});
  return revision_of(state);
}

// Runs `next` as a step, unless the group is missing.
void with_group_report(Exchange& exchange, const std::string& name,
                       const std::function<void(const stream::GroupReport&)>& next) {
  const auto measured = [&exchange, next](MeasuredGroups found) {
    const auto group =
        stream::report_group(std::move(found.front()), auth::viewer_of(exchange.caller));
    require_group_ok(group.error, group.name);
    if (group.state == stream::GroupState::dead) throw unknown_group(group.name);
    next(group);
  };
  stream::measure_groups(exchange.service(), {name}, stream::Reach::all,
                         exchange.then<MeasuredGroups>(measured));
}

// Finds the names and then measures the groups, in steps between which other requests run.
class GroupList : public std::enable_shared_from_this<GroupList> {
 public:
  // With a `topic`, it lists only the consumers of that topic.
  GroupList(Exchange& exchange, stream::VisibleGroups names, std::string topic = {})
      : exchange_(exchange), names_(std::move(names)), topic_(std::move(topic)) {}

  void find() {
    const auto& page = names_.wanted();
    if (!page) return measure();
    exchange_.send(*page, [self = shared_from_this()](Groups groups) {
      require_ok({groups.error});
      self->names_.add(std::move(groups.items), self->viewer());
      self->find();
    });
  }

 private:
  using Groups = stream::Listing<stream::GroupDescription>;

  // A right on the cluster does not tell who reads a topic.
  stream::Viewer viewer() const {
    return [this, sees = auth::viewer_of(exchange_.caller)](stream::Sight sight, auto name) {
      return (topic_.empty() || sight != stream::Sight::all_group_names) && sees(sight, name);
    };
  }

  void measure() {
    constexpr std::size_t step_groups = 50;
    std::vector<std::string> some;
    while (measured_ < names_.groups().size() && some.size() < step_groups)
      some.push_back(names_.groups()[measured_++].group);
    if (some.empty()) return respond();
    const auto next = [self = shared_from_this()](MeasuredGroups groups) {
      for (stream::MeasuredGroup& one : groups) self->add(std::move(one));
      self->measure();
    };
    stream::measure_groups(exchange_.service(), some, reach_, exchange_.then<MeasuredGroups>(next));
  }

  void add(stream::MeasuredGroup measured) {
    const auto group = topic_.empty()
                           ? stream::report_group(std::move(measured), viewer())
                           : stream::report_group_in(topic_, std::move(measured), viewer());
    require_ok({group.error});
    if (group.partitions_offline > 0) reach_ = stream::Reach::led;  // one wait is enough
    const bool is_listed = topic_.empty() ? group.state != stream::GroupState::dead
                                          : !group.partitions.empty() || !group.members.empty();
    if (is_listed) reply_["groups"].push_back(group_summary(group));
  }

  void respond() {
    if (const auto& rest = names_.rest()) reply_["next_cursor"] = group_cursor(*rest);
    exchange_.respond(200, reply_);
  }

  Exchange& exchange_;
  stream::VisibleGroups names_;
  const std::string topic_;
  std::size_t measured_ = 0;
  stream::Reach reach_ = stream::Reach::all;
  Json reply_ = {{"groups", Json::array()}};
};

}  // namespace

void list_groups(Exchange& exchange) {
  const auto limit = exchange.number("limit", 1, INT32_MAX).value_or(INT32_MAX);
  stream::VisibleGroups names(parse_group_cursor(exchange.parameter("cursor").value_or("")),
                              static_cast<std::size_t>(limit));
  std::make_shared<GroupList>(exchange, std::move(names))->find();
}

void list_topic_groups(Exchange& exchange) {
  const auto topic = exchange.find_topic(Operation::describe, exchange.variable("topic"));
  std::make_shared<GroupList>(exchange, stream::VisibleGroups({}, SIZE_MAX), topic->name)->find();
}

void get_group(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::describe, ResourceType::group, name);
  with_group_report(exchange, name, [&exchange](const stream::GroupReport& group) {
    Json detail = group_summary(group);
    detail["members"] = group_members(group);
    detail["offsets"] = group_offsets(group);
    detail["revision"] = group_revision(group);
    exchange.respond(200, detail);
  });
}

void delete_group(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::remove, ResourceType::group, name);
  const auto deleted = [&exchange, name](stream::Errc code) {
    require_group_ok(code, name);
    exchange.respond(Response{204});
  };
  const auto proceed = [&exchange, name, deleted] {
    exchange.audit().delete_group(name, exchange.then<stream::Errc>(deleted));
  };
  const auto revision = exchange.parameter("revision");
  // A script's unset variable must not make the deletion unconditional.
  if (!revision && exchange.request.target.find("?revision") != std::string::npos)
    throw invalid_field("revision", "is empty; give it a value or leave it out");
  if (!revision) return proceed();
  with_group_report(exchange, name, [revision, proceed](const stream::GroupReport& group) {
    if (!group.members.empty()) require_group_ok(stream::Errc::non_empty_group, group.name);
    if (revision != group_revision(group)) throw stale_preview("the group's offsets have changed");
    proceed();
  });
}

void get_offsets(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::describe, ResourceType::group, name);
  const auto fetched = [&exchange, name](const stream::FetchOffsetsResult& result) {
    require_group_ok(result.error, name);
    Json offsets = Json::array();
    for (const stream::CommittedOffset& one : result.offsets)
      if (exchange.caller.allows(Operation::describe, ResourceType::topic, one.partition.topic))
        offsets.push_back({{"topic", one.partition.topic},
                           {"partition", one.partition.partition},
                           {"offset", one.offset},
                           {"metadata", one.metadata}});
    exchange.respond(200, {{"offsets", std::move(offsets)}});
  };
  exchange.send(stream::FetchOffsets{name}, fetched);
}

void commit_offsets(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::read, ResourceType::group, name);
  stream::CommitOffsets request;
  request.member.group = name;
  request.offsets = offsets_to_commit(exchange);
  const auto committed = [&exchange, name](const stream::ItemErrors& result) {
    require_group_ok(result.error, name);
    for (const stream::Errc code : result.items) require_group_ok(code, name);
    exchange.respond(Response{204});
  };
  exchange.send(std::move(request), committed);
}

}  // namespace varve::inline v0::http
