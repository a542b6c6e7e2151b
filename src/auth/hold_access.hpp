// Who may see what keeps a node's disk, for every gateway. `caller` has allows(operation, type, name).
#pragma once

#include "stream/api/holds.hpp"
#include "varve/auth/acl.hpp"

namespace varve::inline v0::auth {

// The holds stay in the list, so that it still accounts for the disk. An owner can name the topic.
void hide_denied_holds(const auto& caller, stream::Holds& all) {
  for (stream::Hold& one : all) {
    if (one.kind == stream::HoldKind::queue &&
        !caller.allows(Operation::describe, ResourceType::group, one.owner))
      one.owner.clear();
    if (caller.allows(Operation::describe, ResourceType::topic, one.topic)) continue;
    one.topic.clear();
    one.owner.clear();
  }
}

}  // namespace varve::inline v0::auth
