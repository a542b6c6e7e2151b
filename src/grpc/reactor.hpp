// varve.v1.Broker as a service of gRPC's callback API.
#pragma once

#include <grpcpp/impl/service_type.h>

#include <memory>

#include "grpc/context.hpp"

namespace varve::inline v0::grpc {

std::unique_ptr<::grpc::Service> make_service(Context& context);

}  // namespace varve::inline v0::grpc
