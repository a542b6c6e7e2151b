// For builds without varve::tier.
#include "stream/tiering/tiering.hpp"

namespace varve::inline v0::stream {

Result<std::unique_ptr<Tiering>> open_tiering(Context& context, Table& /*metadata*/) {
  if (!context.options.tier.store) return std::unique_ptr<Tiering>();
  return Error(varve::Errc::invalid_argument,
               "BrokerOptions::tier needs a build with -DVARVE_WITH_TIER=ON");
}

}  // namespace varve::inline v0::stream
