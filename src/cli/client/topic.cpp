// varve topic create, list, describe, alter and delete.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "cli/deletion.hpp"
#include "client.hpp"
#include "commands.hpp"
#include "findings.hpp"
#include "held_back.hpp"
#include "offset_queries.hpp"
#include "positions.hpp"
#include "report.hpp"
#include "stream/topic/cleanup_policy.hpp"
#include "stream/topic/quorum_preset.hpp"
#include "topic_configs.hpp"
#include "topic_plan.hpp"
#include "topic_replicas.hpp"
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
  if (request.preset) configs["write.quorum"] = write_quorum_setting(*request.preset, replicas);
  if (!request.compact) return configs;
  for (const auto& [key, value] : configs) own[key] = value;
  configs.emplace("cleanup.policy", stream::has_retention_limit(request.configs)
                                        ? "compact,delete"
                                        : stream::with_compaction(policy, own));
  return configs;
}

// Returns false for the error `tolerated`, and true for success.
Result<bool> topic_outcome(std::span<const rd_kafka_topic_result_t*> results,
                           const std::string& what,
                           rd_kafka_resp_err_t tolerated = RD_KAFKA_RESP_ERR_NO_ERROR) {
  if (results.size() != 1) return kafka_error(what, RD_KAFKA_RESP_ERR__BAD_MSG);
  const rd_kafka_resp_err_t code = rd_kafka_topic_result_error(results[0]);
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR || code == tolerated)
    return code == RD_KAFKA_RESP_ERR_NO_ERROR;
  return kafka_error(what, code, rd_kafka_topic_result_error_string(results[0]));
}

// Replicas that are being added or removed make some partitions larger.
int replication_factor(const rd_kafka_metadata_topic_t& topic) {
  int least = 0;
  for (const auto& partition : span_of(topic.partitions, topic.partition_cnt))
    if (least == 0 || partition.replica_cnt < least) least = partition.replica_cnt;
  return least;
}

// The default shrinks to fit a small cluster, and kafka.replication_factor_max can accept more.
void report_missing_copies(const Client& client, const TopicRequest& request, Report& report) {
  // Scripts that accept the default rely on one line of output, and no warning.
  if (!request.replicas && !is_terminal(STDERR_FILENO)) return;
  const Result<KafkaMetadata> metadata = client.topic(request.name);
  if (!metadata.has_value()) return;
  const int kept = replication_factor(*(*metadata)->topics);
  const auto wanted = static_cast<int>(request.replicas.value_or(3));
  if (kept >= wanted || kept < (*metadata)->broker_cnt) return;
  const std::string notice = fmt::format(
      "topic '{0}' keeps {1} {2} of each record instead of {3}; {3} copies need a cluster of {3} "
      "nodes",
      request.name, kept, kept == 1 ? "copy" : "copies", wanted);
  report.flush();
  complain("warning: " + notice);
}

// A broker puts its declaration of a topic first.
Result<void> check_not_overridden(const Client& client, const std::string& name,
                                  const TopicConfigs& asked) {
  if (asked.empty()) return {};
  const Result<DescribedConfigs> actual = configs_of(client, name);
  if (!actual) return {};  // creating a topic takes another permission than this
  for (const auto& [key, value] : actual->own)
    if (asked.contains(key) && asked.at(key) != value)
      return broker_error(
          fmt::format("topic '{}' has {}={} instead of {}, as the broker declares it; change "
                      "topics.declared, or run 'varve topic alter'",
                      name, key, value, asked.at(key)));
  return {};
}

