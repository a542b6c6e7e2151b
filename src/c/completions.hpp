// varve_completions: a HandlerQueue whose handlers only store their results.
#pragma once

#include <cstdint>
#include <deque>
#include <utility>

#include "varve/c.h"
#include "varve/handler_queue.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

struct varve_completions {  // NOLINT(readability-identifier-naming): c.h names it
  using Offsets = varve::Result<varve::OffsetRange>;

  auto append_handler(std::uint64_t tag) {
    return queue.wrap([this, tag](const Offsets& offsets) { results.emplace_back(tag, offsets); });
  }

  auto watch_handler(std::uint64_t tag) {
    return queue.wrap([this, tag](const varve::Result<void>& ready) {
      results.emplace_back(tag, ready ? Offsets(varve::OffsetRange{}) : Offsets(ready.error()));
    });
  }

  varve::HandlerQueue queue;
  std::deque<std::pair<std::uint64_t, Offsets>> results{};  // with their tags
};
