#include "varve/pin.hpp"

#include <cstdint>
#include <utility>

#include "read/pin_impl.hpp"

namespace varve::inline v0 {

Pin::Pin(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Pin::Pin(Pin&&) noexcept = default;
Pin& Pin::operator=(Pin&&) noexcept = default;
Pin::~Pin() = default;

Offset Pin::offset() const noexcept { return {impl_->place->offset.load()}; }

void Pin::move_to(Offset offset) noexcept {
  if (impl_->core->here()) detail::Pins::move(impl_->place, offset.value);
}

}  // namespace varve::inline v0
