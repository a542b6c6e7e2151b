// Makes a message name a file or peer exactly once. An application's StorageBackend may or may not name it,
// so these functions look at the text. Only the wording depends on what they find.
#pragma once

#include <string>

#include "varve/detail/base/error_facts.hpp"
#include "varve/error.hpp"

namespace varve::inline v0::detail {

inline Error located_at(const Error& error, const std::string& place) {
  return error.context().starts_with(place) ? error : prefixed(place + ": ", error);
}

inline Error with_name(const Error& error, const std::string& name) {
  if (error.context().find(name) != std::string::npos) return error;
  return {error.code(), name + " (" + error.context() + ")"};
}

// The `what` of the context "name: what"; all of any other context.
inline std::string without_name(const std::string& context, const std::string& name) {
  return context.starts_with(name + ": ") ? context.substr(name.size() + 2) : context;
}

}  // namespace varve::inline v0::detail
