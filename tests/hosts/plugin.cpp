// A plugin with its own copy of varve. It maps no file, so it installs no signal handler.
#include <future>

#include "varve/log.hpp"
#include "varve/memory_storage.hpp"

// Returns 0 once a watch has fired. A second watch is still pending when it is destroyed.
extern "C" __attribute__((visibility("default"))) int use_log() {
  varve::Log log = varve::Log::open(varve::make_memory_storage()).value();
  std::promise<bool> readable;
  const varve::Watch first =
      log.watch({0}, [&](const auto& result) { readable.set_value(result.has_value()); }).value();
  const varve::Watch second = log.watch({1}, [](const auto&) {}).value();
  log.append({.value = varve::bytes("record")}).value();
  return readable.get_future().get() ? 0 : 1;
}
