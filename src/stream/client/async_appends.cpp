#include "stream/client/async_appends.hpp"

#include <atomic>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "stream/base/context.hpp"
#include "stream/format/records.hpp"
#include "varve/detail/base/guard.hpp"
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
    done_ = nullptr;  // it was refused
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
    owner_.bytes_ += bytes_;
    ++owner_.calls_;
    in_flight_ = true;
    return {};
  }

  // The owner may be destroyed once this has released its lock for the last time.
  void finish(const Result<Location>& result) noexcept {
    if (!std::exchange(in_flight_, false)) return;
    std::unique_lock lock(owner_.mutex_);
    owner_.bytes_ -= bytes_;  // first, so that the handler can append again
    lock.unlock();
    const bool was_in_handler = std::exchange(in_append_handler, true);
    (void)detail::guarded([&] {
      if (!result && handler_thread_.load() == std::this_thread::get_id())
        refusal_ = result.error();
      else if (done_)
        done_(result);
    });
    in_append_handler = was_in_handler;
    done_ = nullptr;
    lock.lock();
    --owner_.calls_;
    owner_.ended_.notify_all();
  }

  // When append() ends. A handler that retries would recurse without end if the new call failed
  // inside it too, so such an error is returned instead.
  Result<void> take_refusal() {
    handler_thread_ = std::thread::id();
    return std::move(refusal_);
  }

  const Timestamp now;

 private:
  static constexpr std::uint64_t overhead_bytes = 512;  // the request and its callbacks

  AsyncAppends& owner_;
  const std::uint64_t bytes_;
  AppendHandler done_;
  bool in_flight_ = false;
  std::atomic<std::thread::id> handler_thread_{in_append_handler ? std::this_thread::get_id()
                                                                 : std::thread::id()};
  Result<void> refusal_{};  // only for the thread of append()
};

void AsyncAppends::close() {
  std::unique_lock lock(mutex_);
  closing_ = true;
  ended_.wait(lock, [&] { return calls_ == 0 && held_.empty(); });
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
  }
}

}  // namespace varve::inline v0::stream
