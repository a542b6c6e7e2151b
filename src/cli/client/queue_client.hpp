// QueueClient: the requests of varve queue.
#pragma once

#include <string>

#include "admin_client.hpp"
#include "kafka/wire/queues.hpp"

namespace varve::cli {

class QueueClient : public AdminClient {
 public:
  using Queue = wire::VarveQueuesResponse::Queue;
  using AdminClient::AdminClient;

  Result<Queue> describe(const std::string& name);
};

// "WHAT: CAUSE; REMEDY" for the error of a response.
Error queue_error(const std::string& what, wire::Code code, const wire::NullableString& message);

template <class Response>
Result<void> check_queue_response(const Result<Response>& response, const std::string& what) {
  if (!response) return response.error();
  if (response->error == wire::Code::none) return {};
  return queue_error(what, response->error, response->message);
}

}  // namespace varve::cli
