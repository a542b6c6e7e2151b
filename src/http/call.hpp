// Call: one request of either server, from its arrival until its reply.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "auth/audited_admin.hpp"
#include "http/context.hpp"
#include "http/failure.hpp"

namespace varve::inline v0::http {

using auth::Operation;
using auth::ResourceType;

// A handler runs in steps on the socket thread. A step that throws ends the call with fail(). Pending
// steps keep the call alive, so they may refer to it. The broker may drop the last reference on any
// thread and after the server has stopped, so a call never owns its connection.
class Call : public std::enable_shared_from_this<Call> {
 public:
  Call(Context& context, auth::Principal who);
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;
  virtual ~Call() = default;

  Context& context() const noexcept { return context_; }
  stream::Service& service() const noexcept { return *context_.service; }
  std::shared_ptr<stream::Service> shared_service() const noexcept { return context_.service; }
  stream::Catalog& catalog() const { return service().catalog(); }
  // Makes and logs changes in the name of the caller.
  auth::AuditedAdmin audit() const {
    return {service(), context_.logger, context_.listener, caller.principal};
  }

  bool is_finished() const noexcept { return finished_; }

  virtual void fail(const Failure& failure) = 0;
  void step(const std::function<void()>& work) noexcept;

  // Returns a callback for any thread, which runs `next` as a step.
  template <class T>
  std::function<void(T)> then(std::function<void(T)> next) {
    return [self = shared_from_this(), mailbox = context_.mailbox,
            next = std::make_shared<std::function<void(T)>>(std::move(next))](T value) {
      mailbox->post([self, next, value = std::move(value)]() mutable {
        self->step([&] { (*next)(std::move(value)); });
      });
    };
  }
  // Sends a request to the broker, and passes its reply to `next` as a step.
  template <class Request>
  void send(Request request, std::function<void(typename Request::Reply)> next) {
    service().send(std::move(request), then(std::move(next)));
  }

  // Runs `work` on `worker`, and then `next` as a step, unless `work` has thrown.
  void offload(common::Worker& worker, std::function<void()> work, std::function<void()> next);

  // Throws if the client's address has exceeded the request rate.
  void spend_rate() const;

  // Counts memory until the call ends. Throws if a large request finds the budget used up.
  void hold_memory(std::size_t size);

  // Checks the password, sets the caller's principal and runs `next`.
  void log_in(const std::string& user, std::string_view password, std::function<void()> next);

  // These throw unless the caller may do it.
  void authorize(Operation operation, ResourceType type, std::string_view resource) const {
    // Such a request would wait for the node, and then run without the ACLs that it has learned.
    if (type != ResourceType::cluster || operation != Operation::describe) require_metadata();
    refuse_if(caller.check(operation, type, resource));
  }
  void authorize_creation(std::string_view topic) const {
    refuse_if(caller.check_topic_creation(topic));
  }
  // Authorizes first, so that a denial does not reveal whether the topic exists.
  stream::TopicPtr find_topic(Operation operation, std::string_view topic) const;
  // Throws unless the topic exists, and has `topic_id` if that is set. Authorizes nothing.
  stream::TopicPtr existing_topic(std::string_view topic) const;
  // False on a node that has not joined its cluster, and so knows no topics or users.
  bool has_metadata() const;
  // Throws status 503 unless has_metadata().
  void require_metadata() const;

  gateway::Caller caller;
  std::string_view name = "unknown";  // of the route or action; static text
  stream::CompletedRequest::Kind request_kind = stream::CompletedRequest::Kind::other;
  std::size_t request_bytes = 0;
  std::string topic_name{};
  // A topic that is created again has the same name and offsets, so a client can name the one it means.
  std::optional<std::string> topic_id{};
  std::string traceparent{};

 protected:
  // Every request ends here, once. JSON over TCP uses HTTP's status codes too.
  void finish(unsigned status, std::size_t response_bytes);

 private:
  void refuse_if(const std::optional<gateway::Denial>& denial) const;

  Context& context_;
  net::Lease lease_;
  const SteadyClock::time_point started_ = SteadyClock::now();
  bool finished_ = false;
};

// Adds `size` bytes to a request's lease, or throws status 503.
void lease_or_refuse(net::Lease& lease, const net::MemoryPool& pool, std::size_t size);

// Throws unless the topic has that partition.
std::int32_t existing_partition(const stream::TopicMetadata& topic, std::int64_t partition,
                                std::string field = "partition");

}  // namespace varve::inline v0::http
