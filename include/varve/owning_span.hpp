// OwningSpan: what an accessor of a temporary returns in place of a span.
#pragma once

#include <memory>
#include <span>
#include <utility>

#include "varve/export.hpp"

namespace varve::inline v0 {

// A span that keeps its elements alive. Copies share them. A plain span that is made from it does
// not keep them alive.
template <class T>
class OwningSpan : public std::span<const T> {
 public:
  // `range` is contiguous, and not null.
  template <class Range>
  explicit OwningSpan(std::shared_ptr<Range> range) noexcept
      : std::span<const T>(*range), owner_(std::move(range)) {}

 private:
  std::shared_ptr<const void> owner_;
};

}  // namespace varve::inline v0
