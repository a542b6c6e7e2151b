// What varve node and varve partition share. They connect to a node's cluster listener.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "cli/command_line.hpp"
#include "report.hpp"
#include "varve/cluster/admin.hpp"

namespace varve::cli {

using AdminAction = std::function<Result<void>(const cluster::Admin&, Report&)>;

// Adds the argument ADDRESS, --json and the connection flags, and makes `run` the action. Call it
// before adding other arguments.
void on_admin(Command& command, AdminAction run);

// Prints the progress until no replica is moving and `is_done` agrees. Fails if a move waits for
// a node that stays down, or if `check` fails at the end.
Result<void> wait_for_moves(
    const cluster::Admin& admin, Report& report,
    const std::function<bool(const cluster::ClusterDescription&)>& is_done = nullptr,
    const std::function<Result<void>()>& check = nullptr);

inline Json node_json(std::int32_t id) { return id < 0 ? Json() : Json(id); }

}  // namespace varve::cli
