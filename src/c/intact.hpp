// Turns the damage that verify() has found into an error, for C and Python.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "varve/detail/base/error_facts.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::c {

// The error names the first damage that affects records, or else the first of all.
inline Result<void> check_intact(const std::string& directory, const std::vector<Damage>& damage) {
  if (damage.empty()) return {};
  const auto lost = std::find_if(damage.begin(), damage.end(),
                                 [](const Damage& one) { return !one.offsets.empty(); });
  const Damage& named = lost != damage.end() ? *lost : damage.front();
  std::string text = directory + ": " + named.file + ": " + named.what;
  if (damage.size() > 1) text += " (and " + std::to_string(damage.size() - 1) + " more)";
  const Error error(Errc::corrupt, text + "; restore a backup or run `varve salvage`");
  return lost != damage.end() ? detail::with_damage(error, lost->offsets) : error;
}

}  // namespace varve::inline v0::c
