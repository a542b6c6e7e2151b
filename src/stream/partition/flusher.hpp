// Flusher: syncs the logs of a single node's partitions.
#pragma once

#include <utility>

#include "stream/base/context.hpp"

namespace varve::inline v0::stream {

// One for each broker.
class Flusher {
 public:
  explicit Flusher(Context& context) : context_(context) {}

  void start(Task sync) { context_.executor.post_flush(std::move(sync)); }

 private:
  Context& context_;
};

}  // namespace varve::inline v0::stream
