// The failure of a replica that lacks entries which another member knows it had stored.
#pragma once

#include <string>

#include "varve/result.hpp"

namespace varve::inline v0::raft {

// A part of the error's context, which the replica also stores.
inline constexpr const char* old_copy_cause =
    "its directory is an old copy, or its disk has lost synced data";

inline bool is_old_copy(const Error& error) {
  return error == Errc::corrupt && error.context().find(old_copy_cause) != std::string::npos;
}

}  // namespace varve::inline v0::raft
