#include "grpc/failure.hpp"

#include <iterator>
#include <utility>

#include "common/utf8.hpp"

namespace varve::inline v0::grpc {
namespace {

grpc_status_code status_code_of(stream::Errc code) {
  using Code = stream::Errc;
  switch (code) {
    case Code::unknown_topic_or_partition:
    case Code::unknown_topic_id:
    case Code::group_id_not_found:
      return GRPC_STATUS_NOT_FOUND;
    case Code::topic_already_exists:
      return GRPC_STATUS_ALREADY_EXISTS;
    case Code::offset_out_of_range:
      return GRPC_STATUS_OUT_OF_RANGE;
    case Code::corrupt_message:
      return GRPC_STATUS_DATA_LOSS;
    case Code::policy_violation:
      return GRPC_STATUS_RESOURCE_EXHAUSTED;
    case Code::out_of_order_sequence_number:
    case Code::invalid_producer_epoch:
    case Code::invalid_txn_state:
    case Code::illegal_generation:
    case Code::unknown_member_id:
    case Code::rebalance_in_progress:
      return GRPC_STATUS_FAILED_PRECONDITION;
    case Code::broker_not_available:
    case Code::storage_error:
    case Code::not_controller:
    case Code::not_enough_replicas_after_append:
      return GRPC_STATUS_UNAVAILABLE;
    case Code::unknown_server_error:
      return GRPC_STATUS_INTERNAL;
    default:
      return stream::is_retriable(code) ? GRPC_STATUS_UNAVAILABLE : GRPC_STATUS_INVALID_ARGUMENT;
  }
}

}  // namespace

Failure invalid(std::string field, std::string message) {
  return {GRPC_STATUS_INVALID_ARGUMENT, std::move(field), std::move(message)};
}

Failure to_failure(const stream::Status& status, std::string field) {
  const grpc_status_code code = status_code_of(status.code);
  if (code == GRPC_STATUS_UNAVAILABLE || code == GRPC_STATUS_INTERNAL ||
      code == GRPC_STATUS_DATA_LOSS)
    field.clear();
  return {code, std::move(field),
          status.message.empty() ? make_error_code(status.code).message() : status.message,
          status.code};
}

void require_ok(const stream::Status& status, std::string field) {
  if (!status.ok()) throw to_failure(status, std::move(field));
}

std::string to_utf8(std::string_view text) {
  if (varve_utf8::is_valid(text.begin(), text.end())) return std::string(text);
  std::string valid;
  // The padding keeps older versions of the library from throwing at a truncated last character.
  const std::string padded = std::string(text) + ' ';
  varve_utf8::replace_invalid(padded.begin(), padded.end(), std::back_inserter(valid));
  if (valid.ends_with(' ')) valid.pop_back();
  return valid;
}

std::string in_quotes(std::string_view text) {
  constexpr std::size_t size_max = 255;
  std::string shown = "'";
  for (const char c : text.substr(0, size_max)) shown += c >= ' ' && c <= '~' ? c : '?';
  return shown + (text.size() > size_max ? "...'" : "'");
}

}  // namespace varve::inline v0::grpc
