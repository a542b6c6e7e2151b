// Checked invariants of the broker. They are checked in every build, and never abort.
//
// Code with a Partition or a Store at hand calls its ensure(), which also takes it offline.
#pragma once

#include <string>
#include <string_view>
#include <system_error>

#include "stream/base/context.hpp"

namespace varve::inline v0::stream {

// Unless `holds`, logs the error `invariant_violated` and returns it. The caller must then leave
// out the step that it was about to take, and take the log in `folder` offline. `rule` states what
// should be true. Call it without a lock.
//
// The error is not varve::Errc::corrupt, because the files may be intact.
inline Result<void> check_invariant(const Context& context, std::string_view folder, bool holds,
                                    std::string_view rule) {
  if (holds) return {};
  context.log(LogLevel::error, "invariant_violated", {{"folder", folder}, {"rule", rule}});
  return Error(std::make_error_code(std::errc::state_not_recoverable),
               std::string(folder) + " violates the rule that " + std::string(rule) +
                   "; report this as a bug in varve");
}

}  // namespace varve::inline v0::stream
