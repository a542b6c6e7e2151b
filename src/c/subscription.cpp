// Subscriptions of the C API.
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/handlers.hpp"
#include "c/start_gate.hpp"
#include "c/status.hpp"

struct varve_subscription {  // NOLINT(readability-identifier-naming): c.h names it
  std::optional<varve::Subscription> running;  // set before the application sees it
};

namespace varve::inline v0::c {
namespace {

RecordHandler adapt(varve_record_handler handle, void* context, const StartGate& gate) {
  return [call = RecordCall(handle, context), pass = gate.waiter(),
          first = true](const RecordView& record) mutable {
    if (std::exchange(first, false)) pass();
    return call(record);
  };
}

RestoreHandler adapt(varve_restore_handler restore, void* context, const StartGate& gate) {
  return [restore, context, pass = gate.waiter()](CheckpointReader& reader) {
    pass();
    return call_restore(restore, context, reader);
  };
}

}  // namespace
}  // namespace varve::inline v0::c

namespace c = varve::c;

VARVE_C_EXPORT int varve_subscribe(const varve_log* log, uint64_t from, uint32_t flags,
                                   varve_restore_handler restore, varve_record_handler handle,
                                   void* context, varve_subscription** subscription) {
  if (subscription != nullptr) *subscription = nullptr;
  if (log == nullptr || handle == nullptr || subscription == nullptr)
    return c::fail_null(__func__, "log, handle and subscription");
  return c::shielded([&]() -> int {
    constexpr uint32_t no_pin = VARVE_SUBSCRIBE_NO_PIN;
    const auto visible = c::visible_of(flags & ~no_pin);
    if (!visible) return c::fail(visible.error());
    varve::SubscribeOptions options{.visible = *visible};
    if ((flags & no_pin) != 0) options.pin = false;
    auto made = std::make_unique<varve_subscription>();
    const c::StartGate gate;
    const varve::RecordHandler apply = c::adapt(handle, context, gate);
    auto started = restore == nullptr
                       ? log->log.subscribe({from}, apply, options)
                       : log->log.replay({from}, c::adapt(restore, context, gate), apply, options);
    if (!started) return c::fail(started.error());
    made->running = std::move(*started);
    *subscription = made.release();
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_subscription_status(const varve_subscription* subscription) {
  if (subscription == nullptr) return c::fail_null(__func__, "subscription");
  return c::shielded([&]() -> int {
    if (subscription->running->active()) return VARVE_OK;
    const int status = c::status_of(subscription->running->status());
    return status == VARVE_OK ? VARVE_END : status;
  });
}

VARVE_C_EXPORT int varve_subscription_wait(const varve_subscription* subscription,
                                           int64_t timeout_ms) {
  using std::chrono::milliseconds;
  if (subscription == nullptr) return c::fail_null(__func__, "subscription");
  const int waited = c::shielded([&]() -> int {
    // No subscription gets that far, so only its end or the timeout ends the wait.
    const auto ended = subscription->running->wait(
        varve::offset_max, timeout_ms < 0 ? milliseconds::max() : milliseconds(timeout_ms));
    return !ended && ended.error() == varve::Errc::invalid_argument ? c::fail(ended.error())
                                                                    : VARVE_OK;
  });
  return waited == VARVE_OK ? varve_subscription_status(subscription) : waited;
}

VARVE_C_EXPORT void varve_subscription_close(varve_subscription* subscription) {
  delete subscription;
}
