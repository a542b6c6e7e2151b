#include "stream/client/async_appends.hpp"

#include <algorithm>
#include <atomic>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "stream/base/context.hpp"
#include "stream/format/records.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/thread_role.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

thread_local bool in_append_handler = false;

}  // namespace

// One append, which counts as in flight from admit() until it is finished or destroyed.
class AsyncAppends::Call {
 public:
  Call(AsyncAppends& owner, const Record& record, AppendHandler done)
      : now(owner.service_.options().environment->now()),
        owner_(owner),
        bytes_(overhead_bytes + BatchBuilder::bytes_max(record)),
        done_(std::move(done)) {}
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;
  ~Call() {
    refused_ = true;
    finish(Error(Errc::none));
  }

  // Requires the owner's lock.
  Result<void> admit() {
    if (owner_.closing_)
      return Error(Errc::broker_not_available, "the producer is being destroyed");
    const std::uint64_t limit = owner_.options_.async_bytes_max;
    if (owner_.bytes_ != 0 && owner_.bytes_ + bytes_ > limit) {
      return Error(std::make_error_code(std::errc::resource_unavailable_try_again),
                   fmt::format("{} bytes of appends are in flight, and the limit is {}; try again "
                               "after a handler has run, or raise ProducerOptions::async_bytes_max",
                               owner_.bytes_, limit));
    }
    number_ = ++owner_.last_number_;
    owner_.calls_.insert(owner_.calls_.end(), number_);
    owner_.bytes_ += bytes_;
    in_flight_ = true;
    return {};
  }

  // The owner may be destroyed once this has released its lock for the last time.
  void finish(const Result<Location>& result) noexcept {
    if (!std::exchange(in_flight_, false)) return;
    std::unique_lock lock(owner_.mutex_);
    owner_.bytes_ -= bytes_;  // first, so that the handler can append again
    owner_.note_sent(number_);
    lock.unlock();
    // Also on the application's thread: the handler may own the Producer, which waits for it.
    const detail::ThreadRoleScope role(
        std::max(detail::thread_role(), detail::ThreadRole::service));
    const bool was_in_handler = std::exchange(in_append_handler, true);
    (void)detail::guarded([&] {
      if (!result && handler_thread_.load() == std::this_thread::get_id())
        refusal_ = result.error();
      else if (done_ && !refused_)
        done_(result);
    });
    done_ = nullptr;
    in_append_handler = was_in_handler;
    lock.lock();
    owner_.calls_.erase(number_);
    owner_.ended_.notify_all();
  }

  // When append() ends. A handler that retries would recurse without end if the new call failed
  // inside it too, so such an error is returned instead.
  Result<void> take_refusal() {
    handler_thread_ = std::thread::id();
    return std::move(refusal_);
  }

  std::uint64_t number() const noexcept { return number_; }

  const Timestamp now;

 private:
  static constexpr std::uint64_t overhead_bytes = 512;  // the request and its callbacks

  AsyncAppends& owner_;
  const std::uint64_t bytes_;
  AppendHandler done_;
  std::uint64_t number_ = 0;
  bool in_flight_ = false;
  bool refused_ = false;
  std::atomic<std::thread::id> handler_thread_{in_append_handler ? std::this_thread::get_id()
                                                                 : std::thread::id()};
  Result<void> refusal_{};  // only for the thread of append()
};

void AsyncAppends::close() {
  std::unique_lock lock(mutex_);
  closing_ = true;
  ended_.wait(lock, [&] { return calls_.empty() && held_.empty(); });
}

Result<void> AsyncAppends::check_may_wait() {
  if (!in_append_handler && detail::thread_role() != detail::ThreadRole::replicator) return {};
  return Error(std::make_error_code(std::errc::resource_deadlock_would_occur),
               "a handler cannot wait for the broker; use append_async, or make this call on "
               "another thread");
}

Result<void> AsyncAppends::await_sent() {
  if (!has_unsent_) return {};
  VARVE_TRY(check_may_wait());
  await_earlier(unsent_);
  return {};
}

