#include "varve/subscription.hpp"

#include <algorithm>
#include <exception>
#include <string>
#include <thread>
#include <utility>

#include "read/reader_impl.hpp"
#include "read/subscription_impl.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {
constexpr std::chrono::microseconds linger_min{10};
constexpr std::chrono::microseconds linger_max{20'000};

// Calls a handler for what is at `offset`, and turns its exception into an error.
template <class T, class Call>
Result<T> call_guarded([[maybe_unused]] Offset offset, Call call) {
#if defined(__cpp_exceptions)
  // Must not throw: the caller would take that for a lack of memory and call the handler again.
  const auto threw = [&](const char* message) {
    Error error(std::make_error_code(std::errc::operation_canceled));
    (void)guarded([&] {
      std::string context = "the handler threw at offset " + std::to_string(offset.value);
      if (message != nullptr) context.append(": ").append(message);
      error = {error.code(), std::move(context)};
    });
    return error;
  };
  try {
    return call();
  } catch (const std::exception& exception) {
    return threw(exception.what());
  } catch (...) {
    return threw(nullptr);
  }
#else
  return call();
#endif
}
}  // namespace
}  // namespace detail

Subscription::Impl::Impl(std::shared_ptr<detail::LogCore> of, Reader from, RecordHandler to,
                         const SubscribeOptions& how, std::optional<Pin> kept)
    : next(from.next_offset().value),
      core_(std::move(of)),
      reader_(std::move(from)),
      handler_(std::move(to)),
      options_(how),
      pin_(std::move(kept)) {}

Subscription::Impl::~Impl() { stop(); }

Result<void> Subscription::Impl::start() {
  VARVE_TRY_ASSIGN(thread_, detail::ServiceThread::start("varve-subscribe", [this] { run(); }));
  return {};
}

void Subscription::Impl::stop() noexcept {
  if (!here()) return;  // the copy that fork() made has no such thread
  stopping_.store(true);
  core_->marks.appended.notify_all();
  core_->marks.synced.notify_all();
  if (runs_here()) return;  // it ends when the handler is back
  const std::lock_guard lock(stop_mutex_);
  thread_.reset();
}

Result<void> Subscription::Impl::status() const {
  VARVE_TRY(core_->check_here());
  return failure_.happened() ? Result<void>(failure_.cause()) : Result<void>();
}

// Runs for every record, so it has no fence and can miss a waiter that arrives at this moment.
void Subscription::Impl::advance_to(std::uint64_t offset) noexcept {
  if (pin_) pin_->move_to({offset});
  next.store(offset, std::memory_order_release);
  if (offset < awaited_.load(std::memory_order_relaxed)) [[likely]]
    return;
  awaited_.store(no_waiter);
  advanced_.notify_all();
}

Result<void> Subscription::Impl::catch_up(std::uint64_t end, std::chrono::milliseconds timeout) {
  VARVE_TRY(core_->check_here());
  const detail::Deadline deadline = detail::deadline_after(timeout);
  const auto is_reached = [&] { return has_state_.load() && next.load() >= end; };
  const auto refusal = [&](Errc code, const char* what) {
    return Error(code, "the subscription is at offset " + std::to_string(next.load()) + what);
  };
  for (bool registered = false;;) {
    const bool has_ended = !active.load();
    if (is_reached()) return {};
    if (has_ended) {
      VARVE_TRY(status());
      return refusal(Errc::closed, " and has ended");
    }
    if (runs_here())
      return refusal(Errc::invalid_argument, "; its handler cannot wait for a later record");
    if (deadline && std::chrono::steady_clock::now() >= *deadline)
      return refusal(Errc::timed_out, " and has not reached the record yet");
    const std::uint32_t key = advanced_.prepare();
    std::uint64_t lowest = awaited_.load();
    while (end < lowest && !awaited_.compare_exchange_weak(lowest, end)) {
    }
    detail::Deadline until = deadline;
    if (!registered || end < lowest)
      detail::be_called_in(until, std::chrono::milliseconds(1));  // see advance_to()
    if (is_reached() || !active.load())
      advanced_.cancel();
    else
      registered = !advanced_.wait(key, until);
  }
}

