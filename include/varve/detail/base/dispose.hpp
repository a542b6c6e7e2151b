// Disposal: ends a handle that is destroyed on a thread which its shutdown would wait for.
#pragma once

#include <memory>
#include <utility>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/thread_role.hpp"
#include "varve/export.hpp"

namespace varve::inline v0::detail {

// Its destructor does the work.
struct Disposal {
  virtual ~Disposal() = default;
  Disposal* next = nullptr;
};

// The thread `varve-dispose` destroys these in the order of the calls. exit() waits for it.
VARVE_EXPORT void queue_disposal(std::unique_ptr<Disposal> disposal) noexcept;

// Waits for the disposals that were queued so far, if the caller has ThreadRole::application.
// Returns false if it has another role, or if this process has never queued one.
VARVE_EXPORT bool await_disposals() noexcept;

struct NothingToFinish {
  void operator()(const auto&) const noexcept {}
};

// Empties the smart pointer `owner`. The disposal thread calls finish(*owner) and releases it.
// Without memory the object is leaked.
template <class Owner, class Finish = NothingToFinish>
void dispose_later(Owner& owner, Finish finish = {}) noexcept {
  struct Owned final : Disposal {
    Owned(Owner& from, Finish how) noexcept : object(std::move(from)), last_step(how) {}
    ~Owned() override {
      (void)guarded([this] { last_step(*object); });
    }
    Owner object;
    Finish last_step;
  };
  if (!guarded([&] { queue_disposal(std::make_unique<Owned>(owner, finish)); }))
    std::construct_at(&owner);
}

// For the destructor of a handle, whose `owner` may be null. On an application's thread it calls
// finish(*owner) while handlers can still reach the handle. Elsewhere it is dispose_later().
template <class Owner, class Finish = NothingToFinish>
void dispose(Owner& owner, Finish finish = {}) noexcept {
  if (!owner) return;
  if (thread_role() != ThreadRole::application) return dispose_later(owner, finish);
  (void)guarded([&] { finish(*owner); });
}

}  // namespace varve::inline v0::detail
