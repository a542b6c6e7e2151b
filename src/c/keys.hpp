// The use of an encryption key as one number.
#pragma once

#include <cstdint>

#include "varve/log.hpp"

namespace varve::inline v0::c {

// Its records, plus one each for the checkpoint and the values.
inline Result<std::uint64_t> uses_of_key(const Log& log, std::uint32_t id) {
  const auto all = log.key_usage();
  if (!all) return all.error();
  std::uint64_t uses = 0;
  for (const KeyUsage& usage : *all)
    if (usage.key.id == id)
      uses += usage.records + (usage.checkpoint ? 1 : 0) + (usage.values ? 1 : 0);
  return uses;
}

}  // namespace varve::inline v0::c
