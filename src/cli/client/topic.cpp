// varve topic create, list, describe, alter and delete.
#include <unistd.h>

#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin_client.hpp"
#include "cli/deletion.hpp"
#include "commands.hpp"
#include "findings.hpp"
#include "kafka/wire/cluster.hpp"
#include "kafka/wire/topics.hpp"
#include "stream/topic/cleanup_policy.hpp"
#include "stream/topic/quorum_preset.hpp"
#include "topic_configs.hpp"
#include "topic_plan.hpp"
#include "topic_selection.hpp"

namespace varve::cli {
namespace {

struct TopicRequest {
  std::string name{};
  TopicSelection selection{};  // list, describe and delete
  std::optional<std::uint64_t> partitions{};
  std::optional<std::uint64_t> replicas{};
  std::optional<stream::Quorum> preset{};
  TopicConfigs configs{};
  std::vector<std::string> resets{};
  bool compact = false;
  bool limits = false;      // --retention or --retention-bytes gives a limit
  bool idempotent = false;  // --if-exists, --if-not-exists
  bool all_configs = false;
  bool dry_run = false;
};

Result<stream::Quorum> parse_quorum_preset(std::string_view text) {
  std::string name = normalized(text);
  if (name.ends_with("ised")) name[name.size() - 3] = 'z';
  if (const auto preset = stream::find_quorum_preset(name)) return *preset;
  return bad_value(text, "is not balanced, write-optimized or read-optimized");
}

// --retention and --retention-bytes.
Command::Setter retention_setter(TopicRequest& request, const std::string& key) {
  return [&request, key](const std::string& text) -> Result<void> {
    const bool is_age = key == "retention.ms";
    // Zero means "no limit" in many other settings.
    if (normalized(text) == "0")
      return bad_value(
          text, is_age ? "is ambiguous; write forever to keep all records, or 0s to keep none"
                       : "is ambiguous; write unlimited to keep all records, or 0b to keep none");
    if (is_age && normalized(text).find_first_not_of("0123456789.,_") == std::string::npos)
      VARVE_CLI_TRY(parse_duration_with_unit(text));
    VARVE_CLI_TRY(set_config(request.configs, key, text));
    request.limits = request.limits || !request.configs[key].starts_with('-');
    return {};
  };
}

void add_config_flags(Command& command, TopicRequest& request) {
  TopicConfigs& configs = request.configs;
  command.option("--retention", "DURATION", retention_setter(request, "retention.ms"),
                 "Delete records older than this, or 'forever' (retention.ms)");
  command.option("--retention-bytes", "SIZE", retention_setter(request, "retention.bytes"),
                 "Delete the oldest records of a partition beyond this size, or 'unlimited' "
                 "(retention.bytes)");
  command.flag("--compact", request.compact,
               "Keep only the latest record of each key, and none without a key (cleanup.policy)");
  const Flag quorum = command.option(
      "--write-quorum", "W",
      [&configs](const std::string& text) -> Result<void> {
        const auto count = parse_count(text, 1, 1000);
        if (!count.has_value()) return count.error();
        return set_config(configs, "write.quorum", std::to_string(*count));
      },
      "Replicas that store a record before it is acknowledged (write.quorum; default: a majority)");
  command
      .option("--preset", "NAME", request.preset, parse_quorum_preset,
              "Choose W: balanced (a majority), write-optimized (one less) or read-optimized (all)")
      .excludes(quorum);
  const auto set_pair = [&configs](const std::string& text) -> Result<void> {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos) return bad_value(text, "is not KEY=VALUE");
    return set_config(configs, normalized(text.substr(0, equals)), text.substr(equals + 1));
  };
  command
      .option("--config", "KEY=VALUE", set_pair,
              "A topic setting by its Kafka name; repeatable. Times and sizes take units")
      .repeatable();
  add_dry_run(command, request.dry_run);
}

// `policy` and `own` are what the topic has without the request.
TopicConfigs requested_configs(const TopicRequest& request, std::int64_t replicas,
                               std::string_view policy = "delete", TopicConfigs own = {}) {
  TopicConfigs configs = request.configs;
  if (request.preset) {
    const auto quorum =
        stream::preset_write_quorum(*request.preset, static_cast<std::uint32_t>(replicas));
    configs["write.quorum"] = quorum ? std::to_string(*quorum) : "-1";
  }
  if (!request.compact) return configs;
  for (const auto& [key, value] : configs) own[key] = value;
  configs.emplace("cleanup.policy", stream::has_retention_limit(request.configs)
                                        ? "compact,delete"
                                        : stream::with_compaction(policy, own));
  return configs;
}

// For a request about one topic. Returns false for the error `tolerated`, and true for success.
template <class Response>
Result<bool> topic_outcome(const Result<Response>& response, const std::string& what,
                           wire::Code tolerated = wire::Code::none) {
  if (!response) return response.error();
  if (response->topics.size() != 1) return invalid_response();
  const auto& answer = response->topics.front();
  if (answer.error != tolerated) VARVE_CLI_TRY(check_outcome(answer, what));
  return answer.error == wire::Code::none;
}

Result<std::int64_t> count_brokers(AdminClient& client) {
  const auto cluster =
      client.send(wire::MetadataRequest{std::vector<wire::MetadataRequest::Entry>()}, 4);
  if (!cluster) return cluster.error();
  return std::ssize(cluster->brokers);
}

// The default shrinks to fit a small cluster, and kafka.replication_factor_max can accept more.
void report_missing_copies(AdminClient& client, const TopicRequest& request, int kept,
                           Report& report) {
  // Scripts that accept the default rely on one line of output, and no warning.
  if (!request.replicas && !is_terminal(STDERR_FILENO)) return;
  const auto wanted = static_cast<int>(request.replicas.value_or(3));
  if (kept >= wanted) return;
  if (const auto brokers = count_brokers(client); !brokers.has_value() || kept < *brokers) return;
  const std::string notice = fmt::format(
      "topic '{0}' keeps {1} {2} of each record instead of {3}; {3} copies need a cluster of {3} "
      "nodes",
      request.name, kept, kept == 1 ? "copy" : "copies", wanted);
  report.flush();
  complain("warning: " + notice);
}

// A broker puts its declaration of a topic first.
Result<void> check_not_overridden(const wire::CreatedTopic& topic, const TopicConfigs& asked) {
  for (const wire::CreatedConfig& one : topic.configs)
    if (one.source == RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG && asked.contains(one.name) &&
        asked.at(one.name) != one.value)
      return broker_error(
          fmt::format("topic '{}' has {}={} instead of {}, as the broker declares it; change "
                      "topics.declared, or run 'varve topic alter'",
                      topic.name, one.name, one.value.value_or(""), asked.at(one.name)));
  return {};
}

Result<void> create_topic(AdminClient& client, const TopicRequest& request, Report& report) {
  wire::CreateTopicsRequest creation{.validate_only = request.dry_run};
  auto& topic = creation.topics.emplace_back(wire::CreateTopicsRequest::Entry{request.name});
  if (request.partitions) topic.partitions = static_cast<wire::Int32>(*request.partitions);
  if (request.replicas) topic.replicas = static_cast<wire::Int16>(*request.replicas);
  if (request.preset && *request.preset != stream::Quorum::balanced && !request.replicas) {
    const auto brokers = count_brokers(client);
    if (!brokers.has_value()) return brokers.error();
    topic.replicas = static_cast<wire::Int16>(std::min<std::int64_t>(*brokers, 3));
  }
  const TopicConfigs configs = requested_configs(request, topic.replicas);
  announce_deletions(request.dry_run, {}, {.all = configs, .own = configs});
  for (const auto& [key, value] : configs) topic.configs.push_back({key, value});
  const auto response = client.send(creation, 5);
  const Result<bool> created =
      topic_outcome(response, fmt::format("cannot create topic '{}'", request.name),
                    request.idempotent ? wire::Code::topic_already_exists : wire::Code::none);
  if (!created.has_value()) return created.error();
  if (request.dry_run && *created) {
    report.preview({{"topic", json_of(request.name)}, {"created", false}},
                   "create topic " + request.name);
    return {};
  }
  report.item({{"topic", json_of(request.name)}, {"created", *created}},
              *created ? "created topic " + request.name : "topic " + request.name + " exists");
  if (!*created) return {};
  report_missing_copies(client, request, response->topics[0].replicas, report);
  return check_not_overridden(response->topics[0], configs);
}

// The existing topics that `selection` matches, or all if it is empty. Ordered by name.
Result<std::vector<ReportedTopic>> matching_topics(AdminClient& client,
                                                   const TopicSelection& selection) {
  const Result<TopicFilter> matches = selection.filter();
  if (!matches.has_value()) return matches.error();
  auto response = client.ask(wire::VarveTopicsRequest{});
  if (!response) return response.error();
  if (!selection.words.empty())
    std::erase_if(response->topics, [&](const auto& one) { return !(*matches)(one.name); });
  return std::move(response->topics);
}

// As TopicSelection::resolve().
Result<std::vector<std::string>> selected_names(AdminClient& client, const TopicRequest& request) {
  if (!request.selection.regex) return request.selection.words;
  const auto topics = matching_topics(client, request.selection);
  if (!topics) return topics.error();
  if (topics->empty() && !request.idempotent) return request.selection.no_match();
  std::vector<std::string> names;
  for (const ReportedTopic& one : *topics) names.push_back(one.name);
  return names;
}

Result<void> list_topics(AdminClient& client, const TopicRequest& request, Report& report) {
  const auto topics = matching_topics(client, request.selection);
  if (!topics) return topics.error();
  Json rows = Json::array();
  for (const ReportedTopic& one : *topics)
    rows.push_back({{"topic", json_of(one.name)},
                    {"partitions", one.partition_count},
                    {"replicas", one.replicas}});
  report.list(rows, {"topic", "partitions", "replicas"});
  return {};
}

bool is_held_back(const ReportedTopic& topic) {
  return std::ranges::any_of(topic.partitions, [](const auto& one) { return one.held_back > 0; });
}

Json partitions_json(const ReportedTopic& topic) {
  const bool is_held = is_held_back(topic);
  Json rows = Json::array();
  for (const auto& one : topic.partitions) {
    Json lags = Json::array();
    for (const std::int64_t lag : one.lags) lags.push_back(known_json(lag));
    Json row = {{"partition", one.index},
                {"leader", known_json(one.leader)},
                {"replicas", one.replicas},
                {"in_sync", one.in_sync},
                {"lag", lags},
                {"start_offset", known_json(one.start_offset)},
                {"end_offset", known_json(one.end_offset)},
                {"archived_bytes", known_json(one.archived_bytes)},
                {"moving", one.moving},
                {"adding", one.adding},
                {"removing", one.removing}};
    if (is_held) row["held_back"] = known_json(one.held_back);
    rows.push_back(std::move(row));
  }
  return rows;
}

void print_topic(const ReportedTopic& topic, bool all_configs, const TopicFindings& diagnosis,
                 Report& report) {
  const Result<DescribedConfigs> configs = configs_of(topic);
  const TopicConfigs shown = !configs ? TopicConfigs() : all_configs ? configs->all : configs->own;
  const Json partitions = partitions_json(topic);
  const Findings findings =
      diagnosis && diagnosis->contains(topic.name) ? diagnosis->at(topic.name) : Findings();
  Json found = diagnosis ? Json::array() : Json();
  for (const Finding& one : findings) found.push_back(finding_json(one));
  report.item({{"topic", json_of(topic.name)},
               {"replication_factor", topic.replicas},
               {"write_quorum", topic.write_quorum},
               {"read_quorum", topic.read_quorum},
               {"archived_bytes", known_json(topic.archived_bytes)},
               {"configs", configs ? Json(shown) : Json()},
               {"partitions", partitions},
               {"findings", found}},
              "topic   " + topic.name);
  if (report.json()) return;
  report.line(fmt::format("quorum  RF={} W={} R={}", topic.replicas, topic.write_quorum,
                          topic.read_quorum));
  if (topic.archived_bytes > 0) report.line(fmt::format("archive {} bytes", topic.archived_bytes));
  if (!configs) report.line("config  unknown without the permission DescribeConfigs");
  for (const auto& [key, value] : shown) report.line(fmt::format("config  {}={}", key, value));
  for (const auto& one : topic.partitions)
    if (one.moving)
      report.line(fmt::format("moving  partition {}: adding nodes [{}], removing [{}]", one.index,
                              fmt::join(one.adding, ","), fmt::join(one.removing, ",")));
  report.line("");
  std::vector<std::string> columns{"partition", "leader",       "replicas",  "in_sync",
                                   "lag",       "start_offset", "end_offset"};
  if (is_held_back(topic)) columns.emplace_back("held_back");
  report.list(partitions, columns);
  for (const Finding& one : findings) print_finding(report, one);
}

Result<void> describe_topics(AdminClient& client, const TopicRequest& request, Report& report) {
  const auto names = selected_names(client, request);
  if (!names) return names.error();
  const auto response = client.ask(wire::VarveTopicsRequest{*names, true, true});
  if (!response) return response.error();
  TopicFindings diagnosis;
  // The check of transactions needs the probes, which cost more and wait for a stalled node.
  if (std::ranges::any_of(response->topics, is_held_back))
    diagnosis = findings_of_topics(client.connection(), *names, true);
  if (!diagnosis) diagnosis = findings_of_topics(client.connection(), *names, false);
  Result<void> outcome;
  for (const ReportedTopic& topic : response->topics) {
    VARVE_CLI_TRY(check_outcome(topic, fmt::format("cannot use topic '{}'", topic.name)));
    if (&topic != &response->topics.front() && !report.json()) report.line("");
    print_topic(topic, request.all_configs, diagnosis, report);
    for (const auto& one : topic.partitions)
      if (outcome && one.error == wire::Code::storage_error)
        outcome = check_outcome(
            one, fmt::format("partition {} of topic '{}' is offline", one.index, topic.name));
  }
  return outcome;
}

Result<void> alter_configs(AdminClient& client, const TopicRequest& request,
                           const ReportedTopic& topic) {
  const std::string what = fmt::format("cannot change the settings of topic '{}'", request.name);
  Result<DescribedConfigs> current = configs_of(topic);
  if (!current) return current.error();
  const DescribedConfigs before = *current;
  std::set<std::string> resets;
  for (const std::string& key : request.resets) {
    if (!current->all.contains(normalized(key)))
      return kafka_error(what, RD_KAFKA_RESP_ERR_INVALID_CONFIG,
                         fmt::format("--reset: unknown setting '{}'", key).c_str());
    current->own.erase(normalized(key));
    resets.insert(normalized(key));
  }
  TopicConfigs kept = current->own;
  kept.merge(current->inherited);
  const TopicConfigs configs =
      requested_configs(request, topic.replicas, kept["cleanup.policy"], current->own);
  TopicConfigs effective = configs;
  effective.merge(kept);
  if (request.limits && !stream::policy_deletes(effective["cleanup.policy"]))
    return broker_error(
        what +
        ": a retention has no effect, because its cleanup.policy lacks 'delete'; add "
        "--compact to have both, or --config cleanup.policy=delete");
  announce_changes(request.dry_run, request.name, current->all, effective);
  DescribedConfigs after{.all = effective, .own = configs};
  after.own.merge(current->own);
  announce_deletions(request.dry_run, before, after);
  return change_configs(client, request.name, configs, resets, what, request.dry_run);
}

Result<void> add_partitions(AdminClient& client, const std::string& name, std::int32_t total,
                            bool dry_run) {
  if (dry_run) announce(dry_run, fmt::format("grow topic '{}' to {} partitions", name, total));
  wire::CreatePartitionsRequest growth{.validate_only = dry_run};
  growth.topics.push_back({name, total});
  VARVE_CLI_TRY(topic_outcome(client.send(growth, 2),
                              fmt::format("cannot add partitions to topic '{}'", name)));
  return {};
}

Result<void> alter_topic(AdminClient& client, const TopicRequest& request, Report& report) {
  const bool configures = !requested_configs(request, 1).empty() || !request.resets.empty();
  if (!configures && !request.partitions)
    return Error(Errc::invalid_argument, "nothing to change (see 'varve topic alter --help')");
  const Result<ReportedTopic> topic = find_topic(client, request.name);
  if (!topic) return topic.error();
  const std::int32_t existing = topic->partition_count;
  const auto total = request.partitions ? static_cast<std::int32_t>(*request.partitions) : existing;
  if (total < existing)
    return broker_error(
        fmt::format("--partitions {}: topic '{}' has {}, and partitions cannot be "
                    "removed; create a new topic and copy the records",
                    total, request.name, existing));
  if (configures) VARVE_CLI_TRY(alter_configs(client, request, *topic));
  if (total > existing) VARVE_CLI_TRY(add_partitions(client, request.name, total, request.dry_run));
  if (request.dry_run)
    report.preview({{"topic", json_of(request.name)}, {"altered", false}},
                   "alter topic " + request.name);
  else
    report.item({{"topic", json_of(request.name)}, {"altered", true}},
                "altered topic " + request.name);
  return {};
}

// Only a topic that is known to be absent is left out, because the deletion may reach the others.
Result<void> preview_topic_deletion(AdminClient& client, const TopicRequest& request,
                                    const std::vector<std::string>& names, Report& report) {
  const auto response = client.ask(wire::VarveTopicsRequest{names});
  if (!response) return response.error();
  for (const ReportedTopic& one : response->topics) {
    if (request.idempotent && one.error == wire::Code::unknown_topic_or_partition) continue;
    VARVE_CLI_TRY(check_outcome(one, fmt::format("cannot use topic '{}'", one.name)));
    report.preview({{"topic", json_of(one.name)}, {"deleted", false}}, "delete topic " + one.name);
  }
  return {};
}

Result<void> delete_topics(AdminClient& client, const TopicRequest& request, Report& report) {
  const auto names = selected_names(client, request);
  if (!names) return names.error();
  for (const std::string& name : *names)
    announce(request.dry_run, fmt::format("delete topic '{}' at {} with all its records", name,
                                          client.connection().broker_list()));
  if (request.dry_run) return preview_topic_deletion(client, request, *names, report);
  for (const std::string& name : *names) {
    const Result<bool> deleted = topic_outcome(
        client.send(wire::DeleteTopicsRequest{.names = {name}}, 5),
        fmt::format("cannot delete topic '{}'", name),
        request.idempotent ? wire::Code::unknown_topic_or_partition : wire::Code::none);
    if (!deleted.has_value()) return deleted.error();
    report.item({{"topic", json_of(name)}, {"deleted", *deleted}},
                *deleted ? "deleted topic " + name : "topic " + name + " does not exist");
  }
  return {};
}

}  // namespace

