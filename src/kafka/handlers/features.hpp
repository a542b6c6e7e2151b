// Kafka's feature levels, which are constant.
#pragma once

#include "kafka/wire/cluster.hpp"

namespace varve::inline v0::kafka {

// Lists the APIs and features.
void advertise_versions(wire::ApiVersionsResponse& response);

}  // namespace varve::inline v0::kafka
