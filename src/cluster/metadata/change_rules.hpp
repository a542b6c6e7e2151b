// The invariants that every change of the metadata keeps. They do not depend on the planner.
#pragma once

#include <string_view>

#include "cluster/metadata/metadata.hpp"

namespace varve::inline v0::cluster {

// Returns the first rule that the changes would break, or an empty text.
VARVE_EXPORT std::string_view find_broken_rule(const Metadata& before, const Changes& changes);

}  // namespace varve::inline v0::cluster
