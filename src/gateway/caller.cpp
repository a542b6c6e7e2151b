#include "gateway/caller.hpp"

namespace varve::inline v0::gateway {
namespace {

std::string operation_name(Operation operation) {
  switch (operation) {
    case Operation::read:
      return "Read";
    case Operation::write:
      return "Write";
    case Operation::create:
      return "Create";
    case Operation::remove:
      return "Delete";
    case Operation::alter:
      return "Alter";
    case Operation::alter_configs:
      return "AlterConfigs";
    case Operation::idempotent_write:
      return "IdempotentWrite";
    default:
      return "Describe";
  }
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
  if (allows(operation, type, resource)) return std::nullopt;
  const char* const kind = type == ResourceType::topic   ? "topic"
                           : type == ResourceType::group ? "group"
                                                         : "cluster";
  return Denial{operation_name(operation) + " on the " + kind, resource};
}

std::optional<Denial> Caller::check_topic_creation(std::string_view topic) const {
  if (allows(Operation::create, ResourceType::cluster, auth::cluster_name)) return std::nullopt;
  return check(Operation::create, ResourceType::topic, topic);
}

}  // namespace varve::inline v0::gateway