void add_topic_commands(Command& varve) {
  Command& topic = varve.add_command("topic", "Manage the topics of a broker");
  auto& request = topic.state<TopicRequest>();

  Command& create = topic.add_command("create", "Create a topic");
  create.argument("TOPIC", request.name, "Up to 249 letters, digits, '.', '_' and '-'");
  create.option("--partitions", "N", request.partitions, count_between(1, 100'000),
                "Number of partitions (default: the broker's setting)");
  create.option("--replicas", "N", request.replicas, count_between(1, 1000),
                "Copies of each partition (default: 3, or one on each node if there are fewer)");
  add_config_flags(create, request);
  create.flag("--if-not-exists", request.idempotent, "Succeed if the topic exists already");
  on_admin_client(create, request, create_topic);

  Command& list = topic.add_command("list", "List all topics, or the given ones");
  request.selection.add_to(list).optional();
  on_admin_client(list, request, list_topics);

  Command& describe =
      topic.add_command("describe", "Show the settings, replicas and offsets of topics");
  request.selection.add_to(describe);
  describe.flag("--all-configs", request.all_configs, "Also show settings that have their default");
  on_admin_client(describe, request, describe_topics);

  Command& alter = topic.add_command("alter", "Add partitions to a topic or change its settings");
  alter.argument("TOPIC", request.name, "Name of the topic");
  alter.option("--partitions", "N", request.partitions, count_between(1, 100'000),
               "New total number of partitions. Keys may map to other partitions afterwards");
  add_config_flags(alter, request);
  add_reset_option(alter, request.resets);
  on_admin_client(alter, request, alter_topic);

  add_topic_trim_command(topic);

  Command& remove = topic.add_command("delete", "Delete topics and all their records");
  request.selection.add_to(remove);
  add_dry_run(remove, request.dry_run);
  remove.flag("--if-exists", request.idempotent, "Succeed if a topic does not exist");
  on_admin_client(remove, request, delete_topics);
}

}  // namespace varve::cli
