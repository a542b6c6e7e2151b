// Consumer groups and their offsets.
#include <algorithm>
#include <span>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "http/fields.hpp"
#include "http/handlers/group_cursor.hpp"
#include "http/handlers/group_errors.hpp"
#include "http/handlers/handlers.hpp"
#include "http/revision.hpp"
#include "stream/admin/group_lag.hpp"

namespace varve::inline v0::http {
namespace {

using Lags = std::vector<stream::PartitionLag>;

void hide_denied_topics(const Exchange& exchange, Lags& lags) {
  std::erase_if(lags, [&](const stream::PartitionLag& one) {
    return !exchange.caller.allows(Operation::describe, ResourceType::topic, one.partition.topic);
  });
}

Json group_summary(const stream::GroupDescription& group, const Lags& lags) {
  std::int64_t lag = 0;
  std::int64_t held_back = 0;
  for (const stream::PartitionLag& one : lags) {
    lag += one.lag;
    held_back += one.held_back;
  }
  Json summary = {{"name", group.group},
                  {"state", std::string(stream::to_text(group.state))},
                  {"member_count", group.members.size()},
                  {"lag", lag}};
  if (held_back > 0) summary["held_back"] = held_back;
  if (const auto offline = std::ranges::count(lags, -1, &stream::PartitionLag::high_watermark))
    summary["partitions_offline"] = offline;
  if (group.protocol_type == "share") summary["type"] = "share";
  return summary;
}

// Other protocols have assignments of their own form.
std::vector<stream::TopicPartition> assigned_partitions(const stream::GroupDescription& group,
                                                        const stream::MemberDescription& member) {
  if (group.protocol_type != "consumer" && group.protocol_type != "share") return {};
  return stream::decode_assignment(member.assignment)
      .value_or(std::vector<stream::TopicPartition>());
}

// Gives a share group the assignments of a consumer group.
void add_shares(const stream::ShareGroupDescription& shares, stream::GroupDescription& group) {
  group.error = shares.status.code;
  group.members.clear();
  for (const stream::ShareMember& member : shares.members) {
    std::vector<stream::TopicPartition> assigned;
    for (const stream::SharedTopic& topic : member.assignment)
      for (const std::int32_t index : topic.partitions) assigned.push_back({topic.name, index});
    group.members.push_back({member.id, std::nullopt, member.client_id, member.client_host});
    group.members.back().assignment = stream::encode_assignment(std::move(assigned));
  }
}

using GroupStep = std::function<void(const stream::GroupDescription&, const Lags&)>;

// Runs `next` as a step, with the lags in the topics that the client may see.
void describe_group(Exchange& exchange, const std::string& name, Lags lags, const GroupStep& next) {
  hide_denied_topics(exchange, lags);
  const auto described = [&exchange, lags, next](const stream::GroupDescription& group) {
    if (group.protocol_type != "share") return next(group, lags);
    const auto shared = [group, lags, next](const stream::ShareGroupDescription& shares) {
      stream::GroupDescription whole = group;
      // It may have been deleted meanwhile.
      if (shares.status.code != stream::Errc::group_id_not_found) add_shares(shares, whole);
      next(whole, lags);
    };
    exchange.send(stream::DescribeShareGroup{group.group}, shared);
  };
  exchange.send(stream::DescribeGroup{name}, described);
}

Json group_members(const stream::GroupDescription& group) {
  Json members = Json::array();
  for (const stream::MemberDescription& member : group.members) {
    Json assignment = Json::array();
    for (const stream::TopicPartition& one : assigned_partitions(group, member))
      assignment.push_back({{"topic", one.topic}, {"partition", one.partition}});
    members.push_back({{"id", member.member_id},
                       {"client_id", member.client_id},
                       {"host", member.client_host},
                       {"assignment", std::move(assignment)}});
  }
  return members;
}

Json group_offsets(const Lags& lags) {
  Json offsets = Json::array();
  for (const stream::PartitionLag& one : lags) {
    offsets.push_back({{"topic", one.partition.topic},
                       {"partition", one.partition.partition},
                       {"offset", one.committed},
                       {"end_offset", one.high_watermark},
                       {"lag", one.lag}});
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

std::string group_revision(const Lags& lags) {
  Json state = Json::array();
  for (const stream::PartitionLag& one : lags)
    if (one.committed >= 0)
      state.push_back({one.partition.topic, one.partition.partition, one.committed});
  return revision_of(state);
}

// Counts only the members and offsets in that topic. Null if there are none.
Json consumer_summary(stream::GroupDescription group, Lags lags, const std::string& topic) {
  std::erase_if(lags, [&](const auto& one) { return one.partition.topic != topic; });
  std::erase_if(group.members, [&](const stream::MemberDescription& member) {
    return std::ranges::count(assigned_partitions(group, member), topic,
                              &stream::TopicPartition::topic) == 0;
  });
  return lags.empty() && group.members.empty() ? Json(nullptr) : group_summary(group, lags);
}

// As describe_group(), and finds the lags first.
void measure_group(Exchange& exchange, const std::string& name, const GroupStep& next) {
  using Measured = stream::Listing<stream::PartitionLag>;
  const auto measured = [&exchange, name, next](Measured found) {
    const auto described = [next, error = found.error](stream::GroupDescription group,
                                                       const Lags& lags) {
      if (group.error == stream::Errc::none && group.state != stream::GroupState::dead)
        group.error = error;
      next(group, lags);
    };
    describe_group(exchange, name, std::move(found.items), described);
  };
  stream::group_lag(exchange.service(), name, exchange.then<Measured>(measured));
}

// Finds the names and then measures the groups, in steps between which other requests run.
class GroupList : public std::enable_shared_from_this<GroupList> {
 public:
  // With a `topic`, it lists only the consumers of that topic.
  GroupList(Exchange& exchange, std::size_t limit, std::string topic = {})
      : exchange_(exchange), limit_(limit), topic_(std::move(topic)) {}

  void find(const stream::ListGroupPage& page) {
    exchange_.send(page, [self = shared_from_this(), page](const Groups& groups) {
      self->add_names(groups, page.from, groups.items.size() == stream::ListGroupPage::size);
    });
  }

 private:
  using Groups = stream::Listing<stream::GroupDescription>;
  using Measured = std::vector<stream::Listing<stream::PartitionLag>>;

  // The cursor comes from a name that the client may see.
  void add_names(const Groups& groups, const std::string& from, bool has_more) {
    require_ok({groups.error});
    const auto sees = [&](ResourceType type, std::string_view name) {
      return exchange_.caller.allows(Operation::describe, type, name);
    };
    const bool sees_all = topic_.empty() && sees(ResourceType::cluster, auth::cluster_name);
    for (const stream::GroupDescription& one : groups.items) {
      if (one.group < from || !(sees_all || sees(ResourceType::group, one.group))) continue;
      if (names_.size() == limit_) {
        reply_["next_cursor"] = group_cursor(stream::ListGroupPage::after(names_.back()));
        return measure();
      }
      names_.push_back(one.group);
    }
    has_more ? find(stream::ListGroupPage::after(groups.items.back().group)) : measure();
  }

  void measure() {
    constexpr std::size_t step_groups = 50;
    if (measured_ == names_.size()) return respond();
    const auto some =
        std::span(names_).subspan(measured_, std::min(step_groups, names_.size() - measured_));
    const auto next = [self = shared_from_this()](Measured lags) {
      self->describe(std::move(lags));
    };
    stream::group_lags(exchange_.service(), {some.begin(), some.end()},
                       exchange_.then<Measured>(next));
  }

  void describe(Measured lags) {
    const std::size_t end = measured_ + lags.size();
    std::size_t index = measured_;
    for (auto& one : lags) {
      require_ok({one.error});
      const auto add = [self = shared_from_this(), index, end](
                           const stream::GroupDescription& group, const Lags& seen) {
        require_ok({group.error});
        self->reply_["groups"][index] = self->topic_.empty()
                                            ? group_summary(group, seen)
                                            : consumer_summary(group, seen, self->topic_);
        if (++self->measured_ == end) self->measure();
      };
      describe_group(exchange_, names_[index++], std::move(one.items), add);
    }
  }

  void respond() {
    std::erase_if(reply_["groups"].get_ref<Json::array_t&>(),
                  [](const Json& one) { return one.is_null(); });
    exchange_.respond(200, reply_);
  }

  Exchange& exchange_;
  const std::size_t limit_;
  const std::string topic_;
  std::vector<std::string> names_;
  std::size_t measured_ = 0;
  Json reply_ = {{"groups", Json::array()}};
};

}  // namespace

void list_groups(Exchange& exchange) {
  const auto limit = exchange.number("limit", 1, INT32_MAX).value_or(INT32_MAX);
  std::make_shared<GroupList>(exchange, static_cast<std::size_t>(limit))
      ->find(parse_group_cursor(exchange.parameter("cursor").value_or("")));
}

void list_topic_groups(Exchange& exchange) {
  const auto topic = exchange.find_topic(Operation::describe, exchange.variable("topic"));
  std::make_shared<GroupList>(exchange, SIZE_MAX, topic->name)->find({});
}

void get_group(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::describe, ResourceType::group, name);
  measure_group(exchange, name,
                [&exchange](const stream::GroupDescription& group, const Lags& lags) {
                  require_group_ok(group.error, group.group);
                  if (group.state == stream::GroupState::dead) throw unknown_group(group.group);
                  Json detail = group_summary(group, lags);
                  detail["members"] = group_members(group);
                  detail["offsets"] = group_offsets(lags);
                  detail["revision"] = group_revision(lags);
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
  const auto measured = [revision, proceed](const stream::GroupDescription& group,
                                            const Lags& lags) {
    require_group_ok(group.error, group.group);
    if (group.state == stream::GroupState::dead) throw unknown_group(group.group);
    if (!group.members.empty()) require_group_ok(stream::Errc::non_empty_group, group.group);
    if (revision != group_revision(lags)) throw stale_preview("the group's offsets have changed");
    proceed();
  };
  measure_group(exchange, name, measured);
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
