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

// Never destroyed: a handler may release the last watch, and its thread cannot join itself.
struct WatchService {
  Result<void> start() {
    const std::lock_guard lock(starting);
    if (thread) return {};
    const auto serve = [this] {
      const ThreadRoleScope role(ThreadRole::application);
      for (;;) hub.serve();
    };
    VARVE_TRY_ASSIGN(thread, ServiceThread::start("varve-watch", serve));
    return {};
  }

  WatchHub hub{&wake_watches};
  std::mutex starting{};
  std::unique_ptr<ServiceThread> thread{};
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
  VARVE_TRY(service.start());
  auto source = std::make_unique<LogWatch>(service);
  source->ticket = service.hub.add(core, std::move(request));
  return Watch(std::move(source));
}

}  // namespace detail

Result<Watch> Reader::watch(WatchHandler ready) const {
  const Impl& reader = *impl_;
  if (reader.error_ && *reader.error_ != Errc::corrupt) return *reader.error_;
  if (reader.at_until())
    return Error(Errc::offset_out_of_range, "the reader has reached ReadOptions::until");
  return detail::start_watch(reader.core_, {reader.next(), reader.options_.visible,
                                            reader.truncations_seen(), std::move(ready)});
}

}  // namespace varve::inline v0
