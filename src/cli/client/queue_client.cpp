#include "queue_client.hpp"

#include <fmt/format.h>

namespace varve::cli {

Result<QueueClient::Queue> QueueClient::describe(const std::string& name) {
  const auto response = ask(wire::VarveQueuesRequest{name});
  VARVE_CLI_TRY(check_queue_response(response, fmt::format("cannot use queue '{}'", name)));
  if (response->queues.size() != 1) return invalid_response();
  return response->queues.front();
}

// The general remedies are about topics and consumer groups.
Error queue_error(const std::string& what, wire::Code code, const wire::NullableString& message) {
  const bool is_denied = code == wire::code::group_authorization_failed ||
                         code == wire::code::topic_authorization_failed;
  if (is_denied || !message)
    return kafka_error(what, static_cast<int>(code), message.value_or("").c_str());
  const bool is_unknown = code == wire::Code::group_id_not_found;
  return broker_error(
      fmt::format("{}: {}{}", what, *message, is_unknown ? "; see 'varve queue list'" : ""));
}

}  // namespace varve::cli
