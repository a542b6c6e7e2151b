#include "grpc/call.hpp"

#include <absl/strings/escaping.h>
#include <absl/strings/match.h>

#include <exception>

#include <fmt/format.h>

namespace varve::inline v0::grpc {
namespace {

Failure unauthenticated(std::string why) {
  return {GRPC_STATUS_UNAUTHENTICATED, "authorization", std::move(why)};
}

}  // namespace

void Call::step(const std::function<void()>& work) noexcept {
  try {
    work();
  } catch (const Failure& failure) {
    finish(failure);
  } catch (...) {
    finish({GRPC_STATUS_INTERNAL, "", "out of memory"});
  }
}

void Call::log_in(const std::string& authorization, const std::function<void()>& next) {
  if (!caller.needs_login()) return next();
  // gRPC has verified one, but it could not be parsed. A password does not replace it.
  if (caller.lacks_certificate())
    throw Failure{GRPC_STATUS_UNAUTHENTICATED, "",
                  "the client certificate could not be read; connect again"};
  std::string login;
  if (!absl::StartsWithIgnoreCase(authorization, "Basic ") ||
      !absl::Base64Unescape(authorization.substr(6), &login) ||
      login.find(':') == std::string::npos)
    throw unauthenticated("send this metadata with the value 'Basic BASE64(USER:PASSWORD)'");
  const std::string user = login.substr(0, login.find(':'));
  caller.log_in(
      *this, user, login.substr(user.size() + 1), [this, next](auth::PasswordCheck check) {
        if (check == auth::PasswordCheck::busy)
          throw Failure{GRPC_STATUS_UNAVAILABLE, "",
                        "too many logins are in progress; retry later"};
        if (check != auth::PasswordCheck::accepted) {
          context.report(LogLevel::warn, "grpc_login_failed", {{"host", caller.principal.host}});
          throw unauthenticated("the user name or the password is wrong");
        }
        next();
      });
}

Failure Call::user_deleted() { return unauthenticated("the user was deleted"); }

void Call::require_running() {
  if (caller.is_revoked()) throw user_deleted();
  if (context.stopping) throw Failure{GRPC_STATUS_UNAVAILABLE, "", "the server is stopping"};
  const std::lock_guard lock(fetch_mutex_);
  if (interrupted_) throw Failure{GRPC_STATUS_CANCELLED, "", "the call was cancelled"};
}

void Call::fetch(stream::FetchRequest request, std::int32_t epoch,
                 std::function<void(stream::CheckedFetch)> next) {
  require_running();
  const std::shared_ptr<stream::Service> broker = context.service;
  std::unique_lock lock(fetch_mutex_);
  const std::uint64_t number = ++fetches_;
  lock.unlock();
  using Checked = std::vector<stream::CheckedFetch>;
  stream::Cancel cancel =
      stream::fetch_checked(*broker, std::move(request), {epoch},
                            then<Checked>([this, next = std::move(next)](Checked result) {
                              require_running();
                              next(std::move(result.front()));
                            }));
  lock.lock();
  if (!interrupted_) {
    // This fetch may have completed, and the next one begun, on another thread.
    if (number == fetches_) cancel_fetch_.swap(cancel);
    return;
  }
  lock.unlock();
  if (cancel) cancel();
}

void Call::interrupt() {
  stream::Cancel cancel;
  {
    const std::lock_guard lock(fetch_mutex_);
    interrupted_ = true;
    cancel.swap(cancel_fetch_);
  }
  if (cancel) cancel();
}

void Call::refuse_if(const std::optional<gateway::Denial>& denial, std::string field) const {
  if (!denial) return;
  const std::string who = caller.principal.to_text();
  context.report(LogLevel::info, "grpc_access_denied",
                 {{"principal", who},
                  {"host", caller.principal.host},
                  {"request", method.name()},
                  {"resource", denial->resource.substr(0, 255)}});
  throw Failure{GRPC_STATUS_PERMISSION_DENIED, std::move(field),
                fmt::format("{} needs an ACL that allows {} {}", who, denial->permission,
                            in_quotes(denial->resource))};
}

void Call::authorize(Operation operation, ResourceType type, std::string_view name,
                     std::string field) const {
  // The request would wait for the node, and then run without the ACLs that it has learned.
  if (const auto cluster = catalog().cluster(); cluster && !cluster->ready)
    throw to_failure(
        {stream::Errc::broker_not_available, "this node has not joined its cluster yet"}, "");
  refuse_if(caller.check(operation, type, name), std::move(field));
}

stream::TopicPtr Call::find_topic(Operation operation, std::string_view name,
                                  const std::string& field) const {
  authorize(operation, ResourceType::topic, name, field);
  if (stream::TopicPtr found = catalog().topic(name)) return found;
  if (service().is_closed()) throw to_failure({stream::Errc::broker_not_available}, "");
  require_ok(stream::check_topic_name(name), field);
  throw to_failure({stream::Errc::unknown_topic_or_partition,
                    fmt::format("the topic {} does not exist", in_quotes(name))},
                   field);
}

void require_partition(const stream::TopicMetadata& topic, std::int32_t partition,
                       std::string field) {
  if (partition >= 0 && partition < std::ssize(topic.partitions)) return;
  throw to_failure({stream::Errc::unknown_topic_or_partition,
                    fmt::format("the topic {} has partitions 0 to {}", in_quotes(topic.name),
                                topic.partitions.size() - 1)},
                   std::move(field));
}

}  // namespace varve::inline v0::grpc
