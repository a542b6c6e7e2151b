// A broker that is not part of a cluster.
#pragma once

#include <memory>

#include "stream/api/service.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// The Service owns its node. Errors: those of Broker::open().
VARVE_EXPORT Result<std::shared_ptr<Service>> open_local_node(std::shared_ptr<Volume> volume,
                                                              BrokerOptions options);

}  // namespace varve::inline v0::stream
