#include "telemetry/span.hpp"

namespace varve::inline v0::telemetry {
namespace {

bool is_lower_hex(std::string_view digits) noexcept {
  return digits.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

bool is_valid_id(std::string_view digits) noexcept {
  return is_lower_hex(digits) && digits.find_first_not_of('0') != std::string_view::npos;
}

}  // namespace

std::string_view kind_name(RequestKind kind) noexcept {
  if (kind == RequestKind::produce) return "produce";
  return kind == RequestKind::consume ? "consume" : "other";
}

// VERSION-TRACE-SPAN-FLAGS. A version after 00 may add fields, and version ff is invalid.
std::optional<TraceParent> parse_traceparent(std::string_view header) noexcept {
  constexpr std::size_t size = 55;
  if (header.size() < size || header[2] != '-' || header[35] != '-' || header[52] != '-')
    return std::nullopt;
  const std::string_view version = header.substr(0, 2);
  const std::string_view flags = header.substr(53, 2);
  if (!is_lower_hex(version) || version == "ff" || !is_lower_hex(flags)) return std::nullopt;
  if (header.size() > size && (version == "00" || header[size] != '-')) return std::nullopt;
  const bool sampled = std::string_view("13579bdf").find(flags[1]) != std::string_view::npos;
  const TraceParent parent{header.substr(3, 32), header.substr(36, 16), sampled};
  if (!is_valid_id(parent.trace_id) || !is_valid_id(parent.span_id)) return std::nullopt;
  return parent;
}

}  // namespace varve::inline v0::telemetry
