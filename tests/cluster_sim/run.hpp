// Runs one plan.
#pragma once

#include <filesystem>

#include "cluster_sim/plan.hpp"

namespace varve::cluster_sim {

// Ends the process with the outcome.
[[noreturn]] void run(const Plan& plan, const std::filesystem::path& directory);

}  // namespace varve::cluster_sim
