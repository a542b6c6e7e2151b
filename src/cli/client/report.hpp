// Errors and output of the client commands.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include <nlohmann/json.hpp>

#include "broker_status.hpp"
#include "cli/exit.hpp"
#include "cli/record_json.hpp"
#include "cli/terminal.hpp"
#include "connection.hpp"
#include "varve/result.hpp"

// Returns the error of a Result from the calling function.
#define VARVE_CLI_TRY(...)                                                                      \
  do {                                                                                          \
    if (auto varve_tried = (__VA_ARGS__); !varve_tried.has_value()) return varve_tried.error(); \
  } while (false)

namespace varve::cli {

class WireClient;

// A failure with exit code 3. The contexts of all errors in this folder are complete messages.
Error broker_error(std::string message);

// "WHAT: CAUSE; REMEDY" for an error code of Kafka or librdkafka. `detail` may be null or empty.
Error kafka_error(std::string_view what, int code, const char* detail = nullptr);

// Prints the context of the error, and returns the exit code for it.
Exit fail_request(const Error& error);

// What an administrative command prints: one JSON object per line, or text and aligned tables.
class Report {
 public:
  explicit Report(bool json) : json_(json) {}

  bool json() const { return json_; }

  // Prints one of the two, according to --json.
  void item(const Json& json, const std::string& text);

  // The same in a dry run: adds "dry_run" to the object, and "would " before the text.
  void preview(Json json, const std::string& text);

  // Prints the objects as they are with --json. Otherwise prints the named fields as a table.
  void list(const Json& objects, const std::vector<std::string>& columns);

  void line(const std::string& text) { output_.line(text); }
  void flush() { output_.flush(); }
  // Makes finish() return `exit` if the result is a success.
  void end_with(Exit exit) { exit_ = exit; }
  Exit finish(const Result<void>& result);

 private:
  bool json_;
  Exit exit_ = Exit::ok;
  Output output_;
};

// Adds --json and the connection flags to `command`, and makes `run` its action.
void on_request(Command& command, std::function<Result<void>(const Connection&, Report&)> run);

// The same for an action that takes a connected Client or WireClient.
template <class AnyClient, class Request>
void on_client(Command& command, const Request& request,
               Result<void> (*run)(AnyClient&, const Request&, Report&)) {
  on_request(command,
             [&request, run](const Connection& connection, Report& report) -> Result<void> {
               // A Client waits by itself.
               if constexpr (std::is_same_v<AnyClient, WireClient>)
                 VARVE_CLI_TRY(await_broker_start(connection));
               const auto client = AnyClient::connect(connection);
               if (!client.has_value()) return client.error();
               return run(**client, request, report);
             });
}

}  // namespace varve::cli
