// Note: an entry without records or an offset, whose content belongs to the log's owner.
#pragma once

#include <string>

#include "varve/types.hpp"

namespace varve::inline v0::raft {

struct Note {
  Epoch epoch{};  // of the leader that appends it
  std::string content{};
};

}  // namespace varve::inline v0::raft
