// The Service of a single node.
#pragma once

#include <memory>

#include "stream/api/service.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// Errors: those of Broker::open().
VARVE_EXPORT Result<std::shared_ptr<Service>> open_local_service(std::shared_ptr<Volume> volume,
                                                                 BrokerOptions options);

}  // namespace varve::inline v0::stream