Result<void> create_topic(const Client& client, const TopicRequest& request, Report& report) {
  const std::string what = fmt::format("cannot create topic '{}'", request.name);
  const auto or_default = [](std::optional<std::uint64_t> count) {
    return count ? static_cast<int>(*count) : -1;
  };
  int replicas = or_default(request.replicas);
  if (request.preset && !request.replicas) {
    const Result<KafkaMetadata> metadata = client.all_topics();
    if (!metadata.has_value()) return metadata.error();
    replicas = std::min((*metadata)->broker_cnt, 3);
  }
  std::array<char, 256> why{};
  const Owned<rd_kafka_NewTopic_t, rd_kafka_NewTopic_destroy> topic(rd_kafka_NewTopic_new(
      request.name.c_str(), or_default(request.partitions), replicas, why.data(), why.size()));
  if (!topic) return Error(Errc::invalid_argument, fmt::format("{}: {}", what, why.data()));
  const TopicConfigs configs = requested_configs(request, replicas);
  announce_deletions(request.dry_run, {}, configs);
  for (const auto& [key, value] : configs)
    rd_kafka_NewTopic_set_config(topic.get(), key.c_str(), value.c_str());
  const auto event = client.request(what, [&](auto* options, auto* queue) {
    auto* one = topic.get();
    set_validate_only(options, request.dry_run);
    rd_kafka_CreateTopics(client.handle(), &one, 1, options, queue);
  });
  if (!event.has_value()) return event.error();
  const Result<bool> created = topic_outcome(
      span_of(rd_kafka_CreateTopics_result_topics, event->get()), what,
      request.idempotent ? RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS : RD_KAFKA_RESP_ERR_NO_ERROR);
  if (!created.has_value()) return created.error();
  if (request.dry_run && *created) {
    report.preview({{"topic", json_of(request.name)}, {"created", false}},
                   "create topic " + request.name);
    return {};
  }
  report.item({{"topic", json_of(request.name)}, {"created", *created}},
              *created ? "created topic " + request.name : "topic " + request.name + " exists");
  if (!*created) return {};
  report_missing_copies(client, request, report);
  return check_not_overridden(client, request.name, configs);
}

Result<void> list_topics(const Client& client, const TopicRequest& request, Report& report) {
  const Result<TopicFilter> matches = request.selection.filter();
  if (!matches.has_value()) return matches.error();
  const Result<KafkaMetadata> metadata = client.all_topics();
  if (!metadata.has_value()) return metadata.error();
  std::map<std::string, Json> sorted;
  for (const auto& topic : span_of((*metadata)->topics, (*metadata)->topic_cnt))
    sorted[topic.topic] = {{"topic", json_of(topic.topic)},
                           {"partitions", topic.partition_cnt},
                           {"replicas", replication_factor(topic)}};
  Json topics = Json::array();
  for (auto& [name, row] : sorted)
    if (request.selection.words.empty() || (*matches)(name)) topics.push_back(std::move(row));
  report.list(topics, {"topic", "partitions", "replicas"});
  return {};
}

Json partitions_json(const rd_kafka_metadata_topic_t& topic, const PartitionRanges& ranges,
                     const ReplicaLags& lags, const PartitionOffsets& archived) {
  const auto ids = [](const std::int32_t* first, int count) {
    return std::vector<std::int32_t>(first, first + count);
  };
  std::map<std::int32_t, Json> sorted;
  for (const auto& partition : span_of(topic.partitions, topic.partition_cnt)) {
    const auto offset = [&](const PartitionOffsets& offsets) {
      const auto found = offsets.find({topic.topic, partition.id});
      return found == offsets.end() ? Json() : Json(found->second);
    };
    Json lag = Json::array();
    for (const std::int32_t node : span_of(partition.replicas, partition.replica_cnt)) {
      const auto found = lags.find({partition.id, node});
      lag.push_back(found == lags.end() ? Json() : Json(found->second));
    }
    sorted[partition.id] = {{"partition", partition.id},
                            {"leader", partition.leader < 0 ? Json() : Json(partition.leader)},
                            {"replicas", ids(partition.replicas, partition.replica_cnt)},
                            {"in_sync", ids(partition.isrs, partition.isr_cnt)},
                            {"lag", lag},
                            {"start_offset", offset(ranges.start)},
                            {"end_offset", offset(ranges.end)},
                            {"archived_bytes", offset(archived)}};
  }
  Json partitions = Json::array();
  for (auto& entry : sorted) partitions.push_back(std::move(entry.second));
  return partitions;
}

