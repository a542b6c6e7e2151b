// Opt-in asynchronous operations for the application's own Asio 1.22 or Boost.Asio 1.78, or later.
// No library of varve's includes this header.
//
// It uses Boost.Asio if VARVE_USE_BOOST_ASIO is defined, if only Boost.Asio was included before it,
// or if standalone Asio is not installed.
//
// Each operation completes with one Result, so `co_await` does not throw on an error. The handler
// may be move-only. It runs and is destroyed on its associated executor, never inside the
// initiating call, and counts as work there. If that executor's context is destroyed first, the
// handler is destroyed with it, without being called. The arguments are borrowed until the
// operation starts: with use_awaitable or deferred, at co_await.
#pragma once

#if defined(VARVE_USE_BOOST_ASIO) || (defined(BOOST_ASIO_DECL) && !defined(ASIO_DECL)) || \
    !__has_include(<asio/async_result.hpp>)
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/execution.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#define VARVE_DETAIL_ASIO ::boost::asio
#define VARVE_DETAIL_ASIO_NAME on_boost_asio
#else
#include <asio/associated_cancellation_slot.hpp>
#include <asio/associated_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/execution.hpp>
#include <asio/execution_context.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>
#define VARVE_DETAIL_ASIO ::asio
#define VARVE_DETAIL_ASIO_NAME on_asio
#endif

#include <concepts>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>

#include "varve/log.hpp"

// The namespaces are named for the library in use, so that one program can contain both.
namespace varve::inline v0 {
namespace detail::VARVE_DETAIL_ASIO_NAME {

namespace io = VARVE_DETAIL_ASIO;

struct Operation {
  virtual ~Operation() = default;
  Watch watch{};
};

// The unfinished operations of one execution context. varve's threads reach a handler only through
// this, so they never touch a context that has shut down.
class Operations {
 public:
  std::uint64_t add(std::unique_ptr<Operation> operation) {
    const std::lock_guard lock(mutex_);
    pending_.emplace(++last_id_, std::move(operation));
    return last_id_;
  }

  void attach(std::uint64_t id, Watch watch) {
    const std::lock_guard lock(mutex_);
    if (const auto found = pending_.find(id); found != pending_.end())
      found->second->watch = std::move(watch);
  }

  // Does nothing if the operation has ended.
  template <class Pending, class T>
  void finish(std::uint64_t id, const Result<T>& result) {
    Map::node_type ended;  // outlives the lock: its Watch may wait for a handler that needs it
    const std::lock_guard lock(mutex_);
    ended = pending_.extract(id);
    if (ended) static_cast<Pending&>(*ended.mapped()).post(result);
  }

  void abandon_all() {
    Map abandoned;
    const std::lock_guard lock(mutex_);
    abandoned.swap(pending_);
  }

 private:
  using Map = std::map<std::uint64_t, std::unique_ptr<Operation>>;

  std::mutex mutex_;
  Map pending_;
  std::uint64_t last_id_ = 0;
};

class OperationsService final : public io::execution_context::service {
 public:
  static inline io::execution_context::id id;

  explicit OperationsService(io::execution_context& owner) : service(owner) {}

  const std::shared_ptr<Operations> operations = std::make_shared<Operations>();

 private:
  void shutdown() override { operations->abandon_all(); }
};

template <class T, class Handler>
class PendingHandler final : public Operation {
 public:
  explicit PendingHandler(Handler handler)
      : work_(io::make_work_guard(io::get_associated_executor(handler))),
        handler_(std::make_unique<Handler>(std::move(handler))) {}

  // Leaves nothing that refers to the execution context.
  void post(const Result<T>& result) {
    io::post(work_->get_executor(), [owned = std::move(handler_), result = result]() mutable {
      Handler& handler = *owned;
      io::get_associated_cancellation_slot(handler).clear();
      std::move(handler)(std::move(result));
    });
    work_.reset();
  }

