// varve queue create, alter, list, describe, resend and delete.
#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "cli/deletion.hpp"
#include "commands.hpp"
#include "kafka/wire/disk.hpp"
#include "positions.hpp"
#include "queue_client.hpp"
#include "topic_configs.hpp"

namespace varve::cli {
namespace {

using QueueChange = wire::VarveChangeQueueRequest;

constexpr const char* dead_letter_key = "errors.deadletterqueue.topic.name";

struct QueueRequest {
  std::string name{};
  std::vector<std::string> topics{};
  std::int64_t start = QueueChange::earliest;
  TopicConfigs configs{};
  std::vector<std::string> resets{};
  std::uint64_t max = UINT64_MAX;
  bool idempotent = false;  // --if-exists, --if-not-exists
  bool all_configs = false;
  bool skip_refused = false;
  bool dry_run = false;
  bool no_dead_letters = false;
};

Result<std::int64_t> parse_queue_start(const std::string& text) {
  const Result<Place> place = read_place(text);
  if (!place) return place.error();
  if (std::holds_alternative<Start>(*place)) return QueueChange::earliest;
  if (std::holds_alternative<End>(*place)) return QueueChange::latest;
  if (const auto* time = std::get_if<Timestamp>(&*place))
    return std::max<std::int64_t>(time->time_since_epoch().count(), 0);
  return bad_value(text, "is not start, end or a time; for an offset, use 'varve group reset'");
}

Result<void> set_dead_letters(TopicConfigs& configs, const std::string& topic) {
  constexpr std::string_view negations[] = {"none", "no", "off", "false", "null"};
  if (std::ranges::count(negations, normalized(topic)) != 0)
    return bad_value(topic,
                     "would be a topic's name; to have no such topic, use --no-dead-letters");
  return set_config(configs, dead_letter_key, topic);
}

void add_queue_flags(Command& command, QueueRequest& request) {
  TopicConfigs& configs = request.configs;
  const auto number = [&](const char* flag, const char* form, const std::string& key, auto parse,
                          const std::string& help) {
    const auto set = [&configs, key, parse](const std::string& text) -> Result<void> {
      const auto parsed = parse(text);
      if (!parsed.has_value()) return parsed.error();
      configs[key] = std::to_string(*parsed);
      return {};
    };
    command.option(flag, form, set, fmt::format("{} ({})", help, key));
  };
  const auto time_between = [](std::chrono::milliseconds min, std::chrono::milliseconds max) {
    return [=](const std::string& text) {
      return duration_between(min, max, /*bare_unit=*/{})(text).transform(
          [](auto time) { return time.count(); });
    };
  };
  const auto delay = time_between({}, std::chrono::hours(7 * 24));
  number("--backoff", "DURATION", "share.redelivery.backoff.ms", delay,
         "Delay of a failed job, 1s by default; it doubles with each delivery");
  number("--backoff-max", "DURATION", "share.redelivery.backoff.max.ms", delay,
         "Where the delay stops doubling");
  number("--deliveries", "N", "share.delivery.count.limit", count_between(2, INT16_MAX),
         "How often a job is delivered");
  number("--lock", "DURATION", "share.record.lock.duration.ms",
         time_between(std::chrono::milliseconds(10), std::chrono::hours(1)),
         "How long a silent worker keeps its job");
  const Flag letters = command.option(
      "--dead-letters", "TOPIC", std::bind_front(set_dead_letters, std::ref(configs)),
      "Keep jobs that fail for good in this topic, and create it if it is missing (default: "
      "QUEUE-dead)");
  command.flag("--no-dead-letters", request.no_dead_letters, "Drop jobs that fail for good")
      .excludes(letters);
  const auto set_pair = [&configs](const std::string& text) -> Result<void> {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos || equals == 0) return bad_value(text, "is not KEY=VALUE");
    return set_config(configs, normalized(text.substr(0, equals)), text.substr(equals + 1));
  };
  command
      .option("--config", "KEY=VALUE", set_pair,
              "A setting of share groups by its Kafka name; repeatable. Times take units")
      .repeatable();
}

QueueChange queue_change(QueueChange::Kind kind, const QueueRequest& request) {
  QueueChange change{kind, request.name, {}, request.topics};
  for (const std::string& key : request.resets) change.configs.push_back({normalized(key)});
  if (request.no_dead_letters) change.configs.push_back({dead_letter_key, ""});
  for (const auto& [key, value] : request.configs) change.configs.push_back({key, value});
  return change;
}

void report_queue_change(const std::string& name, const char* key, bool is_done,
                         const wire::VarveChangeQueueResponse& response, Report& report) {
  if (!report.json())
    for (const std::string& topic : response.created_topics) report.line("created topic " + topic);
  report.item(
      {{"queue", json_of(name)}, {key, is_done}, {"created_topics", response.created_topics}},
      is_done ? fmt::format("{} queue {}", key, name) : fmt::format("queue {} exists", name));
}

Result<void> create_queue(QueueClient& client, const QueueRequest& request, Report& report) {
  const std::string what = fmt::format("cannot create queue '{}'", request.name);
  QueueChange change = queue_change(QueueChange::Kind::create, request);
  if (change.topics.empty()) change.topics.push_back(request.name);
  change.start = request.start;
  const auto response = client.ask(change);
  if (!response) return response.error();
  if (response->existed && !request.idempotent)
    return broker_error(what +
                        ": it exists; change it with 'varve queue alter', or add --if-not-exists");
  if (!response->existed) VARVE_CLI_TRY(check_queue_response(response, what));
  report_queue_change(request.name, "created", !response->existed, *response, report);
  return {};
}

Result<void> alter_queue(QueueClient& client, const QueueRequest& request, Report& report) {
  if (request.configs.empty() && request.resets.empty() && request.topics.empty() &&
      !request.no_dead_letters)
    return Error(Errc::invalid_argument, "nothing to change (see 'varve queue alter --help')");
  const auto response = client.ask(queue_change(QueueChange::Kind::alter, request));
  VARVE_CLI_TRY(
      check_queue_response(response, fmt::format("cannot alter queue '{}'", request.name)));
  report_queue_change(request.name, "altered", true, *response, report);
  return {};
}

// Nullopt if that is unknown. A deletion needs no permission to describe the queue or the cluster.
std::optional<std::int64_t> bytes_of_queue_topics(QueueClient& client, const std::string& name) {
  const auto found = client.ask_once(wire::VarveQueuesRequest{name});
  if (!found || found->error != wire::Code::none || found->queues.size() != 1) return std::nullopt;
  const QueueClient::Queue& queue = found->queues.front();
  const auto disk = client.ask_once(wire::VarveDiskRequest{});
  if (!disk || disk->error != wire::Code::none || disk->omitted_holds != 0) return std::nullopt;
  std::int64_t size = 0;
  for (const auto& hold : disk->holds) {
    const bool is_own =
        hold.topic == queue.dead_letter_topic || std::ranges::count(queue.topics, hold.topic) != 0;
    if (is_own && hold.kind == "retention") size += hold.size_bytes;
  }
  return size;
}

Result<void> delete_queue(QueueClient& client, const QueueRequest& request, Report& report) {
  const std::string& name = request.name;
  const std::string what = fmt::format("cannot delete queue '{}'", name);
  const auto size = bytes_of_queue_topics(client, name);
  const std::string kept = size ? fmt::format("its topics keep {} bytes on this node", *size)
                                : "'varve disk' shows the space that its topics keep";
  announce(request.dry_run,
           fmt::format("delete queue '{}' at {} with its settings and progress, but no topic; {}, "
                       "and 'varve topic delete' frees that",
                       name, client.connection().broker_list(), kept));
  if (request.dry_run) {
    const auto queue = client.describe(name);
    if (!queue) return queue.error();
    if (queue->workers > 0) return broker_error(what + ": it has workers; stop them first");
    report.preview({{"queue", json_of(name)}, {"deleted", false}}, "delete queue " + name);
    return {};
  }
  VARVE_CLI_TRY(
      check_queue_response(client.ask(QueueChange{QueueChange::Kind::remove, name}), what));
  report.item({{"queue", json_of(name)}, {"deleted", true}}, "deleted queue " + name);
  return {};
}

Json job_count(std::int64_t number) { return number < 0 ? Json() : Json(number); }

Json queue_json(const QueueClient::Queue& queue) {
  const std::string& letters = queue.dead_letter_topic;
  return {{"queue", json_of(queue.name)},
          {"topics", queue.topics},
          {"workers", queue.workers},
          {"ready", job_count(queue.ready)},
          {"running", job_count(queue.running)},
          {"delayed", job_count(queue.delayed)},
          {"dead", job_count(queue.dead)},
          {"uncopied", job_count(queue.uncopied)},
          {"dead_letter_topic", letters.empty() ? Json() : json_of(letters)}};
}

void print_queue_rows(const Json& rows, Report& report) {
  report.list(rows, {"queue", "topics", "workers", "ready", "running", "delayed", "dead"});
}

Result<void> list_queues(QueueClient& client, const QueueRequest&, Report& report) {
  Json rows = Json::array();
  for (wire::NullableString from = ""; from;) {
    const auto page = client.ask(wire::VarveQueuesRequest{{}, *from});
    VARVE_CLI_TRY(check_queue_response(page, "cannot list the queues"));
    for (const auto& queue : page->queues) rows.push_back(queue_json(queue));
    from = page->next;
  }
  print_queue_rows(rows, report);
  return {};
}

Result<void> describe_queue(QueueClient& client, const QueueRequest& request, Report& report) {
  const auto queue = client.describe(request.name);
  if (!queue) return queue.error();
  TopicConfigs configs;
  for (const auto& one : queue->configs)
    if (request.all_configs || !one.is_default) configs[one.name] = one.value;
  Json partitions = Json::array();
  for (const auto& one : queue->partitions)
    partitions.push_back({{"topic", json_of(one.topic)},
                          {"partition", one.index},
                          {"offset", job_count(one.start_offset)},
                          {"end_offset", job_count(one.end_offset)},
                          {"ready", job_count(one.ready)},
                          {"running", job_count(one.running)},
                          {"delayed", job_count(one.delayed)},
                          {"uncopied", job_count(one.uncopied)}});
  Json whole = queue_json(*queue);
  whole["configs"] = configs;
  whole["partitions"] = partitions;
  print_queue_rows(Json::array({whole}), report);
  if (report.json()) return {};
  report.line("");
  for (const auto& [key, value] : configs) report.line(fmt::format("config  {}={}", key, value));
  if (!configs.empty()) report.line("");
  report.list(partitions, {"topic", "partition", "offset", "end_offset", "ready", "running",
                           "delayed", "uncopied"});
  return {};
}

// Adds to `total`. It fails once no step has made progress for --timeout.
Result<void> resend_in_steps(QueueClient& client, const QueueRequest& request,
                             wire::VarveResendResponse& total, bool& may_repeat) {
  using Steady = std::chrono::steady_clock;
  const std::string what = fmt::format("cannot resend the dead letters of '{}'", request.name);
  VARVE_CLI_TRY(client.describe(request.name));
  wire::VarveResendRequest step{request.name, 0, {}, request.skip_refused};
  for (Steady::time_point progress_at = Steady::now();;) {
    const std::uint64_t wanted = request.max - static_cast<std::uint64_t>(total.resent);
    if (wanted == 0) return {};
    step.letters_max = static_cast<std::int32_t>(std::min<std::uint64_t>(wanted, INT32_MAX));
    const auto done = client.ask_once(step);
    Result<void> outcome = check_queue_response(done, what);
    bool has_moved = false;
    if (done) {
      has_moved =
          done->resent + done->skipped > 0 || (outcome && done->remaining < total.remaining);
      total.resent += done->resent;
      total.skipped += done->skipped;
      if (!done->ends.empty()) {
        step.ends = done->ends;
        total.remaining = done->remaining;
      }
      if (outcome ? done->remaining == 0 : !is_passing(done->error)) return outcome;
    }
    if (!outcome && !std::exchange(may_repeat, true))
      complain(fmt::format(
          "warning: {}; trying again, so up to 500 jobs may be sent twice for each failure",
          outcome.error().context()));
    if (has_moved) {
      progress_at = Steady::now();
    } else if (Steady::now() - progress_at < client.connection().timeout) {
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
    } else {
      if (!outcome) return outcome;
      return broker_error(what + ": another resend holds them; try again in 30 seconds");
    }
  }
}

Result<void> resend_dead_letters(QueueClient& client, const QueueRequest& request, Report& report) {
  wire::VarveResendResponse total;
  bool may_repeat = false;
  Result<void> outcome = resend_in_steps(client, request, total, may_repeat);
  if (!outcome && total.resent + total.skipped == 0) return outcome;
  std::string text = "resent " + counted(static_cast<std::uint64_t>(total.resent), "dead letter");
  if (total.skipped > 0) text += fmt::format(", skipped {}", total.skipped);
  if (total.remaining > 0) text += fmt::format(", left {}", total.remaining);
  report.item({{"queue", json_of(request.name)},
               {"resent", total.resent},
               {"skipped", total.skipped},
               {"remaining", total.remaining},
               {"may_repeat", may_repeat}},
              text);
  return outcome;
}

void on_queue(Command& command, const QueueRequest& request,
              Result<void> (*run)(QueueClient&, const QueueRequest&, Report&)) {
  on_request(command, [&request, run](const Connection& connection, Report& report) {
    QueueClient client(connection);
    return run(client, request, report);
  });
}

}  // namespace