void AsyncAppends::await_handlers() { await_earlier(calls_); }

void AsyncAppends::await_earlier(const Numbers& calls) {
  std::unique_lock lock(mutex_);
  ended_.wait(lock, [&, last = last_number_] { return calls.empty() || *calls.begin() > last; });
}

// Requires the lock.
void AsyncAppends::note_sent(std::uint64_t number) noexcept {
  if (unsent_.erase(number) == 0) return;
  has_unsent_ = !unsent_.empty();
  ended_.notify_all();
}

Result<void> AsyncAppends::append(std::string_view topic, const Record& record,
                                  AppendHandler done) {
  VARVE_TRY(service_.check_process());
  if (service_.is_closed()) return closed_status().error();
  if (!options_.transactional_id.empty())
    return Error(Errc::invalid_txn_state,
                 "append_async cannot be part of a transaction; use send()");
  const auto call = std::make_shared<Call>(*this, record, std::move(done));
  VARVE_TRY(start(topic, record, call));
  return call->take_refusal();
}

Result<void> AsyncAppends::start(std::string_view topic, const Record& record,
                                 const std::shared_ptr<Call>& call) {
  const TopicPtr metadata = service_.catalog().topic(topic);

  std::unique_lock lock(mutex_);
  VARVE_TRY(call->admit());
  const auto earlier = held_.find(topic);
  if (metadata && earlier == held_.end()) {
    lock.unlock();
    return produce(*metadata, record, call);
  }
  Held held{{}, call};
  held.record.add(record);
  unsent_.insert(call->number());
  has_unsent_ = true;
  if (earlier != held_.end()) {
    earlier->second.push_back(std::move(held));
    return {};
  }
  const std::string name(topic);
  std::deque<Held> queue;
  queue.push_back(std::move(held));
  held_.emplace(name, std::move(queue));
  lock.unlock();
  const bool asked = detail::guarded([&] {
    service_.catalog().resolve_topic(
        name, true, [this, name](const TopicResult& found) { release_held(name, found); });
  });
  if (!asked) release_held(name, {{Errc::unknown_server_error}});
  return {};
}

Result<void> AsyncAppends::produce(const TopicMetadata& topic, const Record& record,
                                   const std::shared_ptr<Call>& call) {
  VARVE_TRY_ASSIGN(const std::int32_t partition, partitioner_.choose(record, topic));
  VARVE_TRY_ASSIGN(Buffer batch, encode_batch({&record, 1}, call->now, {options_.compression}));
  send_earlier_(topic.name, partition);
  service_.produce(make_produce_request({topic.name, partition}, std::move(batch), options_.ack),
                   [call, name = topic.name, partition](const ProduceResult& result) mutable {
                     if (!result.status.ok()) return call->finish(result.status.error());
                     call->finish(Location{std::move(name),
                                           static_cast<std::uint32_t>(partition),
                                           {static_cast<std::uint64_t>(result.base_offset)}});
                   });
  return {};
}

// Later calls for the topic join the queue until it is empty, which keeps their order.
void AsyncAppends::release_held(const std::string& topic, const TopicResult& resolved) {
  for (;;) {
    std::unique_lock lock(mutex_);
    const auto queue = held_.find(topic);
    if (queue->second.empty() || !resolved.status.ok()) {
      // A handler that appends again must look the topic up again.
      const auto ended = held_.extract(queue);
      ended_.notify_all();
      lock.unlock();
      for (const Held& one : ended.mapped())
        if (!detail::guarded([&] { one.call->finish(resolved.status.error()); }))
          one.call->finish(Error(Errc::unknown_server_error));
      return;
    }
    const Held next = std::move(queue->second.front());
    queue->second.pop_front();
    lock.unlock();
    Result<void> started = Error(Errc::unknown_server_error);
    (void)detail::guarded(
        [&] { started = produce(*resolved.topic, *next.record.begin(), next.call); });
    if (!started) next.call->finish(std::move(started).error());
    const std::lock_guard sent(mutex_);
    note_sent(next.call->number());
  }
}

}  // namespace varve::inline v0::stream
