#include "grpc/context.hpp"

#include <utility>

#include "auth/listener_lock.hpp"
#include "net/log_event.hpp"
#include "net/tls_context.hpp"
#include "varve/detail/base/thread_role.hpp"

namespace varve::inline v0::grpc {
namespace {

ServerOptions with_bound_security(const std::shared_ptr<stream::Service>& service,
                                  ServerOptions options) {
  options.security = auth::bound_to(service, std::move(options.security));
  return options;
}

}  // namespace

Context::Context(std::shared_ptr<stream::Service> broker, ServerOptions settings)
    : service(std::move(broker)), options(with_bound_security(service, std::move(settings))) {}

bool Context::add(const CallPtr& call) {
  const std::lock_guard lock(mutex_);
  calls_.emplace(call.get(), call);
  return calls_.size() <= options.limits.calls_max;
}

void Context::remove(const Call& call) {
  const std::lock_guard lock(mutex_);
  calls_.erase(&call);
}

std::vector<CallPtr> Context::calls() const {
  const std::lock_guard lock(mutex_);
  std::vector<CallPtr> all;
  all.reserve(calls_.size());
  for (const auto& entry : calls_) all.push_back(entry.second);
  return all;
}

void Context::set_surplus(const std::string& peer, std::optional<Refusal> why) {
  const std::lock_guard lock(mutex_);
  if (why) {
    surplus_[peer] = *why;
  } else {
    surplus_.erase(peer);
  }
}

const char* Context::refuse_if_surplus(const std::string& peer) {
  std::unique_lock lock(mutex_);
  const auto found = surplus_.find(peer);
  if (found == surplus_.end()) return nullptr;
  const Refusal refusal = found->second;
  lock.unlock();
  service->direct().note_refused_connection(refusal.why, refusal.is_of_host);
  report(LogLevel::warn, "grpc_connection_refused", {{"peer", peer}, {"reason", refusal.why}});
  return refusal.why;
}

std::optional<CertificateIdentity> Context::identify(const std::string& certificate) {
  constexpr std::size_t identities_max = 1024;
  {
    const std::lock_guard lock(mutex_);
    if (const auto found = identities_.find(certificate); found != identities_.end())
      return found->second;
  }
  auto identity = net::identity_in_pem(certificate);
  const std::lock_guard lock(mutex_);
  if (identities_.size() >= identities_max) identities_.clear();
  if (identity) identities_.emplace(certificate, *identity);
  return identity;
}

void Context::report(LogLevel level, std::string_view name,
                     std::initializer_list<LogField> fields) {
  if (const std::lock_guard lock(mutex_); !reports_.try_spend(SteadyClock::now())) return;
  const detail::ThreadRoleScope role(detail::ThreadRole::service);  // stop() waits for this thread
  net::log_event(options.logger.get(), level, name, fields);
}

}  // namespace varve::inline v0::grpc
