// The validation of each module's options, which the module defines and calls when it starts.
// `varve serve` calls it earlier, when it has read its settings. It opens and resolves nothing.
//
// Errors are Errc::invalid_argument. A message begins with the field at fault, and a rule between two
// fields ends with the other one: the command replaces these words by the names of its settings.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "varve/result.hpp"

namespace varve::inline v0 {

// Each rule is a condition and the message if it is false.
inline Result<void> check_rules(std::initializer_list<std::pair<bool, const char*>> rules,
                                const char* prefix = "") {
  for (const auto& [holds, message] : rules)
    if (!holds) return Error(Errc::invalid_argument, std::string(prefix) + message);
  return {};
}

namespace stream {
struct BrokerOptions;
VARVE_EXPORT Result<void> check_options(const BrokerOptions& options, bool in_cluster);
}  // namespace stream

namespace cluster {
struct Options;
VARVE_EXPORT Result<void> check_node_options(
    const Options& options);  // also those of its Raft node
}  // namespace cluster

namespace auth {
// These have no field, so the caller names the setting.
VARVE_EXPORT Result<void> check_login(std::string_view user, std::string_view password);
VARVE_EXPORT Result<void> check_super_user(std::string_view name);
}  // namespace auth

namespace telemetry {
struct MonitorOptions;
VARVE_EXPORT Result<void> check_options(const MonitorOptions& options);
}  // namespace telemetry

namespace kafka {
struct ServerOptions;
VARVE_EXPORT Result<void> check_options(const ServerOptions& options);
}  // namespace kafka

namespace grpc {
struct ServerOptions;
VARVE_EXPORT Result<void> check_options(const ServerOptions& options);
}  // namespace grpc

namespace http {
struct ServerOptions;
struct JsonServerOptions;
VARVE_EXPORT Result<void> check_options(const ServerOptions& options);
VARVE_EXPORT Result<void> check_options(const JsonServerOptions& options);
}  // namespace http

}  // namespace varve::inline v0