// Returns false, and adds nothing, if the topic has no records behind an open transaction.
bool add_held_back(Json& partitions, const std::string& topic, const PartitionOffsets& held) {
  const auto first = held.lower_bound({topic, 0});
  if (first == held.end() || first->first.topic != topic) return false;
  for (Json& row : partitions) {
    const auto found = held.find({topic, row["partition"].get<std::int32_t>()});
    row["held_back"] = found == held.end() ? std::int64_t{0} : found->second;
  }
  return true;
}

// Adds the ends of its partitions to `ends`.
Result<void> describe_topic(const Client& client, const TopicRequest& request, Report& report,
                            const TopicFindings& diagnosis, const PartitionOffsets& held,
                            PartitionOffsets& ends) {
  const Result<KafkaMetadata> metadata = client.topic(request.name);
  if (!metadata.has_value()) return metadata.error();
  const rd_kafka_metadata_topic_t& topic = *(*metadata)->topics;
  PartitionOffsets available;
  for (const auto& partition : span_of(topic.partitions, topic.partition_cnt))
    if (partition.leader >= 0) available[{request.name, partition.id}] = 0;
  // A damaged partition must not hide the rest of the description.
  const Result<PartitionRanges> ranges = ranges_of(client, available);
  const Result<DescribedConfigs> configs = configs_of(client, request.name);
  const TopicConfigs shown = !configs              ? TopicConfigs()
                             : request.all_configs ? configs->all
                                                   : configs->own;
  const PartitionOffsets archived = archived_bytes_of(client, available);
  std::int64_t archived_sum = 0;
  for (const auto& [id, size] : archived) archived_sum += size;
  Json partitions = partitions_json(topic, ranges ? *ranges : PartitionRanges{},
                                    replica_lags(client, **metadata), archived);
  const bool is_held = add_held_back(partitions, request.name, held);
  const int replicas = replication_factor(topic);
  const auto quorum = write_quorum_of(configs ? configs->all : TopicConfigs(), replicas);
  const Findings findings =
      diagnosis && diagnosis->contains(request.name) ? diagnosis->at(request.name) : Findings();
  Json found = diagnosis ? Json::array() : Json();
  for (const Finding& one : findings) found.push_back(finding_json(one));
  report.item({{"topic", json_of(request.name)},
               {"replication_factor", replicas},
               {"write_quorum", quorum ? Json(*quorum) : Json()},
               {"read_quorum",
                quorum ? Json(stream::read_quorum_of<std::int64_t>(replicas, *quorum)) : Json()},
               {"archived_bytes", archived.empty() ? Json() : Json(archived_sum)},
               {"configs", shown},
               {"partitions", partitions},
               {"findings", found}},
              "topic   " + request.name);
  if (!report.json()) {
    if (quorum)
      report.line(
          fmt::format("quorum  RF={} W={} R={}", replicas, *quorum, replicas - *quorum + 1));
    if (archived_sum > 0) report.line(fmt::format("archive {} bytes", archived_sum));
    for (const auto& [key, value] : shown) report.line(fmt::format("config  {}={}", key, value));
    report.line("");
    std::vector<std::string> columns{"partition", "leader",       "replicas",  "in_sync",
                                     "lag",       "start_offset", "end_offset"};
    if (is_held) columns.emplace_back("held_back");
    report.list(partitions, columns);
    for (const Finding& one : findings) print_finding(report, one);
  }
  if (!ranges) return ranges.error();
  if (!configs) return configs.error();
  ends.insert(ranges->end.begin(), ranges->end.end());
  return {};
}