 private:
  std::optional<io::executor_work_guard<io::associated_executor_t<Handler>>> work_;
  // Moving the handler itself could leave a copy of its captures for varve's thread to destroy.
  std::unique_ptr<Handler> handler_;
};

// Calls start(callback), which returns Result<void> or, if it can be cancelled, Result<Watch>.
template <class T, class Handler, class Start>
void launch(Handler handler, const Start& start) {
  using Pending = PendingHandler<T, Handler>;
  const auto executor = io::get_associated_executor(handler);
  io::execution_context& context = io::query(executor, io::execution::context);
  const std::shared_ptr<Operations> operations =
      io::use_service<OperationsService>(context).operations;
  auto slot = io::get_associated_cancellation_slot(handler);
  const std::uint64_t id = operations->add(std::make_unique<Pending>(std::move(handler)));
  const auto finish = [operations, id](const Result<T>& result) {
    operations->template finish<Pending>(id, result);
  };

  constexpr bool watches = std::is_same_v<decltype(start(finish)), Result<Watch>>;
  // Before the start: the handler may then run on another thread, and clear the slot.
  if (watches && slot.is_connected()) {
    slot.assign([finish](io::cancellation_type_t) {
      finish(Error(std::make_error_code(std::errc::operation_canceled)));
    });
  }
  auto started = [&] {
#if __cpp_exceptions
    try {
      return start(finish);
    } catch (...) {
      // The handler must not keep its executor running.
      finish(Error(std::make_error_code(std::errc::operation_canceled)));
      throw;
    }
#else
    return start(finish);
#endif
  }();
  if (!started) return finish(started.error());
  if constexpr (watches) operations->attach(id, *std::move(started));
}

template <class T, class Token, class Start>
auto initiate(Token&& token, Start start) {
  return io::async_initiate<Token, void(Result<T>)>(
      [start](auto handler) { launch<T>(std::move(handler), start); }, token);
}

template <class T>
concept Watchable = requires(T& source, WatchHandler ready) {
  { source.watch(ready) } -> std::same_as<Result<Watch>>;
};

template <class T>
concept TopicWriter = requires(T& producer, std::string_view topic) {
  producer.append_async(topic, Record(), nullptr);
};

}  // namespace detail::VARVE_DETAIL_ASIO_NAME

inline namespace VARVE_DETAIL_ASIO_NAME {

// Log::append_async. Completes with Result<OffsetRange>, which also carries the errors that the call
// itself returns, such as EAGAIN. It cannot be cancelled.
template <class Token>
auto async_append(Log& log, std::span<const Record> records, AppendOptions options, Token&& token) {
  return detail::VARVE_DETAIL_ASIO_NAME::initiate<OffsetRange>(
      std::forward<Token>(token), [&log, records, options](const auto& done) {
        return log.append_async(records, options, done);
      });
}
template <class Token>
auto async_append(Log& log, const Record& record, AppendOptions options, Token&& token) {
  return detail::VARVE_DETAIL_ASIO_NAME::initiate<OffsetRange>(
      std::forward<Token>(token), [&log, record, options](const auto& done) {
        return log.append_async(record, options, done);
      });
}

// Log::watch. Completes with Result<void>: ECANCELED after any type of per-operation cancellation.
template <class Token>
auto async_wait(const Log& log, Offset offset, Visible visible, Token&& token) {
  return detail::VARVE_DETAIL_ASIO_NAME::initiate<void>(
      std::forward<Token>(token),
      [&log, offset, visible](const auto& ready) { return log.watch(offset, ready, visible); });
}
template <class Token>
auto async_wait(const Log& log, Offset offset, Token&& token) {
  return varve::async_wait(log, offset, Visible::acknowledged, std::forward<Token>(token));
}

// The same for Log::watch_room.
template <class Token>
auto async_wait_room(const Log& log, Token&& token) {
  return detail::VARVE_DETAIL_ASIO_NAME::initiate<void>(
      std::forward<Token>(token), [&log](const auto& ready) { return log.watch_room(ready); });
}

// The same for Reader::watch and stream::Consumer::watch.
template <detail::VARVE_DETAIL_ASIO_NAME::Watchable Source, class Token>
auto async_wait(Source& source, Token&& token) {
  return detail::VARVE_DETAIL_ASIO_NAME::initiate<void>(
      std::forward<Token>(token), [&source](const auto& ready) { return source.watch(ready); });
}

// stream::Producer::append_async. Completes with Result<stream::Location>. It cannot be cancelled.
template <detail::VARVE_DETAIL_ASIO_NAME::TopicWriter Producer, class Token>
auto async_append(Producer& producer, std::string_view topic, const Record& record, Token&& token) {
  using Location = typename decltype(producer.append(topic, record))::value_type;
  return detail::VARVE_DETAIL_ASIO_NAME::initiate<Location>(
      std::forward<Token>(token), [&producer, topic, record](const auto& done) {
        return producer.append_async(topic, record, done);
      });
}

// stream::Consumer::commit_async. Completes with Result<void>. It cannot be cancelled.
template <class Consumer, class Token>
auto async_commit(Consumer& consumer, Token&& token) {
  return detail::VARVE_DETAIL_ASIO_NAME::initiate<void>(
      std::forward<Token>(token),
      [&consumer](const auto& done) { return consumer.commit_async(done); });
}

}  // namespace VARVE_DETAIL_ASIO_NAME
}  // namespace varve::inline v0

#undef VARVE_DETAIL_ASIO
#undef VARVE_DETAIL_ASIO_NAME
