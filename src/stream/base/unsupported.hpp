// For the checks that protect data. They are sent before the whole cluster has their Feature, and
// are left out only if the receiver does not know them.
#pragma once

#include "stream/base/context.hpp"

namespace varve::inline v0::stream {

// Whether `refusal` of a message of `feature` comes from a node of an earlier release.
inline bool is_unsupported(const Context& context, Feature feature, Errc refusal) {
  return refusal == Errc::invalid_request && !context.supports(feature);
}

}  // namespace varve::inline v0::stream
