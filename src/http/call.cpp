#include "http/call.hpp"

#include <optional>

#include <fmt/format.h>

#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::http {
namespace {

// Nothing if it is neither a success nor a mistake in the request.
std::optional<stream::Errc> outcome_of_status(unsigned status) {
  if (status >= 200 && status < 300) return stream::Errc::none;
  if (status == 404) return stream::Errc::unknown_topic_or_partition;
  if (status == 413) return stream::Errc::message_too_large;
  if (status == 416) return stream::Errc::offset_out_of_range;
  if (status == 400 || status == 415) return stream::Errc::invalid_request;
  return std::nullopt;
}

}  // namespace

Call::Call(Context& context, auth::Principal who)
    : caller(*context.service, context.security, *context.request_rates, std::move(who)),
      context_(context),
      lease_(context.request_memory) {}

void Call::step(const std::function<void()>& work) noexcept {
  if (finished_) return;
  try {
    work();
  } catch (const Failure& failure) {
    detail::guarded([&] { fail(failure); });
  } catch (const std::exception& error) {
    detail::guarded([&] { fail({500, "internal_error", error.what()}); });
  } catch (...) {  // from the application's callback
    detail::guarded([&] { fail({500, "internal_error", "unknown exception"}); });
  }
}

void Call::offload(common::Worker& worker, std::function<void()> work, std::function<void()> next) {
  auto done = then<std::exception_ptr>([next = std::move(next)](const std::exception_ptr& thrown) {
    if (thrown) std::rethrow_exception(thrown);
    next();
  });
  worker.run([work = std::move(work), done = std::move(done)] {
    std::exception_ptr thrown;
    try {
      work();
    } catch (...) {
      thrown = std::current_exception();
    }
    detail::guarded([&] { done(std::move(thrown)); });
  });
}

void Call::spend_rate() const {
  if (caller.try_spend_rate()) return;
  throw Failure(429, "too_many_requests",
                fmt::format("the limit is {} requests a second; retry later",
                            context_.limits.requests_per_second_max));
}

void Call::hold_memory(std::size_t size) {
  lease_or_refuse(lease_, *context_.request_memory, size);
}

void Call::log_in(const std::string& user, std::string_view password, std::function<void()> next) {
  caller.log_in(*this, user, password, [this, next = std::move(next)](auth::PasswordCheck check) {
    if (check == auth::PasswordCheck::busy)
      throw Failure(503, "busy", "too many logins are in progress; retry later");
    if (check != auth::PasswordCheck::accepted) {
      context_.report(LogLevel::warn, "http_login_failed",
                      {{"listener", context_.listener}, {"host", caller.principal.host}});
      throw Failure(401, "unauthenticated", "the user name or the password is wrong");
    }
    next();
  });
}

void Call::refuse_if(const std::optional<gateway::Denial>& denial) const {
  if (!denial) return;
  if (caller.is_revoked()) throw Failure(401, "unauthenticated", "the user was deleted");
  const std::string who = caller.principal.to_text();
  context_.report(LogLevel::info, "http_access_denied",
                  {{"listener", context_.listener},
                   {"principal", who},
                   {"host", caller.principal.host},
                   {"request", name},
                   {"resource", denial->resource.substr(0, 255)}});
  throw Failure(403, "access_denied",
                fmt::format("{} needs an ACL that allows {} {}", who, denial->permission,
                            in_quotes(denial->resource)));
}

stream::TopicPtr Call::find_topic(Operation operation, std::string_view topic) const {
  authorize(operation, ResourceType::topic, topic);
  return existing_topic(topic);
}

bool Call::has_metadata() const {
  const auto cluster = catalog().cluster();
  return !cluster || cluster->ready;
}

void Call::require_metadata() const {
  if (!has_metadata())
    throw Failure(503, "broker_not_available",
                  "this node has not joined its cluster yet; retry later, or ask another node");
}

stream::TopicPtr Call::existing_topic(std::string_view topic) const {
  stream::TopicPtr found = catalog().topic(topic);
  if (!found) {
    require_metadata();
    throw Failure(404, "unknown_topic",
                  fmt::format("the topic {} does not exist", in_quotes(topic)));
  }
  if (!topic_id || *topic_id == stream::to_text(found->id)) return found;
  const bool reads = request_kind == stream::CompletedRequest::Kind::consume;
  Failure replaced(410, reads ? "stream_ended" : "topic_replaced",
                   "the topic was deleted and created again", "topic_id");
  replaced.advise("to use the new one, leave out topic_id");
  throw Failure(std::move(replaced));
}

void Call::finish(unsigned status, std::size_t response_bytes) {
  if (std::exchange(finished_, true)) return;
  lease_.reset();
  if (const auto code = outcome_of_status(status))
    caller.note_answer(request_kind, topic_name, *code);
  const auto took = SteadyClock::now() - started_;
  if (context_.observer) {
    const std::string error = status < 400 ? "" : std::to_string(status);
    context_.observer->completed({context_.listener, name, error, request_kind, request_bytes,
                                  response_bytes, took, topic_name, traceparent});
  }
  net::log_event(context_.logger.get(), LogLevel::debug, "http_request",
                 {{"listener", context_.listener},
                  {"host", caller.principal.host},
                  {"request", name},
                  {"status", std::int64_t{status}},
                  {"request_bytes", static_cast<std::int64_t>(request_bytes)},
                  {"response_bytes", static_cast<std::int64_t>(response_bytes)},
                  {"seconds", std::chrono::duration<double>(took).count()}});
}

void lease_or_refuse(net::Lease& lease, const net::MemoryPool& pool, std::size_t size) {
  if (pool.exhausted() && lease.bytes() + size > net::connection_allowance_bytes)
    throw Failure(503, "busy", "too many large requests are in progress; retry later");
  lease.add(size);
}

std::int32_t existing_partition(const stream::TopicMetadata& topic, std::int64_t partition,
                                std::string field) {
  if (partition >= 0 && partition < std::ssize(topic.partitions))
    return static_cast<std::int32_t>(partition);
  throw Failure(404, "unknown_partition",
                fmt::format("the topic {} has partitions 0 to {}", in_quotes(topic.name),
                            topic.partitions.size() - 1),
                std::move(field));
}

}  // namespace varve::inline v0::http
