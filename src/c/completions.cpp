// Completions of the C API. append.cpp and reader.cpp start the operations.
#include "c/completions.hpp"

#include <utility>

#include "c/status.hpp"

namespace c = varve::c;

VARVE_C_EXPORT int varve_completions_open(varve_completions** completions, int* descriptor) {
  if (completions != nullptr) *completions = nullptr;
  if (completions == nullptr || descriptor == nullptr)
    return c::fail_null(__func__, "completions and descriptor");
  return c::shielded([&]() -> int {
    auto queue = varve::HandlerQueue::open();
    if (!queue) return c::fail(queue.error());
    *completions = new varve_completions{std::move(*queue)};
    *descriptor = (*completions)->queue.descriptor();
    return VARVE_OK;
  });
}

VARVE_C_EXPORT void varve_completions_close(varve_completions* completions) { delete completions; }

VARVE_C_EXPORT int varve_completions_next(varve_completions* completions,
                                          varve_completion* completion) {
  if (completions == nullptr || completion == nullptr)
    return c::fail_null(__func__, "completions and completion");
  return c::shielded([&]() -> int {
    if (completions->results.empty()) {
      if (const int status = c::status_of(completions->queue.run())) return status;
      if (completions->results.empty()) return VARVE_END;
    }
    const auto& [tag, offsets] = completions->results.front();
    *completion = {tag, offsets ? offsets->begin.value : 0, c::status_of(offsets)};
    completions->results.pop_front();
    return VARVE_OK;
  });
}
