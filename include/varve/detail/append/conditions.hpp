// The conditions of an append: AppendOptions::expected_end and expected_epoch.
#pragma once

#include <string>

#include "varve/detail/base/error_facts.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

inline bool is_conditional(const AppendOptions& options) noexcept {
  return options.expected_end || options.expected_epoch;
}

// Returns Errc::conflict unless the conditions hold for an append at `end` in `epoch`.
inline Result<void> check_conditions(const AppendOptions& options, Offset end, Epoch epoch) {
  if (options.expected_epoch && *options.expected_epoch != epoch)
    return make_error(Errc::conflict,
                      "expected_epoch is " + std::to_string(options.expected_epoch->value) +
                          " but the log is in epoch " + std::to_string(epoch.value) +
                          "; read the log again before you retry",
                      {.actual_end = end});
  if (options.expected_end && *options.expected_end != end)
    return make_error(Errc::conflict,
                      "expected_end is " + std::to_string(options.expected_end->value) +
                          " but the log ends at " + std::to_string(end.value) +
                          "; read up to there before you retry",
                      {.actual_end = end});
  return {};
}

}  // namespace varve::inline v0::detail
