// varve quota set, list and delete.
#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <map>

#include <fmt/format.h>

#include "cli/deletion.hpp"
#include "cli/parse.hpp"
#include "commands.hpp"
#include "kafka/wire/quotas.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

using QuotaParts = std::vector<wire::QuotaEntityPart>;
using QuotaValues = std::map<std::string, double>;  // by Kafka's keys
constexpr double no_quota = 0;

struct QuotaRequest {
  QuotaParts entity{};
  QuotaValues values{};
  bool dry_run = false;
};

Result<double> parse_quota_rate(std::string_view text) {
  if (text.ends_with("/s")) text.remove_suffix(2);
  const Result<std::uint64_t> size = parse_size(text, 1, std::uint64_t{1} << 53);
  if (!size) return size.error();
  return static_cast<double>(*size);
}

Result<double> parse_quota_percentage(std::string_view text) {
  const std::string number =
      normalized(text.substr(0, text.size() - (text.ends_with('%') ? 1 : 0)));
  char* end = nullptr;
  const double value = std::strtod(number.c_str(), &end);
  if (*end == '\0' && std::isfinite(value) && value > 0) return value;
  return bad_value(text, "is not a percentage above 0, or 'none'");
}

Json quota_row(const QuotaParts& entity, const QuotaValues& values) {
  Json row = {{"principal", nullptr}, {"client_id", nullptr}};
  for (const auto& [type, name] : entity)
    row[type == "user" ? "principal" : "client_id"] = json_of(name.value_or("*"));
  for (const auto& [key, value] : values) {
    const bool is_whole = value == std::floor(value) && value > 0 && value <= 0x1p63;
    row[key] = is_whole ? Json(static_cast<std::uint64_t>(value)) : Json(value);
    if (value == no_quota) row[key] = nullptr;
  }
  return row;
}

std::string quota_owner(const QuotaParts& entity) {
  std::string text;
  for (const auto& [type, name] : entity)
    text += fmt::format("{}{} '{}'", text.empty() ? "" : " with ", type, name.value_or("*"));
  return text;
}

QuotaValues absent_quotas() {
  return {{"producer_byte_rate", no_quota},
          {"consumer_byte_rate", no_quota},
          {"request_percentage", no_quota}};
}

// With `exact`, only the entry that has no further part.
Result<Json> find_quotas(WireClient& client, const QuotaParts& entity, bool exact) {
  using Filter = wire::DescribeClientQuotasRequest;
  Filter filter{.strict = exact};
  for (const auto& [type, name] : entity)
    filter.components.push_back({type, name ? Filter::match_name : Filter::match_default, name});
  const auto response = client.call(filter, 1);
  if (!response) return response.error();
  VARVE_CLI_TRY(check_outcome(*response, "cannot list the quotas"));
  const auto& entries = response->entries;
  if (!entries) return invalid_response();
  Json rows = Json::array();
  for (const auto& entry : *entries) {
    QuotaValues values = absent_quotas();
    for (const auto& [key, bits] : entry.values)
      if (values.contains(key)) values[key] = std::bit_cast<double>(bits);
    rows.push_back(quota_row(entry.entity, values));
  }
  return rows;
}

Result<void> list_quotas(WireClient& client, const QuotaRequest& request, Report& report) {
  const Result<Json> rows = find_quotas(client, request.entity, false);
  if (!rows.has_value()) return rows.error();
  report.list(*rows, {"principal", "client_id", "producer_byte_rate", "consumer_byte_rate",
                      "request_percentage"});
  return {};
}

Result<void> alter_quotas(WireClient& client, const QuotaRequest& request, Report& report,
                          const char* verb, const char* past) {
  wire::AlterClientQuotasRequest::Entry entry{request.entity};
  for (const auto& [key, value] : request.values)
    entry.changes.push_back({key, std::bit_cast<wire::Float64Bits>(value), value == no_quota});
  const auto response = client.call(wire::AlterClientQuotasRequest{{entry}, request.dry_run}, 1);
  if (!response) return response.error();
  if (response->entries.empty()) return invalid_response();
  const std::string what = " the quotas of " + quota_owner(request.entity);
  VARVE_CLI_TRY(check_outcome(response->entries.front(), "cannot " + (verb + what)));
  const Json row = quota_row(request.entity, request.values);
  request.dry_run ? report.preview(row, verb + what) : report.item(row, past + what);
  return {};
}

