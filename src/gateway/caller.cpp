#include "gateway/caller.hpp"

#include "auth/acl_names.hpp"

namespace varve::inline v0::gateway {
namespace {

// As Kafka writes it: "AlterConfigs".
std::string operation_name(Operation operation) {
  std::string name;
  bool starts_word = true;
  for (const char c : auth::acl_name(operation)) {
    if (c != '-') name += starts_word ? static_cast<char>(c - 'a' + 'A') : c;
    starts_word = c == '-';
  }
  return name;
}

}  // namespace

bool HostRates::try_spend(const std::string& host) {
  if (per_second_ == 0) return true;
  const std::lock_guard lock(mutex_);
  return rates_.try_emplace(host, per_second_).first->second.try_spend(net::SteadyClock::now());
}

void HostRates::forget_idle_hosts() {
  const auto idle_since = net::SteadyClock::now() - std::chrono::seconds(1);
  const std::lock_guard lock(mutex_);
  std::erase_if(rates_, [&](const auto& entry) { return entry.second.paid_until() < idle_since; });
}

std::optional<Denial> Caller::check(Operation operation, ResourceType type,
                                    std::string_view resource) const {
  const bool is_allowed = allows(operation, type, resource);
  auth::note_access(service_, principal, operation, type, resource, is_allowed);
  if (is_allowed) return std::nullopt;
  return Denial{operation_name(operation) + " on the " + auth::acl_name(type), resource};
}

std::optional<Denial> Caller::check_topic_creation(std::string_view topic) const {
  if (allows(Operation::create, ResourceType::cluster, auth::cluster_name)) return std::nullopt;
  return check(Operation::create, ResourceType::topic, topic);
}

}  // namespace varve::inline v0::gateway
