// The calls of Consumer that do not wait. The consumer's state changes only inside its own calls: a
// reply makes a future ready and raises the Wakeup, and the next try_next() acts on it.
#include <algorithm>
#include <utility>

#include "stream/base/context.hpp"
#include "stream/client/consumer_impl.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

// How long an idle consumer waits in a fetch, and so between heartbeats.
Millis Consumer::Impl::idle_interval() const {
  return std::clamp(options_.session_timeout / 3, heartbeat_interval, Millis(1000));
}

bool Consumer::Impl::fetches_all_positions() const {
  const auto is_current = [&](const FetchPartition& one) {
    const auto found = cursors_.find(one.from);
    return found != cursors_.end() && found->second.can_fetch() &&
           found->second.position == one.offset;
  };
  const auto wanted =
      std::ranges::count_if(cursors_, [](const auto& entry) { return entry.second.can_fetch(); });
  return wanted == std::ssize(fetching_.partitions) &&
         std::ranges::all_of(fetching_.partitions, is_current);
}

Result<std::optional<Message>> Consumer::Impl::take_without_waiting() {
  if (const Clock::time_point now = Clock::now(); now >= check_at_) {
    VARVE_TRY_ASSIGN(const bool assigned, follow_assignment(now));
    if (!assigned) return std::optional<Message>();
    check_at_ = now + heartbeat_interval;
  } else if (looking_up_) {
    VARVE_TRY(look_up_positions());
  }
  VARVE_TRY_ASSIGN(auto message, take());
  if (!message && has_result(fetching_.results)) {
    accept_results();
    VARVE_TRY_ASSIGN(message, take());
  }
  if (message) return message;
  if (!fetching_.results.valid())
    start_fetch(idle_interval());
  else if (!fetches_all_positions())
    end_long_fetch();
  return message;
}

Result<std::optional<Message>> Consumer::Impl::try_next() {
  if (service_->is_closed()) return closed_status().error();
  waits_ = false;
  wakeup_->lower();
  auto message = take_without_waiting();
  if (!message.has_value() || *message) wakeup_->raise();  // there may be more
  return message;
}

Result<Watch> Consumer::Impl::watch(WatchHandler ready) {
  if (service_->is_closed()) return closed_status().error();
  if (!ready) return Error(Errc::invalid_request, "Consumer::watch: the handler is empty");
  // A little later than the end of a fetch, so that the two cause one call.
  return wakeup_->watch(idle_interval() * 11 / 10, std::move(ready));
}

Result<void> Consumer::Impl::commit_async(std::function<void(const Result<void>&)> done) {
  VARVE_TRY_ASSIGN(CommitOffsets request, prepare_commit({}));
  auto finish = [done = std::move(done), group = options_.group](const ItemErrors& result) {
    if (!done) return;
    (void)detail::guarded([&] {
      done(result.error == Errc::none ? Result<void>() : commit_error(result.error, group));
    });
  };
  const std::shared_ptr<Service> service = service_;  // `done` may destroy the consumer
  if (request.offsets.empty())
    finish({});
  else
    service->send(std::move(request), std::move(finish));
  return {};
}

Result<std::optional<Message>> Consumer::try_next() & {
  VARVE_TRY(impl_->service()->check_process());
  return impl_->try_next();
}

Result<Watch> Consumer::watch(WatchHandler ready) {
  VARVE_TRY(impl_->service()->check_process());
  return impl_->watch(std::move(ready));
}

Result<void> Consumer::commit_async(std::function<void(const Result<void>&)> done) {
  VARVE_TRY(impl_->service()->check_process());
  return impl_->commit_async(std::move(done));
}

}  // namespace varve::inline v0::stream
