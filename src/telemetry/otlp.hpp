// The JSON encoding of OTLP's trace service.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "telemetry/span.hpp"

namespace varve::inline v0::telemetry {

// The process that the spans come from.
struct Resource {
  std::string service_name{};
  std::string instance_id{};
};

// An ExportTraceServiceRequest.
std::string encode_spans(const Resource& resource, std::span<const Span> spans);

// The number of spans that an ExportTraceServiceResponse rejects; 0 for any other text.
std::uint64_t rejected_spans(std::string_view response);

}  // namespace varve::inline v0::telemetry