void add_queue_commands(Command& varve) {
  Command& queue = varve.add_command("queue", "Manage work queues, and run their jobs");
  auto& request = queue.state<QueueRequest>();
  const auto add = [&](const char* name, const char* summary) -> Command& {
    Command& command = queue.add_command(name, summary);
    command.argument("QUEUE", request.name, "Name of the queue, which is its share group");
    return command;
  };

  Command& create = add("create", "Create a queue, and its topics if they are missing");
  create
      .option("--topic", "TOPIC", append_to(request.topics),
              "Take the jobs from this topic; repeatable (default: the queue's name)")
      .repeatable();
  create.option("--from", "POSITION", request.start, parse_queue_start,
                "The first job: start (default), end, or a time");
  add_queue_flags(create, request);
  create.flag("--if-not-exists", request.idempotent, "Succeed if the queue exists already");
  on_queue(create, request, create_queue);

  on_queue(queue.add_command("list", "List the queues, and count their jobs"), request,
           list_queues);

  Command& describe = add("describe", "Show the settings of a queue, and its jobs by partition");
  describe.flag("--all-configs", request.all_configs, "Also show settings that have their default");
  on_queue(describe, request, describe_queue);

  Command& alter = add("alter", "Change the settings of a queue");
  alter
      .option("--topic", "TOPIC", append_to(request.topics),
              "Also take jobs from this topic; repeatable")
      .repeatable();
  add_queue_flags(alter, request);
  add_reset_option(alter, request.resets);
  on_queue(alter, request, alter_queue);

  add_queue_work_command(queue);

  Command& resend = add("resend", "Send the dead letters of a queue back as new jobs");
  resend.option("--max", "N", request.max, count_between(1, UINT64_MAX), "Stop after N jobs");
  resend.flag("--skip-refused", request.skip_refused,
              "Pass over letters that their topic refuses, instead of failing");
  on_queue(resend, request, resend_dead_letters);

  Command& remove = add("delete", "Delete a queue that has no workers; its topics stay");
  add_dry_run(remove, request.dry_run);
  on_queue(remove, request, delete_queue);
}

}  // namespace varve::cli
