#include "kafka/client_quotas.hpp"

#include "varve/detail/base/never_destroyed.hpp"

namespace varve::inline v0::kafka {

std::shared_ptr<ClientQuotas> ClientQuotas::of(const stream::Catalog& catalog) {
  static std::mutex mutex;
  static detail::NeverDestroyed<std::map<const stream::Catalog*, std::weak_ptr<ClientQuotas>>> kept;
  auto& all = *kept;
  const std::lock_guard lock(mutex);
  std::erase_if(all, [](const auto& entry) { return entry.second.expired(); });
  auto quotas = all[&catalog].lock();
  if (!quotas) all[&catalog] = quotas = std::make_shared<ClientQuotas>(catalog);
  return quotas;
}

std::shared_ptr<const QuotaTable> ClientQuotas::table() {
  const std::lock_guard lock(mutex_);
  refresh();
  return table_;
}

std::shared_ptr<TokenBucket> ClientQuotas::bucket(QuotaKind kind, const std::string& user,
                                                  const std::string& client,
                                                  TokenBucket::Time now) {
  constexpr std::size_t buckets_max = 100'000;
  const std::lock_guard lock(mutex_);
  refresh();
  remove_idle(now);
  const auto* const entry = table_->find(kind, user, client);
  if (entry == nullptr) return nullptr;
  const QuotaEntity& entity = entry->first;
  const double rate = entry->second.at(kind);

  Key key{kind, std::nullopt, std::nullopt};
  if (entity.user.form != QuotaName::Form::absent) std::get<1>(key) = user;
  if (entity.client.form != QuotaName::Form::absent)
    std::get<2>(key) = std::hash<std::string>()(client);
  // Clients can invent ids without end. Beyond the limit, new ones share a default quota.
  if (entity.client.form == QuotaName::Form::fallback && buckets_.size() >= buckets_max &&
      !buckets_.contains(key))
    std::get<2>(key).reset();

  const auto found = buckets_.try_emplace(key, std::make_shared<TokenBucket>(rate, now)).first;
  found->second->set_rate(rate, now);
  return found->second;
}

void ClientQuotas::refresh() {
  const std::uint64_t current = revision();
  if (table_ && loaded_revision_ == current) return;
  table_ = std::make_shared<const QuotaTable>(catalog_.values(QuotaTable::space));
  loaded_revision_ = current;
}

// A debt outlives its connections, so reconnecting does not reset it.
void ClientQuotas::remove_idle(TokenBucket::Time now) {
  if (now < next_removal_) return;
  next_removal_ = now + std::chrono::seconds(10);
  std::erase_if(buckets_, [now](const auto& entry) {
    return entry.second.use_count() == 1 && entry.second->is_full(now);
  });
}

}  // namespace varve::inline v0::kafka
