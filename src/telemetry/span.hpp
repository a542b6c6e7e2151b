// Span: one traced request. TraceParent: the W3C header that names its parent.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/stream/observer.hpp"

namespace varve::inline v0::telemetry {

using RequestKind = stream::CompletedRequest::Kind;

// "produce", "consume" or "other".
std::string_view kind_name(RequestKind kind) noexcept;

// The views point into the header.
struct TraceParent {
  std::string_view trace_id{};
  std::string_view span_id{};
  bool sampled = false;
};

// Returns nullopt if the header is invalid, in which case the request starts a new trace.
std::optional<TraceParent> parse_traceparent(std::string_view header) noexcept;

// Ids are lower-case hexadecimal: 32 digits for a trace, 16 for a span.
struct Span {
  std::string trace_id{};
  std::string span_id{};
  std::string parent_id{};  // empty if the span starts its trace
  RequestKind kind = RequestKind::other;
  std::string gateway{};
  std::string operation{};
  std::string topic{};
  std::string error{};
  std::int64_t start_unix_ns = 0;
  std::int64_t end_unix_ns = 0;
  std::uint64_t request_bytes = 0;
  std::uint64_t response_bytes = 0;
};

}  // namespace varve::inline v0::telemetry