Result<void> describe_topics(const Client& client, const TopicRequest& request, Report& report) {
  const auto names = request.selection.resolve(client);
  if (!names) return names.error();
  TopicFindings diagnosis = findings_of_topics(client.connection(), *names, false);
  const PartitionOffsets held = diagnosis ? held_back_in(client, *names) : PartitionOffsets();
  // The check of transactions needs the probes, which cost more and wait for a stalled node.
  if (!held.empty())
    if (auto probed = findings_of_topics(client.connection(), *names, true))
      diagnosis = std::move(probed);
  PartitionOffsets ends;
  for (const std::string& name : *names) {
    if (name != names->front() && !report.json()) report.line("");
    VARVE_CLI_TRY(describe_topic(client, {.name = name, .all_configs = request.all_configs}, report,
                                 diagnosis, held, ends));
  }
  report.flush();
  if (!diagnosis) warn_of_open_transactions(client.connection(), ends);
  return {};
}

Result<void> alter_configs(const Client& client, const TopicRequest& request) {
  const std::string what = fmt::format("cannot change the settings of topic '{}'", request.name);
  Result<DescribedConfigs> current = configs_of(client, request.name);
  if (!current) return current.error();
  std::set<std::string> resets;
  for (const std::string& key : request.resets) {
    if (!current->all.contains(normalized(key)))
      return kafka_error(what, RD_KAFKA_RESP_ERR_INVALID_CONFIG,
                         fmt::format("--reset: unknown setting '{}'", key).c_str());
    current->own.erase(normalized(key));
    resets.insert(normalized(key));
  }
  const Result<KafkaMetadata> metadata = client.topic(request.name);
  if (!metadata.has_value()) return metadata.error();
  TopicConfigs kept = current->own;
  kept.merge(current->inherited);
  const TopicConfigs configs = requested_configs(request, replication_factor(*(*metadata)->topics),
                                                 kept["cleanup.policy"], current->own);
  TopicConfigs effective = configs;
  effective.merge(kept);
  if (request.limits && !stream::policy_deletes(effective["cleanup.policy"]))
    return broker_error(
        what +
        ": a retention has no effect, because its cleanup.policy lacks 'delete'; add "
        "--compact to have both, or --config cleanup.policy=delete");
  announce_changes(request.dry_run, request.name, current->all, effective);
  announce_deletions(request.dry_run, current->all, effective);
  return change_configs(client, request.name, configs, resets, what, request.dry_run);
}

Result<void> add_partitions(const Client& client, const std::string& name, std::size_t total,
                            bool dry_run) {
  if (dry_run) announce(dry_run, fmt::format("grow topic '{}' to {} partitions", name, total));
  const std::string what = fmt::format("cannot add partitions to topic '{}'", name);
  std::array<char, 256> why{};
  const Owned<rd_kafka_NewPartitions_t, rd_kafka_NewPartitions_destroy> partitions(
      rd_kafka_NewPartitions_new(name.c_str(), total, why.data(), why.size()));
  if (!partitions) return Error(Errc::invalid_argument, fmt::format("{}: {}", what, why.data()));
  const auto event = client.request(what, [&](auto* options, auto* queue) {
    auto* one = partitions.get();
    set_validate_only(options, dry_run);
    rd_kafka_CreatePartitions(client.handle(), &one, 1, options, queue);
  });
  if (!event.has_value()) return event.error();
  VARVE_CLI_TRY(
      topic_outcome(span_of(rd_kafka_CreatePartitions_result_topics, event->get()), what));
  return {};
}

