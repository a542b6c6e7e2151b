#include "read/watch.hpp"

#include <cstdint>
#include <mutex>
#include <utility>

#include "read/reader_impl.hpp"
#include "varve/detail/base/per_process.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/base/thread_role.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0 {
namespace detail {
namespace {

void wake_watches(const WatchedEvent& event) noexcept;

// Never destroyed. Its thread is detached, because a handler may release the last watch.
struct WatchService {
  // Call it after adding a watch, so that a thread that is about to end cannot miss that.
  Result<void> start() {
    const std::lock_guard lock(starting);
    if (running) return {};
    VARVE_TRY(ServiceThread::start_detached("varve-watch", [this] { run(); }));
    running = true;
    return {};
  }

  void run() noexcept {
    const ThreadRoleScope role(ThreadRole::application);
    for (;;) {
      if (hub.serve()) continue;
      const std::lock_guard lock(starting);
      running = !hub.empty();
      if (!running) return;
    }
  }

  WatchHub hub{&wake_watches};
  std::mutex starting{};
  bool running = false;
};

void wake_watches(const WatchedEvent& event) noexcept {
  per_process<WatchService>().hub.wake(event);
}

struct LogWatch final : WatchSource {
  explicit LogWatch(WatchService& of) noexcept : service(of) {}
  bool cancel() noexcept override {
    return process == process_generation() && service.hub.cancel(ticket);
  }

  const std::uint32_t process = process_generation();
  WatchService& service;
  WatchHub::Ticket ticket{};
};

}  // namespace

Result<Watch> start_watch(const std::shared_ptr<LogCore>& core, WatchRequest request) {
  if (!request.ready) return Error(Errc::invalid_argument, "watch: the handler is empty");
  auto& service = per_process<WatchService>();
  auto source = std::make_unique<LogWatch>(service);
  source->ticket = service.hub.add(core, std::move(request));
  Watch watch(std::move(source));
  // If it cannot be cancelled, another call has started the thread, and the handler was called.
  if (const auto started = service.start(); !started && watch.cancel()) return started.error();
  return watch;
}

}  // namespace detail

Result<Watch> Reader::watch(WatchHandler ready) const {
  const Impl& reader = *impl_;
  VARVE_TRY(reader.core_->check_here());
  if (reader.is_stuck()) return *reader.error_;
  if (reader.backward_)
    return Error(Errc::invalid_argument,
                 "a reader with ReadOptions::newest_first gets no new records; use Log::watch");
  if (reader.at_until())
    return Error(Errc::offset_out_of_range, "the reader has reached ReadOptions::until");
  detail::WatchRequest request{reader.next(), reader.options_.visible, reader.truncations_seen(),
                               std::move(ready)};
  if (reader.name_) {
    request.position = reader.name_->position;
    request.tend_at = reader.name_->position->tend();
  }
  return detail::start_watch(reader.core_, std::move(request));
}

}  // namespace varve::inline v0
