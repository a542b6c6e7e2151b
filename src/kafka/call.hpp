// Call: one request, from decoding until its response is ready.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kafka/context.hpp"
#include "kafka/frame_reader.hpp"
#include "kafka/trace.hpp"
#include "kafka/wire/common.hpp"
#include "net/loan.hpp"

namespace varve::inline v0::kafka {

// A handler fills in the response, at once or in continuations made by then(). The call completes
// when the handler and all continuations have run. The call owns the request and the response, so
// continuations may refer to them. Everything runs on the socket thread, unless stated otherwise.
class Call : public std::enable_shared_from_this<Call> {
 public:
  struct Setup {
    Context* context = nullptr;
    std::shared_ptr<Session> session{};
    const wire::Api* api = nullptr;
    wire::RequestHeader header{};
    std::shared_ptr<RequestBuffer> buffer{};
  };

  // What a handler asks of the connection.
  struct Outcome {
    bool respond = true;
    std::optional<std::string> disconnect{};  // after the response; a reason is logged
    std::chrono::milliseconds pause{0};       // before the connection's next request
    std::shared_ptr<net::Loan> loan{};        // if the response refers to mapped files
    std::size_t scanned_bytes = 0;            // by a search; rates count them like fetched bytes
  };

  explicit Call(Setup setup);
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;
  virtual ~Call() = default;

  // For the connection.

  // Reads the request from what follows the header. Returns false if it is malformed.
  virtual bool decode(Bytes rest) = 0;
  // Runs the handler. `completed` is called once, possibly before this returns.
  void start(std::function<void()> completed);
  bool is_complete() const noexcept { return pending_ == 0; }
  virtual wire::Encoder encode(std::int32_t throttle_ms) = 0;
  // Ends a long poll early. Does nothing to other calls.
  void interrupt() const;
  std::size_t leased_bytes() const noexcept;

  // For handlers.

  int version() const noexcept { return setup_.header.version; }
  const wire::Api& api() const noexcept { return *setup_.api; }
  const wire::RequestHeader& header() const noexcept { return setup_.header; }
  Context& context() const noexcept { return *setup_.context; }
  stream::DirectService& service() const noexcept { return *context().service; }
  stream::Catalog& catalog() const { return service().catalog(); }
  Session& session() const noexcept { return *setup_.session; }
  const std::shared_ptr<RequestBuffer>& buffer() const noexcept { return setup_.buffer; }
  // Frees the received bytes, for a call that may wait long and has given its data to the broker.
  void release_buffer() noexcept { setup_.buffer = nullptr; }
  // Counts memory of the response, from any thread, but one at a time.
  Lease& response_lease() noexcept { return response_lease_; }
  void on_interrupt(stream::Cancel cancel) { cancel_ = std::move(cancel); }

  // Returns a callback for any thread, to be called once, which runs `next` on the socket thread.
  template <class T>
  std::function<void(T)> then(std::function<void(T)> next) {
    ++pending_;
    return [self = shared_from_this(), next = std::move(next)](T value) {
      self->resume([next, value = std::move(value)]() mutable { next(std::move(value)); });
    };
  }
  // Sends a request to the broker, and passes its reply to `next` through then().
  template <class Request>
  void send(Request request, std::function<void(typename Request::Reply)> next) {
    service().send(std::move(request), then(std::move(next)));
  }
  // Runs `work`, which may block, on the server's worker thread. Start nothing else after it.
  void offload(std::function<void()> work);

  // Whether the client may do this, for filtering a listing.
  bool allows(auth::Operation operation, auth::ResourceType type, std::string_view name) const;
  // The same for something that the client asked for: a denial is reported and has an error code.
  wire::Code authorize(auth::Operation operation, auth::ResourceType type,
                       std::string_view name) const;
  wire::Code authorize_cluster(auth::Operation operation) const;
  // Tells the diagnosis how an append of this client has ended.
  void note_append(std::string_view topic, wire::Code code) const;
  // Kafka's bit set of authorized operations.
  std::int32_t operations(auth::ResourceType type, std::string_view name) const;

  bool is_traced() const noexcept {
    return context().options.observer && context().options.observer->is_tracing();
  }

  // The records that the client's rates allow in the response to a fetch. 0: none, not even one
  // batch, and the fetch must not wait.
  std::int32_t records_bytes_max = INT32_MAX;
  Outcome outcome;
  Trace trace;  // filled in only if is_traced()

 protected:
  // Counts the memory of a decoded request with that many array elements.
  void charge_elements(std::size_t elements) noexcept;

 private:
  virtual void handle() = 0;
  void resume(std::function<void()> step);
  void run_step(const std::function<void()>& step);

  Setup setup_;
  std::shared_ptr<Mailbox> mailbox_;
  Lease response_lease_;
  std::size_t pending_ = 1;
  std::function<void()> completed_;
  stream::Cancel cancel_;
};

}  // namespace varve::inline v0::kafka
