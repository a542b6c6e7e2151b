// varve topic trim: deletes the oldest records of a topic.
#include <algorithm>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "cli/deletion.hpp"
#include "commands.hpp"
#include "leader_retry.hpp"
#include "positions.hpp"
#include "report.hpp"
#include "topic_configs.hpp"

namespace varve::cli {
namespace {

struct TopicTrimRequest {
  std::string topic{};
  std::optional<std::int32_t> partition{};
  Place before{};
  bool dry_run = false;
};

Error trim_refusal(const Client& client, const TopicPartition& id, rd_kafka_resp_err_t code) {
  const std::string what =
      fmt::format("cannot trim partition {} of topic '{}'", id.partition, id.topic);
  // The response has no message.
  if (code == RD_KAFKA_RESP_ERR_POLICY_VIOLATION)
    return broker_error(
        what +
        ": its cleanup.policy lacks 'delete', or a backup is running; see 'varve topic describe'");
  return client.failure(what, code, nullptr, {{id, INT64_MAX}});
}

// Adds the new start offsets to `trimmed`, also if other partitions fail.
Result<void> delete_records_before(const Client& client, const PartitionOffsets& before,
                                   PartitionOffsets& trimmed) {
  const Owned<rd_kafka_DeleteRecords_t, rd_kafka_DeleteRecords_destroy> deletion(
      rd_kafka_DeleteRecords_new(to_kafka(before).get()));
  for (const LeaderRetry retry(client);;) {
    const auto event = client.request("cannot trim the topic", [&](auto* options, auto* queue) {
      auto* one = deletion.get();
      rd_kafka_DeleteRecords(client.handle(), &one, 1, options, queue);
    });
    if (!event.has_value()) return event.error();
    const auto* results = rd_kafka_DeleteRecords_result_offsets(event->get());
    Result<void> done;
    for (const auto& one : span_of(results->elems, results->cnt)) {
      if (one.err == RD_KAFKA_RESP_ERR_NO_ERROR)
        trimmed[{one.topic, one.partition}] = one.offset;
      else if (done)
        done = trim_refusal(client, {one.topic, one.partition}, one.err);
    }
    if (!retry.again(RD_KAFKA_RESP_ERR_NO_ERROR, *results)) return done;
  }
}

void announce_topic_trim(const TopicTrimRequest& request, const PartitionRanges& ranges,
                         const PartitionOffsets& before) {
  std::int64_t deleted = 0;
  std::int64_t held = 0;
  for (const auto& [id, offset] : before) {
    deleted += offset - ranges.start.at(id);
    held += std::max(offset, ranges.end.at(id)) - ranges.start.at(id);
  }
  const std::string scope =
      request.partition ? fmt::format("partition {}", *request.partition) : "each partition";
  announce(request.dry_run,
           fmt::format("delete the records before {} in {} of topic '{}': {} of {}",
                       in_words(request.before), scope, request.topic, deleted,
                       counted(static_cast<std::uint64_t>(held), "offset")));
}

// A point before the data deletes nothing, and a past time after it deletes all, as a nightly job needs.
Result<void> check_within_data(const Place& place, const PartitionRanges& ranges,
                               const PartitionOffsets& before) {
  const auto* time = std::get_if<Timestamp>(&place);
  for (const auto& [id, offset] : before) {
    const std::int64_t start = ranges.start.at(id);
    const std::int64_t end = ranges.end.at(id);
    const bool is_beyond =
        time != nullptr ? is_in_future(*time) && offset >= end && start < end : offset > end;
    if (is_beyond)
      return broker_error(fmt::format(
          "--before: {} is beyond the end of partition {} of {}, which has offsets [{}, {}); give "
          "an earlier point, 'end' or --partition",
          in_words(place), id.partition, id.topic, start, end));
  }
  return {};
}

// So that no plan is printed that the broker would refuse. Trimming needs no right to read settings.
Result<void> check_policy(const Client& client, const std::string& topic) {
  AdminClient admin(client.connection());
  const Result<ReportedTopic> found = find_topic(admin, topic);
  if (!found) return {};
  const Result<DescribedConfigs> configs = configs_of(*found);
  if (!configs || !configs->all.contains("cleanup.policy") ||
      configs->all.at("cleanup.policy").find("delete") != std::string::npos)
    return {};
  return broker_error(fmt::format(
      "cannot trim topic '{}': its cleanup.policy lacks 'delete'; see 'varve topic describe'",
      topic));
}

Result<void> trim_topic(const Client& client, const TopicTrimRequest& request, Report& report) {
  const Result<PartitionOffsets> partitions = client.partitions({request.topic}, request.partition);
  if (!partitions) return partitions.error();
  const Result<PartitionRanges> ranges = ranges_of(client, *partitions);
  if (!ranges) return ranges.error();
  Result<PartitionOffsets> before = resolve_place(client, *ranges, request.before);
  if (!before) return before.error();
  VARVE_CLI_TRY(check_within_data(request.before, *ranges, *before));
  for (auto& [id, offset] : *before) offset = std::max(offset, ranges->start.at(id));
  VARVE_CLI_TRY(check_policy(client, request.topic));
  announce_topic_trim(request, *ranges, *before);
  PartitionOffsets trimmed;
  Result<void> done;
  if (request.dry_run)
    trimmed = *before;
  else
    done = delete_records_before(client, *before, trimmed);
  Json rows = Json::array();
  for (const auto& [id, offset] : trimmed)
    rows.push_back({{"topic", json_of(id.topic)},
                    {"partition", id.partition},
                    {"old_start_offset", ranges->start.at(id)},
                    {"new_start_offset", offset},
                    {"end_offset", ranges->end.at(id)},
                    {"dry_run", request.dry_run}});
  if (!rows.empty())
    report.list(rows, {"topic", "partition", "old_start_offset", "new_start_offset", "end_offset"});
  if (request.dry_run && !report.json()) report.line("dry run: nothing was changed");
  return done;
}

}  // namespace

void add_topic_trim_command(Command& topic) {
  Command& trim = topic.add_command("trim", "Delete the oldest records of a topic");
  auto& request = trim.state<TopicTrimRequest>();
  trim.argument("TOPIC", request.topic, "Name of the topic");
  trim.option("--before", "POSITION", request.before, read_place_to_delete,
              "First record to keep in each partition: an offset, a time, -N to keep the last N "
              "offsets, or end to keep none")
      .required();
  add_partition_flag(trim, request.partition, "Trim only this partition");
  add_dry_run(trim, request.dry_run);
  on_client(trim, request, trim_topic);
}

}  // namespace varve::cli
