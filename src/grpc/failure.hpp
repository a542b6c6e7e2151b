// Failure: the status with which a call ends. Handlers throw it.
#pragma once

#include <grpc/status.h>

#include <string>
#include <string_view>

#include "stream/api/common.hpp"

namespace varve::inline v0::grpc {

// Keys of trailing metadata.
inline constexpr const char* field_key = "varve-field";
inline constexpr const char* error_code_key = "varve-error-code";

struct Failure {
  grpc_status_code code = GRPC_STATUS_OK;
  std::string field{};
  std::string message{};
  stream::Errc cause = stream::Errc::none;
};

Failure invalid(std::string field, std::string message);

// `field` is named only if the request is at fault.
Failure to_failure(const stream::Status& status, std::string field);
void require_ok(const stream::Status& status, std::string field);

// Protobuf's strings must be UTF-8, or a client rejects the whole response.
std::string to_utf8(std::string_view text);

// User text for a message: in quotes, shortened, and in printable ASCII.
std::string in_quotes(std::string_view text);

}  // namespace varve::inline v0::grpc
