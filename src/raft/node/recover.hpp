// Forced recovery for other modules. Not installed.
#pragma once

#include <filesystem>

#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

// Like recover_alone(directory), and the replica continues in an epoch above `floor`. The lost
// members may have used epochs that this replica has never seen.
VARVE_EXPORT Result<void> recover_alone(const std::filesystem::path& directory, Epoch floor);

}  // namespace varve::inline v0::raft