void Subscription::Impl::run() noexcept {
  runner_.store(std::this_thread::get_id());
  const detail::ThreadRoleScope role(detail::ThreadRole::application);
  for (;;) {
    Result<Step> step = Step::end;
    const bool came_back = detail::guarded([&] {
      step = drain();
      if (step && *step == Step::go_on) step = wait();
    });
    if (!came_back) {
      const auto met = meet(std::make_error_code(std::errc::not_enough_memory));
      step = met ? Result<Step>(Step::go_on) : met.error();
    }
    if (!step) fail(step.error());
    if (!step || *step == Step::end) break;
  }
  pin_.reset();
  active.store(false);
  advanced_.notify_all();
  if (options_.on_end && !stopping_) (void)detail::guarded([&] { options_.on_end(status()); });
  runner_.store({});  // a later thread may get this id
  if (orphan) detail::dispose_later(orphan);
}

// An application that never asks for status() would not notice that its state falls behind.
void Subscription::Impl::fail(const Error& error) noexcept {
  failure_.set(error);
  if (error == Errc::closed) return;
  (void)detail::guarded([&] {
    core_->events.write_error(detail::events::subscription_failed, error, Offset{next.load()});
  });
}

Result<bool> Subscription::Impl::call_handler() {
  return detail::call_guarded<bool>(reader_.record().offset,
                                    [&] { return handler_(reader_.record()); });
}

// Continues at the checkpoint if that is beyond the next record. One at offset 0 can hold an
// initial state that no record gives.
Result<void> Subscription::Impl::restore_if_behind() {
  const auto is_needed = [from = next.load()](std::uint64_t at) { return at > from || from == 0; };
  if (core_->refresher) VARVE_TRY(core_->refresher->refresh_structure());
  // A checkpoint that is not needed may be damaged.
  tried_ = core_->checkpoint.get();
  if (tried_ && is_needed(tried_->offset)) {
    VARVE_TRY_ASSIGN(auto checkpoint, detail::read_checkpoint(core_));
    if (checkpoint && is_needed(checkpoint->info().offset.value)) {
      const Offset offset = checkpoint->info().offset;
      VARVE_TRY(detail::call_guarded<void>(offset, [&] { return restore_(*checkpoint); }));
      advance_to(offset.value);
      reader_.seek(offset);
    }
  }
  restore_due_ = false;
  if (!has_state_.exchange(true)) advanced_.notify_all();
  return {};
}

// Whether a checkpoint replaces the records that a replay cannot read, or a peer may repair them.
bool Subscription::Impl::can_resume_replay(const Error& error) {
  if (core_->closed.load() || cursor().truncated_at_) return false;
  const bool is_damaged = core_->checkpoint.is_damaged();
  const auto checkpoint = core_->checkpoint.get();
  if (restore_due_ && !is_damaged && checkpoint == tried_) return false;  // the handler's own error
  if (error == Errc::corrupt && core_->options.replicator && !core_->refresher &&
      !core_->failure.happened())
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  else if (error != Errc::offset_out_of_range || !checkpoint || checkpoint->offset <= next.load())
    return false;
  reader_.seek({next.load()});
  return restore_due_ = true;
}

// Hands over all there is.
Result<Subscription::Impl::Step> Subscription::Impl::drain() {
  for (;;) {
    if (restore_due_ && !stopping_) {
      if (const auto restored = restore_if_behind(); !restored) VARVE_TRY(meet(restored.error()));
      continue;
    }
    const std::uint64_t before = next.load();
    while (!stopping_.load(std::memory_order_relaxed) && reader_.advance()) {
      VARVE_TRY_ASSIGN(const bool more, call_handler());
      advance_to(reader_.record().offset.value + 1);
      if (!more) return Step::end;
    }
    if (stopping_) return Step::end;
    if (next.load() != before) delivered_ = true;
    const auto status = reader_.status();
    if (status || status.error() == Errc::closed)
      advance_to(reader_.next_offset().value);  // after a gap, too
    if (status) return Step::go_on;
    VARVE_TRY(meet(status.error()));
  }
}

