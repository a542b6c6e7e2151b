// Presents the findings of a broker's diagnosis.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kafka/wire/diagnostics.hpp"
#include "report.hpp"

namespace varve::cli {

using Finding = kafka::wire::VarveHealthResponse::Finding;
using Findings = std::vector<Finding>;

Json finding_json(const Finding& finding);
// Two lines of text.
void print_finding(Report& report, const Finding& finding);
bool is_consequence(const Finding& finding, const Finding& cause);
// One line, below those of its cause.
void print_consequence(Report& report, const Finding& finding);

// By topic. Nullopt if the broker does not tell. `with_probes` adds the
// checks that make it send requests to all leaders and the coordinator.
using TopicFindings = std::optional<std::map<std::string, Findings>>;
TopicFindings findings_of_topics(const Connection& connection,
                                 const std::vector<std::string>& topics, bool with_probes);

// For a command that gives a verdict.
void add_detailed_exit(Command& command, bool& is_detailed);

}  // namespace varve::cli
