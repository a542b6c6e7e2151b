// Pin::Impl: a pin's place among those of its log.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "varve/detail/policy/pins.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/pin.hpp"

namespace varve::inline v0 {

struct Pin::Impl {
  // The caller checks afterwards that the log still has the offset.
  Impl(std::shared_ptr<detail::LogCore> of, std::uint64_t offset, bool yields_to_checkpoint = false)
      : core(std::move(of)), place(core->pins.add(offset, yields_to_checkpoint)) {
    core->locks.await_deletion();
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() {
    if (core->here()) core->pins.remove(place);
  }

  std::shared_ptr<detail::LogCore> core;
  detail::Pins::Place place;
};

}  // namespace varve::inline v0
