#include "http/failure.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/missing_offsets.hpp"

namespace varve::inline v0::http {
namespace {

unsigned status_for(stream::Errc code) {
  switch (code) {
    case stream::Errc::unknown_topic_or_partition:
    case stream::Errc::group_id_not_found:
    case stream::Errc::broker_id_not_registered:
      return 404;
    case stream::Errc::topic_already_exists:
    case stream::Errc::non_empty_group:
    case stream::Errc::policy_violation:
    case stream::Errc::reassignment_in_progress:
    case stream::Errc::no_reassignment_in_progress:
      return 409;
    case stream::Errc::message_too_large:
      return 413;
    case stream::Errc::offset_out_of_range:
      return 416;
    case stream::Errc::corrupt_message:
    case stream::Errc::unknown_server_error:
      return 500;
    case stream::Errc::storage_error:
    case stream::Errc::broker_not_available:
    case stream::Errc::not_controller:
    case stream::Errc::not_enough_replicas_after_append:
      return 503;
    default:
      return stream::is_retriable(code) ? 503 : 400;
  }
}

}  // namespace

Failure::Failure(const stream::Status& failed, std::string at)
    : Failure(status_for(failed.code), std::string(stream::to_text(failed.code)), failed.message,
              std::move(at)) {
  if (failed.code == stream::Errc::unknown_topic_or_partition) code = "unknown_topic";
  if (failed.code == stream::Errc::broker_id_not_registered) code = "unknown_node";
  if (message.empty()) message = stream::make_error_code(failed.code).message();
}

void Failure::advise(std::string_view advice) {
  remedy = advice;
  message += "; " + remedy;
}

Json Failure::to_json() const {
  Json error = {{"code", code}, {"message", message}};
  if (!field.empty()) error["field"] = field;
  if (!remedy.empty()) error["remedy"] = remedy;
  if (bounds) {
    error["partition"] = bounds->partition;
    error["start_offset"] = bounds->start;
    error["end_offset"] = bounds->end;
  }
  return {{"error", std::move(error)}};
}

Failure invalid_field(std::string_view field, std::string_view why) {
  return {400, "invalid_request", fmt::format("{} {}", in_quotes(field), why),
          std::string(field.substr(0, 255))};
}

Failure outside_partition(std::int64_t offset, const PartitionBounds& bounds, std::string field,
                          std::string_view advice) {
  Failure failure({stream::Errc::offset_out_of_range,
                   fmt::format("partition {}: {}", bounds.partition,
                               common::missing_offsets(offset, bounds.start, bounds.end))},
                  std::move(field));
  failure.bounds = bounds;
  failure.advise(advice);
  return failure;
}

Failure read_failure(const stream::Status& status) {
  Failure failure(status);
  if (status.damaged)
    failure.advise(
        fmt::format("to go on, read the partition with from={}", status.damaged->end.value));
  return failure;
}

void require_ok(const stream::Status& status) {
  if (!status.ok()) throw Failure(status);
}

std::string to_line(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + '\n';
}

std::string in_quotes(std::string_view text) {
  constexpr std::size_t shown = 255;
  return fmt::format("'{}{}'", text.substr(0, shown), text.size() > shown ? "..." : "");
}

}  // namespace varve::inline v0::http