Result<void> alter_topic(const Client& client, const TopicRequest& request, Report& report) {
  const bool configures = !requested_configs(request, 1).empty() || !request.resets.empty();
  if (!configures && !request.partitions)
    return Error(Errc::invalid_argument, "nothing to change (see 'varve topic alter --help')");
  const Result<PartitionOffsets> existing = client.partitions({request.name});
  if (!existing) return existing.error();
  const std::size_t total = request.partitions.value_or(existing->size());
  if (total < existing->size())
    return broker_error(
        fmt::format("--partitions {}: topic '{}' has {}, and partitions cannot be "
                    "removed; create a new topic and copy the records",
                    total, request.name, existing->size()));
  if (configures) VARVE_CLI_TRY(alter_configs(client, request));
  if (total > existing->size())
    VARVE_CLI_TRY(add_partitions(client, request.name, total, request.dry_run));
  if (request.dry_run)
    report.preview({{"topic", json_of(request.name)}, {"altered", false}},
                   "alter topic " + request.name);
  else
    report.item({{"topic", json_of(request.name)}, {"altered", true}},
                "altered topic " + request.name);
  return {};
}

// Only a topic that is known to be absent is left out, because the deletion may reach the others.
Result<void> preview_topic_deletion(const Client& client, const TopicRequest& request,
                                    const std::vector<std::string>& names, Report& report) {
  const Result<KafkaMetadata> metadata = client.all_topics();
  if (!metadata.has_value()) return metadata.error();
  std::set<std::string_view> listed;
  for (const auto& topic : span_of((*metadata)->topics, (*metadata)->topic_cnt))
    listed.insert(topic.topic);
  for (const std::string& name : names) {
    if (!listed.contains(name)) {
      if (request.idempotent) continue;
      if (const auto found = client.topic(name); !found.has_value()) return found.error();
    }
    report.preview({{"topic", json_of(name)}, {"deleted", false}}, "delete topic " + name);
  }
  return {};
}

Result<void> delete_topics(const Client& client, const TopicRequest& request, Report& report) {
  const auto names = request.selection.resolve(client, request.idempotent);
  if (!names) return names.error();
  for (const std::string& name : *names)
    announce(request.dry_run, fmt::format("delete topic '{}' at {} with all its records", name,
                                          client.connection().broker_list()));
  if (request.dry_run) return preview_topic_deletion(client, request, *names, report);
  for (const std::string& name : *names) {
    const std::string what = fmt::format("cannot delete topic '{}'", name);
    const Owned<rd_kafka_DeleteTopic_t, rd_kafka_DeleteTopic_destroy> topic(
        rd_kafka_DeleteTopic_new(name.c_str()));
    const auto event = client.request(what, [&](auto* options, auto* queue) {
      auto* one = topic.get();
      rd_kafka_DeleteTopics(client.handle(), &one, 1, options, queue);
    });
    if (!event.has_value()) return event.error();
    const Result<bool> deleted = topic_outcome(
        span_of(rd_kafka_DeleteTopics_result_topics, event->get()), what,
        request.idempotent ? RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART : RD_KAFKA_RESP_ERR_NO_ERROR);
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
  on_client(create, request, create_topic);

  Command& list = topic.add_command("list", "List all topics, or the given ones");
  request.selection.add_to(list).optional();
  on_client(list, request, list_topics);

  Command& describe =
      topic.add_command("describe", "Show the settings, replicas and offsets of topics");
  request.selection.add_to(describe);
  describe.flag("--all-configs", request.all_configs, "Also show settings that have their default");
  on_client(describe, request, describe_topics);

  Command& alter = topic.add_command("alter", "Add partitions to a topic or change its settings");
  alter.argument("TOPIC", request.name, "Name of the topic");
  alter.option("--partitions", "N", request.partitions, count_between(1, 100'000),
               "New total number of partitions. Keys may map to other partitions afterwards");
  add_config_flags(alter, request);
  add_reset_option(alter, request.resets);
  on_client(alter, request, alter_topic);

  add_topic_trim_command(topic);

  Command& remove = topic.add_command("delete", "Delete topics and all their records");
  request.selection.add_to(remove);
  add_dry_run(remove, request.dry_run);
  remove.flag("--if-exists", request.idempotent, "Succeed if a topic does not exist");
  on_client(remove, request, delete_topics);
}

}  // namespace varve::cli
