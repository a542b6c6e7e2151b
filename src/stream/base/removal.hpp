// Tells the two meanings of Replication::failure apart.
#pragma once

#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::stream {

// Whether the replica was only removed from its group. A disk can fail with the same code.
inline bool is_removal(const Error& failure) {
  return failure.code() == std::errc::operation_not_permitted &&
         detail::cause_of(failure) == detail::Cause::rejected;
}

}  // namespace varve::inline v0::stream
