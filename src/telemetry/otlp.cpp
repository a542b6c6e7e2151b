// OTLP differs from protobuf's usual JSON: ids are hexadecimal and enumerations are numbers. As
// usual, 64-bit integers are strings.
#include "telemetry/otlp.hpp"

#include <charconv>

#include <nlohmann/json.hpp>

#include "varve/version.hpp"

namespace varve::inline v0::telemetry {
namespace {

using Json = nlohmann::json;

constexpr int span_kind_server = 2;
constexpr int status_code_error = 2;

Json attribute(const char* key, std::string_view value, const char* type = "stringValue") {
  Json entry;
  entry["key"] = key;
  entry["value"][type] = value;
  return entry;
}

Json encode_span(const Span& span) {
  const std::string verb(kind_name(span.kind));
  Json out;
  out["traceId"] = span.trace_id;
  out["spanId"] = span.span_id;
  if (!span.parent_id.empty()) out["parentSpanId"] = span.parent_id;
  out["name"] = span.topic.empty() ? verb : verb + " " + span.topic;
  out["kind"] = span_kind_server;
  out["startTimeUnixNano"] = std::to_string(span.start_unix_ns);
  out["endTimeUnixNano"] = std::to_string(span.end_unix_ns);
  if (!span.error.empty()) out["status"]["code"] = status_code_error;

  Json& all = out["attributes"];
  all.push_back(attribute("messaging.system", "varve"));
  all.push_back(attribute("messaging.operation.name", verb));
  if (!span.topic.empty()) all.push_back(attribute("messaging.destination.name", span.topic));
  if (!span.error.empty()) all.push_back(attribute("error.type", span.error));
  all.push_back(attribute("varve.gateway", span.gateway));
  all.push_back(attribute("varve.operation", span.operation));
  all.push_back(attribute("varve.request.bytes", std::to_string(span.request_bytes), "intValue"));
  all.push_back(attribute("varve.response.bytes", std::to_string(span.response_bytes), "intValue"));
  return out;
}

}  // namespace

std::string encode_spans(const Resource& resource, std::span<const Span> spans) {
  Json request;
  Json& entry = request["resourceSpans"][0];
  Json& attributes = entry["resource"]["attributes"];
  attributes.push_back(attribute("service.name", resource.service_name));
  attributes.push_back(attribute("service.version", VARVE_VERSION_STRING));
  attributes.push_back(attribute("service.instance.id", resource.instance_id));
  Json& scope = entry["scopeSpans"][0];
  scope["scope"]["name"] = "varve";
  scope["scope"]["version"] = VARVE_VERSION_STRING;
  for (const Span& span : spans) scope["spans"].push_back(encode_span(span));
  return request.dump(-1, ' ', false, Json::error_handler_t::replace);  // topics are from clients
}

std::uint64_t rejected_spans(std::string_view response) {
  const Json parsed = Json::parse(response, nullptr, false);
  const auto partial = parsed.find("partialSuccess");
  if (partial == parsed.end()) return 0;
  const auto rejected = partial->find("rejectedSpans");
  if (rejected == partial->end()) return 0;
  if (rejected->is_number_unsigned()) return rejected->get<std::uint64_t>();
  std::uint64_t count = 0;
  if (const auto* const digits = rejected->get_ptr<const std::string*>())
    std::from_chars(digits->data(), digits->data() + digits->size(), count);
  return count;
}

}  // namespace varve::inline v0::telemetry
