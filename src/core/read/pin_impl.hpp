// Pin::Impl: a pin's place among those of its log.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "varve/detail/base/process.hpp"
#include "varve/detail/policy/pins.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/pin.hpp"

namespace varve::inline v0 {

struct Pin::Impl {
  // The caller checks afterwards that the log still has the offset.
  Impl(std::shared_ptr<detail::LogCore> of, std::uint64_t offset)
      : core(std::move(of)), place(core->pins.add(offset)) {
    core->locks.await_deletion();
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() {
    if (here()) core->pins.remove(place);
  }

  // In a forked child the log does nothing any more, and somebody may have held the lock when it
  // was copied.
  bool here() const noexcept { return process == detail::process_generation(); }

  std::shared_ptr<detail::LogCore> core;
  detail::Pins::Place place;
  const std::uint32_t process = detail::process_generation();
};

}  // namespace varve::inline v0
