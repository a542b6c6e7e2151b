// Finding: one thing that is wrong with a broker or its cluster. docs/operations/health.md lists
// the checks.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace varve::inline v0::stream {

// The number is on the wire.
enum class Severity : std::uint8_t {
  warning,  // clients are served, but that may end or something is held back
  error,    // clients fail or wait, or the next fault can stop them
};

constexpr std::string_view to_text(Severity severity) {
  return severity == Severity::error ? "error" : "warning";
}

// A kind of finding. Scripts and alerts match its name, so that never changes.
struct Check {
  std::string_view name{};
  Severity severity = Severity::error;
};

// What a finding is about. Members that do not apply keep their defaults.
struct FindingScope {
  std::string topic{};
  std::int32_t partition = -1;
  std::string group{};

  friend auto operator<=>(const FindingScope&, const FindingScope&) = default;
};

// What stays the same while a finding lasts.
struct FindingKey {
  std::string check{};
  std::int32_t node = -1;
  std::string topic{};
  std::string group{};

  friend auto operator<=>(const FindingKey&, const FindingKey&) = default;
};

struct Finding {
  Finding() = default;
  // Both texts are for people: one line each, in lower case and without a full stop.
  Finding(const Check& kind, std::string cause_text, std::string remedy_text,
          FindingScope about = {})
      : check(kind.name),
        severity(kind.severity),
        cause(std::move(cause_text)),
        remedy(std::move(remedy_text)),
        scope(std::move(about)) {}

  std::string check{};  // a name, so that a node can pass on the findings of a later release
  Severity severity = Severity::error;
  std::string cause{};
  std::string remedy{};
  FindingScope scope{};
  std::int32_t node = -1;  // that has the fault, or -1; the diagnosis sets it for a FindingSource

  // The members below are not sent between nodes.

  // How long it has lasted at least. The diagnosis raises it to the time for which it has seen it.
  std::chrono::milliseconds age{0};
  // For what a routine change causes too: at a lower age and without a cause, it is a warning.
  std::chrono::milliseconds grace{0};
  std::optional<FindingKey> caused_by{};  // a finding that is itself the consequence of none
  bool stops_serving = false;             // of a FindingSource: its node is not ready

  FindingKey key() const { return {check, node, scope.topic, scope.group}; }
  friend bool operator==(const Finding&, const Finding&) = default;
};
using Findings = std::vector<Finding>;

}  // namespace varve::inline v0::stream