// Passes over what is lost, if that is wanted. A process that lacks descriptors or memory may have
// some again in a moment.
Result<void> Subscription::Impl::meet(const Error& error) {
  if (restore_ && can_resume_replay(error)) return {};
  if (const auto end = cursor().truncated_at_) {
    if (!options_.skip_lost) return error;
    advance_to(*end);
    reader_.seek({*end});
    return {};
  }
  // What replicas took back is followed by what they put in its place, now or later.
  const bool taken_back = options_.skip_lost && core_->replicated && !core_->failure.happened() &&
                          error == Errc::offset_out_of_range &&
                          next.load() >= core_->marks.start.load(std::memory_order_acquire);
  if ((detail::is_transient(error) || taken_back) && !core_->closed.load()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    reader_.seek({next.load()});
    return {};
  }
  if (!options_.skip_lost) return error;
  if (error == Errc::offset_out_of_range) {
    reader_.seek({core_->marks.start.load(std::memory_order_acquire)});
  } else if (error != Errc::corrupt) {
    return error;
  }
  const std::uint64_t from = next.load();
  const std::uint64_t to = reader_.next_offset().value;
  if (to <= from) return error;  // it does not lead any further
  skipped.fetch_add(to - from, std::memory_order_relaxed);
  advance_to(to);
  return {};
}

Result<Subscription::Impl::Step> Subscription::Impl::wait() {
  const auto linger = std::clamp(options_.linger, detail::linger_min, detail::linger_max);
  if (std::exchange(delivered_, false) && dense_ && !core_->closed.load()) {
    std::this_thread::sleep_for(linger);
    return Step::go_on;
  }
  const auto begin = std::chrono::steady_clock::now();
  if (auto seen = detail::wait_readable(*core_, reader_.next_offset().value, options_.visible,
                                        cursor().truncations_seen(), std::nullopt, &stopping_);
      !seen.has_value())
    VARVE_TRY(meet(seen.error()));
  dense_ = std::chrono::steady_clock::now() - begin < linger;
  return stopping_ ? Step::end : Step::go_on;
}

// ---- the handle --------------------------------------------------------------------------------

Subscription::Subscription(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Subscription::Subscription(Subscription&&) noexcept = default;
Subscription& Subscription::operator=(Subscription&& other) noexcept {
  Subscription taken(std::move(other));
  std::swap(impl_, taken.impl_);  // which ends what was here
  return *this;
}
Subscription::~Subscription() {
  // In a forked child it is left alone: what the parent's thread was about when it was copied
  // nobody knows.
  if (impl_ && !impl_->here()) (void)impl_.release();
  if (!impl_ || !impl_->runs_here()) return;
  Impl& running = *impl_;
  running.stop();
  running.orphan = std::move(impl_);
}

void Subscription::stop() noexcept { impl_->stop(); }

Offset Subscription::next_offset() const noexcept {
  return {impl_->next.load(std::memory_order_acquire)};
}

Result<void> Subscription::wait(Offset offset, std::chrono::milliseconds timeout) const {
  return impl_->catch_up(std::max(offset.value, offset.value + 1), timeout);
}

Result<void> Subscription::catch_up(Offset end, std::chrono::milliseconds timeout) const {
  return impl_->catch_up(end.value, timeout);
}

std::uint64_t Subscription::skipped() const noexcept {
  return impl_->skipped.load(std::memory_order_relaxed);
}

bool Subscription::active() const noexcept { return impl_->here() && impl_->active.load(); }

Result<void> Subscription::status() const { return impl_->status(); }

}  // namespace varve::inline v0
