// For builds without varve::tier.
#include "stream/partition/tiering.hpp"

namespace varve::inline v0::stream {

namespace {

Result<std::unique_ptr<Tiering>> refuse_store(const Context& context) {
  if (!context.options.tier.store) return std::unique_ptr<Tiering>();
  return Error(varve::Errc::invalid_argument,
               "BrokerOptions::tier needs a build with -DVARVE_WITH_TIER=ON");
}

}  // namespace

Result<void> claim_store(tier::ObjectStore& /*store*/, std::string_view /*claim_id*/,
                         EmptyStore /*empty*/) {
  return Error(varve::Errc::invalid_argument,
               "claim_store needs a build with -DVARVE_WITH_TIER=ON");
}

Result<void> check_claim(tier::ObjectStore& store, std::string_view claim_id, EmptyStore empty) {
  return claim_store(store, claim_id, empty);
}

Result<void> force_claim(tier::ObjectStore& store, std::string_view claim_id, EmptyStore empty) {
  return claim_store(store, claim_id, empty);
}

Result<void> check_forced_claim(tier::ObjectStore& store, std::string_view claim_id,
                                EmptyStore empty) {
  return claim_store(store, claim_id, empty);
}

Result<std::unique_ptr<Tiering>> open_tiering(Context& context, Table& /*metadata*/) {
  return refuse_store(context);
}

// NOLINTBEGIN(performance-unnecessary-value-param): the other definition moves it
Result<std::unique_ptr<Tiering>> open_cluster_tiering(Context& context,
                                                      ClusterTierPorts /*ports*/) {
  return refuse_store(context);
}
// NOLINTEND(performance-unnecessary-value-param)

}  // namespace varve::inline v0::stream
