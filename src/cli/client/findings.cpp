#include "findings.hpp"

#include <fmt/format.h>

#include "diagnosis.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

const char* severity_of(const Finding& finding) { return finding.is_error ? "error" : "warning"; }

std::string age_of(const Finding& finding) {
  const std::int64_t seconds = finding.age_ms.value_or(0) / 1000;
  if (seconds == 0) return "";
  if (seconds < 120) return fmt::format(" (for {} s)", seconds);
  return seconds < 7200 ? fmt::format(" (for {} min)", seconds / 60)
                        : fmt::format(" (for {} h)", seconds / 3600);
}

}  // namespace

Json finding_json(const Finding& finding) {
  Json json = {{"severity", severity_of(finding)},
               {"check", json_of(finding.check)},
               {"problem", json_of(finding.problem)},
               {"remedy", json_of(finding.remedy)}};
  if (finding.node) json["node"] = *finding.node;
  if (finding.topic) json["topic"] = json_of(*finding.topic);
  if (finding.partition) json["partition"] = *finding.partition;
  if (finding.group) json["group"] = json_of(*finding.group);
  if (finding.age_ms) json["age_ms"] = *finding.age_ms;
  if (finding.cause_check) {
    Json& cause = json["caused_by"] = {{"check", json_of(*finding.cause_check)}};
    if (finding.cause_node) cause["node"] = *finding.cause_node;
    if (finding.cause_topic) cause["topic"] = json_of(*finding.cause_topic);
  }
  return json;
}

void print_finding(Report& report, const Finding& finding) {
  report.line(fmt::format("{}: {}{}", severity_of(finding), finding.problem, age_of(finding)));
  report.line("  remedy: " + finding.remedy);
}

bool is_consequence(const Finding& finding, const Finding& cause) {
  return finding.cause_check == cause.check && finding.cause_node == cause.node &&
         finding.cause_topic == cause.topic;
}

void print_consequence(Report& report, const Finding& finding) {
  report.line(fmt::format("  resulting {}: {}", severity_of(finding), finding.problem));
}

TopicFindings findings_of_topics(const Connection& connection,
                                 const std::vector<std::string>& topics, bool with_probes) {
  const auto client = WireClient::connect(for_probes(connection));
  if (!client.has_value()) return std::nullopt;
  const auto response =
      (*client)->call(wire::VarveHealthRequest{.of_data = with_probes, .topics = topics}, 0);
  if (!response || !response->is_of_topics) return std::nullopt;
  std::map<std::string, Findings> all;
  for (const Finding& one : response->findings) all[one.topic.value_or("")].push_back(one);
  return all;
}

void add_detailed_exit(Command& command, bool& is_detailed) {
  command.flag("--detailed-exit-code", is_detailed,
               "Exit with 6 if the check finds a fault, and with 3 only if it could not run");
}

}  // namespace varve::cli