Result<void> set_quotas(WireClient& client, const QuotaRequest& request, Report& report) {
  return alter_quotas(client, request, report, "set", "set");
}

Result<void> delete_quotas(WireClient& client, const QuotaRequest& request, Report& report) {
  const Result<Json> rows = find_quotas(client, request.entity, true);
  if (!rows.has_value()) return rows.error();
  const std::string owner = quota_owner(request.entity);
  if (rows->empty()) return broker_error(owner + " has no quotas; see 'varve quota list'");
  announce(request.dry_run,
           fmt::format("delete the quotas of {} at {}", owner, client.connection().broker_list()));
  return alter_quotas(client, {request.entity, absent_quotas(), request.dry_run}, report, "delete",
                      "deleted");
}

void add_quota_owner_flags(Command& command, QuotaRequest& request) {
  const auto part = [&request](std::string_view type) -> Command::Setter {
    return [&request, type](const std::string& text) -> Result<void> {
      const bool has_prefix = type == "user" && normalized(text.substr(0, 5)) == "user:";
      const std::string name = text.substr(has_prefix ? 5 : 0);
      if (name.empty()) return bad_value(text, "has no name; '*' is the default");
      request.entity.push_back({std::string(type)});
      if (name != "*") request.entity.back().name = name;
      return {};
    };
  };
  command.option("--principal", "NAME", part("user"), "The user, or '*' for each user's default");
  command.option("--client-id", "ID", part("client-id"),
                 "The client id, or '*' for each id's default");
}

Command& add_quota_change(Command& quota, const char* name, const char* summary,
                          QuotaRequest& request) {
  Command& command = quota.add_command(name, summary);
  add_quota_owner_flags(command, request);
  add_dry_run(command, request.dry_run);
  command.before_run([&request]() -> Result<void> {
    if (!request.entity.empty()) return {};
    return Error(Errc::invalid_argument,
                 "give --principal, --client-id or both; --user is only the login");
  });
  return command;
}

}  // namespace

void add_quota_commands(Command& varve) {
  Command& quota = varve.add_command("quota", "Manage the rate limits of Kafka clients");
  auto& request = quota.state<QuotaRequest>();
  const auto value = [&request](const char* key, auto parse) -> Command::Setter {
    return [&request, key, parse](const std::string& text) -> Result<void> {
      const std::string word = normalized(text);
      const Result<double> parsed = word == "none" ? Result<double>(no_quota) : parse(word);
      if (!parsed.has_value()) return parsed.error();
      request.values[key] = *parsed;
      return {};
    };
  };

  Command& set =
      add_quota_change(quota, "set", "Set the given quotas, and keep the others", request);
  set.option("--producer-byte-rate", "SIZE", value("producer_byte_rate", parse_quota_rate),
             "Produced bytes per second and node, or none");
  set.option("--consumer-byte-rate", "SIZE", value("consumer_byte_rate", parse_quota_rate),
             "Fetched bytes per second and node, or none");
  set.option("--request-percentage", "PERCENT", value("request_percentage", parse_quota_percentage),
             "Share of one socket thread's time, or none");
  set.before_run([&request]() -> Result<void> {
    if (!request.values.empty()) return {};
    return Error(Errc::invalid_argument,
                 "give --producer-byte-rate, --consumer-byte-rate or --request-percentage");
  });
  on_client(set, request, set_quotas);

  Command& list = quota.add_command("list", "List the quotas");
  add_quota_owner_flags(list, request);
  on_client(list, request, list_quotas);

  on_client(add_quota_change(quota, "delete", "Delete the quotas of a user or client id", request),
            request, delete_quotas);
}

}  // namespace varve::cli
