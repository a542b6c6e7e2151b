// Attach: how an object in Options brings the code of its feature along. Only the constructor of
// that object names the function, so a program that never makes one does not link the feature.
#pragma once

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

struct LogAccess;
using Attach = Result<void> (*)(const LogAccess& writer);

VARVE_EXPORT Result<void> attach_compaction(const LogAccess& writer);
VARVE_EXPORT Result<void> attach_keys(const LogAccess& writer);
VARVE_EXPORT Result<void> attach_replica(const LogAccess& writer);

}  // namespace varve::inline v0::detail
