#include "report.hpp"

#include <librdkafka/rdkafka.h>

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::cli {
namespace {

std::string_view remedy_for(rd_kafka_resp_err_t code) {
  switch (code) {
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
    case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
      return "; see 'varve topic list'";
    case RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS:
      return "; change it with 'varve topic alter', or add --if-not-exists";
    case RD_KAFKA_RESP_ERR_INVALID_PARTITIONS:
      return "; check --partitions";
    case RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR:
      return "; check --replicas";
    case RD_KAFKA_RESP_ERR_INVALID_CONFIG:
      return "; 'varve topic describe --all-configs' lists the settings of a topic";
    case RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND:
      return "; see 'varve group list'";
    case RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP:
    case RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID:
      return "; stop the consumers of the group first";
    case RD_KAFKA_RESP_ERR_GROUP_SUBSCRIBED_TO_TOPIC:
      return "; it is a queue or a part of one, so delete the queue first: 'varve queue delete'";
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
      return "; check --user, or ask an administrator to run 'varve acl create'";
    case RD_KAFKA_RESP_ERR_POLICY_VIOLATION:
      return "; for a limit on groups or producers, see id_limit_reached in the broker's log";
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
      return "; raise max.message.bytes, and segment.bytes if that is less, with 'varve topic "
             "alter --config'";
    case RD_KAFKA_RESP_ERR__TIMED_OUT:
    case RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE:
    case RD_KAFKA_RESP_ERR__MSG_TIMED_OUT:
    case RD_KAFKA_RESP_ERR__TRANSPORT:
    case RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN:
      return "; see the broker's log, or raise --timeout";
    default:
      return {};
  }
}

std::string cell_of(const Json& value) {
  if (value.is_null()) return "-";
  if (!value.is_array()) return value.is_string() ? value.get<std::string>() : value.dump();
  std::string cell;
  for (const Json& element : value) cell += (cell.empty() ? "" : ",") + cell_of(element);
  return cell.empty() ? "-" : cell;
}

std::string heading_of(std::string column) {
  for (char& c : column) c = c == '_' ? '-' : static_cast<char>(std::toupper(c));
  return column;
}

}  // namespace

Error broker_error(std::string message) { return {Errc::failed, std::move(message)}; }

Error kafka_error(std::string_view what, int code, const char* detail) {
  const auto error = static_cast<rd_kafka_resp_err_t>(code);
  std::string_view cause = detail != nullptr && *detail != 0 ? detail : rd_kafka_err2str(error);
  // Many limits have this code. A broker that names the limit also names the remedy.
  const bool is_explained = error == RD_KAFKA_RESP_ERR_POLICY_VIOLATION &&
                            cause.find(rd_kafka_err2str(error)) == std::string_view::npos;
  for (const std::string_view prefix : {"Broker: ", "Local: "})
    if (cause.starts_with(prefix)) cause.remove_prefix(prefix.size());
  if (cause.ends_with('.')) cause.remove_suffix(1);
  return detail::advised(broker_error(fmt::format("{}: {}", what, cause)),
                         is_explained ? "" : remedy_for(error));
}

Exit fail_request(const Error& error) {
  complain(error.context());
  return exit_for(error);
}

void Report::item(const Json& json, const std::string& text) {
  output_.line(json_ ? json.dump() : text);
}

void Report::preview(Json json, const std::string& text) {
  json["dry_run"] = true;
  item(json, "would " + text);
}

void Report::list(const Json& objects, const std::vector<std::string>& columns) {
  if (json_) {
    for (const Json& object : objects) output_.line(object.dump());
    return;
  }
  std::vector<std::vector<std::string>> rows(1 + objects.size());
  std::vector<std::size_t> widths;
  for (const std::string& column : columns) {
    rows[0].push_back(heading_of(column));
    for (std::size_t i = 0; i < objects.size(); ++i)
      rows[i + 1].push_back(cell_of(objects[i].at(column)));
    std::size_t& width = widths.emplace_back();
    for (const auto& row : rows) width = std::max(width, row.back().size());
  }
  for (const auto& row : rows) {
    std::string text;
    for (std::size_t i = 0; i + 1 < row.size(); ++i)
      text += fmt::format("{:<{}}  ", row[i], widths[i]);
    output_.line(text + row.back());
  }
}

Exit Report::finish(const Result<void>& result) {
  output_.flush();
  return output_.finish(result ? exit_ : fail_request(result.error()));
}

void on_request(Command& command, std::function<Result<void>(const Connection&, Report&)> run) {
  auto& json = command.state<bool>();
  add_json(command, json);
  on_connection(command, [&json, run = std::move(run)](const Connection& connection) {
    Report report(json);
    return report.finish(run(connection, report));
  });
}

}  // namespace varve::cli
