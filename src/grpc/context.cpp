#include "grpc/context.hpp"

#include <utility>

#include "net/log_event.hpp"
#include "net/tls_context.hpp"

namespace varve::inline v0::grpc {
namespace {

bool try_spend(net::RateLimit& rate) {
  const auto now = SteadyClock::now();
  if (rate.paid_until() >= now) return false;
  rate.spend(1, now);
  return true;
}

}  // namespace

Context::Context(std::shared_ptr<stream::Service> broker, ServerOptions settings)
    : service(std::move(broker)), options(std::move(settings)) {}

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

bool Context::spend_rate(const std::string& host) {
  const std::uint64_t limit = options.limits.requests_per_second_max;
  if (limit == 0) return true;
  const std::lock_guard lock(mutex_);
  return try_spend(rates_.try_emplace(host, limit).first->second);
}

void Context::forget_idle_hosts() {
  const auto idle_since = SteadyClock::now() - std::chrono::seconds(1);
  const std::lock_guard lock(mutex_);
  std::erase_if(rates_, [&](const auto& entry) { return entry.second.paid_until() < idle_since; });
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
  if (const std::lock_guard lock(mutex_); !try_spend(reports_)) return;
  net::log_event(options.logger.get(), level, name, fields);
}

}  // namespace varve::inline v0::grpc
