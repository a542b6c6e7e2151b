// Call: one RPC, as its handler sees it. reactor.cpp connects it to gRPC.
#pragma once

#include <google/protobuf/arena.h>
#include <google/protobuf/message_lite.h>

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "auth/audited_admin.hpp"
#include "grpc/context.hpp"
#include "grpc/failure.hpp"
#include "stream/client/checked_fetch.hpp"

namespace varve::inline v0::grpc {

using auth::Operation;
using auth::ResourceType;
using Message = google::protobuf::MessageLite;

struct Method {
  using Kind = stream::CompletedRequest::Kind;

  const char* path;       // "/varve.v1.Broker/Produce"
  void (*handle)(Call&);  // called for each request
  Kind kind = Kind::other;
  bool streams_requests = false;

  std::string_view name() const {
    const std::string_view whole = path;
    return whole.substr(whole.rfind('/') + 1);
  }
};

// A call is a chain of steps on the threads of gRPC and of the broker. Each step starts the next as
// its last action, or throws Failure, so only one runs at a time. After that last action the server
// may be gone, and the step must not use the Context.
class Call : public std::enable_shared_from_this<Call> {
 public:
  Call(Context& shared, const Method& called) : context(shared), method(called) {}
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;
  virtual ~Call() = default;

  // The request that has just arrived. Call it once.
  template <class Request>
  Request request() {
    Request parsed;
    take_request(parsed);
    return parsed;
  }
  // The same for a request with many parts, which `arena` allocates together and owns.
  template <class Request>
  const Request& request(google::protobuf::Arena& arena) {
    Request& parsed = *Request::default_instance().New(&arena);
    take_request(parsed);
    return parsed;
  }
  // Sends a response. Then the call ends, or reads its next request if the client streams them.
  virtual void reply(const Message& response) = 0;
  // Sends a response of a stream, and runs `next` once the client's flow control has accepted it.
  virtual void reply_part(const Message& response, std::function<void()> next) = 0;

  // A callback for the broker that runs `next` as a step.
  template <class T>
  stream::Done<T> then(std::function<void(T)> next) {
    return [self = shared_from_this(), next = std::move(next)](T value) {
      self->step([&] { next(std::move(value)); });
    };
  }
  // Sends a request to the broker, and passes its reply to `next` as a step.
  template <class Request>
  void send(Request asked, std::function<void(typename Request::Reply)> next) {
    service().send(std::move(asked), then(std::move(next)));
  }
  // fetch_checked() for one partition, which interrupt() cuts short.
  void fetch(stream::FetchRequest request, std::int32_t epoch,
             std::function<void(stream::CheckedFetch)> next);

  stream::Service& service() const { return *context.service; }
  std::shared_ptr<stream::Service> shared_service() const { return context.service; }
  stream::Catalog& catalog() const { return service().catalog(); }
  // Makes and logs changes in the name of the caller.
  auth::AuditedAdmin audit() const {
    return {service(), context.options.logger, "grpc", caller.principal};
  }
  void authorize(Operation operation, ResourceType type, std::string_view name,
                 std::string field) const;
  void authorize_creation(std::string_view topic) const {
    refuse_if(caller.check_topic_creation(topic), "topic");
  }
  // Authorizes first, so that a denied client does not learn which topics exist.
  stream::TopicPtr find_topic(Operation operation, std::string_view name,
                              const std::string& field = "topic") const;

  // These may be called from any thread at any time.
  void interrupt();  // the client has left, its user was deleted, or the server stops
  virtual void enforce_timeouts(SteadyClock::time_point now) = 0;

  Context& context;
  const Method& method;
  gateway::Caller caller{*context.service, context.options.security, context.request_rates};
  std::string first_topic;  // for traces

 protected:
  void step(const std::function<void()>& work) noexcept;
  // Checks the value of `authorization`, if the listener asks for passwords, and runs `next`.
  void log_in(const std::string& authorization, const std::function<void()>& next);
  void require_running();
  static Failure user_deleted();

  virtual void take_request(Message& into) = 0;
  virtual void finish(const Failure& outcome) noexcept = 0;

 private:
  void refuse_if(const std::optional<gateway::Denial>& denial, std::string field) const;

  std::mutex fetch_mutex_;
  stream::Cancel cancel_fetch_;
  std::uint64_t fetches_ = 0;
  bool interrupted_ = false;
};

void require_partition(const stream::TopicMetadata& topic, std::int32_t partition,
                       std::string field = "partition");

}  // namespace varve::inline v0::grpc
