// The work of the node that has the most complete metadata in a declared restore.
#pragma once

#include <map>

#include "cluster/node/restore/restored_files.hpp"

namespace varve::inline v0::cluster {

// Chooses and aligns the copies that `nodes` have reported. It then makes this node the only voter
// of the next generation of the metadata, and stores the plan that it must write as the controller.
// After an error it can be repeated. For the strand; `own` must stay unchanged until `done` runs.
void lead_restore(NodeCore& core, const DirectorySurvey& own,
                  const std::map<NodeId, StartState>& nodes, Done<Result<Identity>> done);

}  // namespace varve::inline v0::cluster
