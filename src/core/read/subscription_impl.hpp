// Subscription::Impl: a reader and the thread that it is read on.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "varve/checkpoint.hpp"
#include "varve/detail/base/event_count.hpp"
#include "varve/detail/base/failure.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/error.hpp"
#include "varve/pin.hpp"
#include "varve/reader.hpp"
#include "varve/subscription.hpp"

namespace varve::inline v0 {

struct Subscription::Impl {
  Impl(std::shared_ptr<detail::LogCore> of, Reader from, RecordHandler to,
       const SubscribeOptions& how, std::optional<Pin> kept);
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl();

  // Makes it a subscription of Log::replay. To be called before start().
  void restore_with(RestoreHandler restore) noexcept {
    restore_ = std::move(restore);
    restore_due_ = true;
    has_state_ = false;
  }
  Result<void> start();
  void stop() noexcept;
  bool here() const noexcept { return core_->here(); }
  bool runs_here() const noexcept { return runner_.load() == std::this_thread::get_id(); }

  std::atomic<std::uint64_t> next;
  std::atomic<std::uint64_t> skipped{0};
  std::atomic<bool> active{true};
  std::unique_ptr<Impl> orphan{};  // itself, once its handler has destroyed the Subscription

  Result<void> status() const;
  Result<void> catch_up(std::uint64_t end, std::chrono::milliseconds timeout);

 private:
  enum class Step : std::uint8_t { go_on, end };

  static constexpr std::uint64_t no_waiter = ~std::uint64_t{0};

  void run() noexcept;
  void advance_to(std::uint64_t offset) noexcept;
  void fail(const Error& error) noexcept;
  Result<Step> drain();
  Result<void> meet(const Error& error);
  Result<Step> wait();
  Result<bool> call_handler();
  Result<void> restore_if_behind();
  bool can_resume_replay(const Error& error);
  const Reader::Impl& cursor() const noexcept { return *reader_.impl_; }

  std::shared_ptr<detail::LogCore> core_;
  Reader reader_;
  RecordHandler handler_;
  RestoreHandler restore_{};
  bool restore_due_ = false;
  std::optional<detail::CheckpointMeta> tried_{};  // by the last restore
  SubscribeOptions options_;
  std::optional<Pin> pin_;
  bool delivered_ = false;  // since the last wait
  bool dense_ = false;      // the last sleep ended within SubscribeOptions::linger
  std::atomic<bool> stopping_{false};
  std::atomic<bool> has_state_{true};              // false until a replay's first restore is over
  std::atomic<std::uint64_t> awaited_{no_waiter};  // the lowest end that catch_up() waits for
  detail::EventCount advanced_{};
  std::atomic<std::thread::id> runner_{};
  detail::Failure failure_{};
  std::mutex stop_mutex_;
  std::unique_ptr<detail::ServiceThread> thread_{};  // ends before all of the above
};

}  // namespace varve::inline v0
