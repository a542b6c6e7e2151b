// Subscriptions: a log's records handed to a function as they come.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/record.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

class [[nodiscard]] Subscription;  // here, because gcc 12 refuses it beside VARVE_EXPORT

// Called with one record after the other, in order of their offsets, on the subscription's own
// thread; the record is valid during the call. Returns whether it wants more. It may append, to
// this log too, and destroy its own subscription, which makes that call the last.
using RecordHandler = std::function<bool(const RecordView&)>;

struct SubscribeOptions {
  Visible visible = Visible::acknowledged;

  // While records arrive at shorter intervals than this, a subscriber that has caught up pauses for
  // this long, so that no append has to wake it. They reach it at most this late. Otherwise it
  // sleeps until the next append. Clamped to 10 us to 20 ms.
  std::chrono::microseconds linger{200};

  // Pass over records that were truncated before they were handed over, or are damaged, instead of
  // ending. After what replicas took back (Visible::appended) it goes on with the next offset.
  // If Log::truncate_suffix removes records that were delivered, it resumes at the new end, so
  // offsets repeat with a higher epoch.
  bool skip_lost = false;

  // Whether a Pin protects the records that were not delivered yet, so that a handler that is stuck
  // makes the log grow. True needs a log that is open for writing. nullopt: it does in such a log,
  // unless `skip_lost` is set, but lets a checkpoint overtake Log::replay, which restores that.
  std::optional<bool> pin{};

  // Called once with status() when the subscription ends, unless stop() or its destructor has ended
  // it. It runs on the subscription's thread, and may destroy the Subscription. Exceptions that it
  // throws are ignored.
  std::function<void(const Result<void>&)> on_end{};
};

// A subscriber, at its own pace: it reads the log as a Reader does, history first, so neither
// appends nor other subscribers wait for it. Costs a thread. Destroying it ends it, after the call
// of the handler that is under way. Any thread. In a forked child it has ended with
// Errc::closed, and neither it nor the handler is ever destroyed.
class VARVE_EXPORT Subscription {
 public:
  // What was moved from can be assigned to and destroyed, nothing else.
  Subscription(Subscription&&) noexcept;
  Subscription& operator=(Subscription&&) noexcept;
  ~Subscription();

  // Returns once the handler is not called any more. In the handler it returns at once, and this
  // call was the last.
  void stop() noexcept;

  // All records below it were handed over, or passed over.
  Offset next_offset() const noexcept;

  // Waits until the handler has returned for the record at `offset`, or a checkpoint or a gap has
  // taken the subscription past it. The caller then sees what the handler has written. A `timeout`
  // of zero only checks. Errors: Errc::timed_out; if the subscription has ended before that record,
  // the error of status() or else Errc::closed; Errc::invalid_argument inside the handler, which
  // would wait for itself.
  Result<void> wait(Offset offset, std::chrono::milliseconds timeout) const;

  // Like wait(), for all records below `end`, such as the result of Log::read_barrier. After
  // Log::replay it also waits for the first restore, even if `end` is 0.
  Result<void> catch_up(Offset end, std::chrono::milliseconds timeout) const;

  // How many were passed over.
  std::uint64_t skipped() const noexcept;

  // Whether it goes on.
  bool active() const noexcept;

  // Why it ended: fine if the handler or stop() wanted so, or if it goes on; Errc::closed when all
  // was handed over of a log that was closed; otherwise what reading met, or ECANCELED if the
  // handler threw. Its context then contains the exception's message. Errors other than
  // Errc::closed are also logged as `subscription_failed`.
  Result<void> status() const;

 private:
  friend class Log;
  struct Impl;
  explicit Subscription(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0
