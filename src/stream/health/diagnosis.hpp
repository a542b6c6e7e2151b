// The diagnosis of a broker or its cluster. Gateways and metrics present these results, and infer
// nothing themselves. See docs/internals/diagnosis.md.
#pragma once

#include <string>
#include <string_view>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

// "CAUSE; REMEDY" if the state of the cluster makes this node fail requests, or else empty. It names
// nothing, so a client may see it before its login.
VARVE_EXPORT std::string outage_of(const ClusterView& view);

// Why this node should get no clients, or empty. It names nothing either.
VARVE_EXPORT std::string why_not_ready(Service& service);

// The nodes with their health. A single broker is a cluster of one.
VARVE_EXPORT ClusterView describe_nodes(Service& service);

// What this node knows without asking: its own findings, and those that the others have last sent.
// They have their ages, and are grouped by cause.
VARVE_EXPORT Findings known_findings(Service& service);

// For whatever presents findings. From now on their ages stay current, and a single broker tests its disk.
VARVE_EXPORT void watch_findings(Service& service);

// What requests to the leaders, the coordinator and a single broker's disk add to that. Whatever
// does not respond within `probe_patience` is a finding. `service` must forward requests, and live
// until it is closed.
inline constexpr Millis probe_patience{7000};
VARVE_EXPORT void probe_findings(Service& service, Done<Findings> done);

// Both.
VARVE_EXPORT void diagnose(Service& service, Done<Findings> done);

// Sets Finding::caused_by of the symptoms, and moves each behind its cause.
VARVE_EXPORT void group_by_cause(Findings& all);

// Keeps the first findings of each check. The last of those then says how many are left out.
VARVE_EXPORT Findings abridged(Findings all, std::size_t per_check = 10);

}  // namespace varve::inline v0::stream
