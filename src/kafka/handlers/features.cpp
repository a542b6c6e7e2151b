#include "kafka/handlers/features.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "kafka/api_table.hpp"
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

struct FeatureLevel {
  std::string_view name;
  wire::Int16 level;
};

constexpr FeatureLevel feature_levels[] = {
    {"group.version", 1},
    {"share.version", 1},
    {"transaction.version", 2},
};

// Only an update that changes nothing succeeds.
std::string update_objection(const wire::UpdateFeaturesRequest::Update& update) {
  if (update.upgrade_type < 1 || update.upgrade_type > 3) return "the upgrade type is unknown";
  const auto* const known = std::ranges::find(feature_levels, update.name, &FeatureLevel::name);
  if (known == std::end(feature_levels))
    return update.level == 0 ? "" : "this broker does not have that feature";
  if (update.level == known->level) return {};
  return fmt::format("only level {} is supported; clients can still use the older protocol",
                     known->level);
}

}  // namespace

void advertise_versions(wire::ApiVersionsResponse& response) {
  auto& supported = response.supported.emplace();
  auto& finalized = response.finalized.emplace();
  std::int64_t& epoch = response.finalized_epoch.emplace(0);  // must grow with every change
  for (const FeatureLevel& feature : feature_levels) {
    supported.push_back({std::string(feature.name), feature.level, feature.level});
    finalized.push_back({std::string(feature.name), feature.level, feature.level});
    epoch += feature.level;
  }
  // varve's own APIs begin with VarveBackup, and are not listed.
  for (const ApiEntry& entry : api_table())
    if (entry.api.key < wire::VarveBackupRequest::api.key)
      response.apis.push_back({entry.api.key, entry.api.version_min, entry.api.version_max});
}

void handle(Call& call, wire::UpdateFeaturesRequest& request,
            wire::UpdateFeaturesResponse& response) {
  response.error = call.authorize_cluster(Operation::alter);
  if (response.error != Code::none) return;
  for (const auto& update : request.updates) {
    const std::string why = update_objection(update);
    if (why.empty()) continue;
    return set_status(response, {wire::code::invalid_update_version,
                                 fmt::format("{:.100} cannot have level {}: {}", update.name,
                                             update.level, why)});
  }
  for (auto& update : request.updates) response.results.push_back({std::move(update.name)});
}

}  // namespace varve::inline v0::kafka
