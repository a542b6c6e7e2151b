#include "cluster/node/replicas/settings_exchange.hpp"

#include <charconv>
#include <string>

#include <fmt/format.h>

#include "stream/topic/metadata_format.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr stream::Check settings_differ{"settings-differ", stream::Severity::warning};

stream::Finding overridden_finding(const OverriddenSetting& one) {
  const auto words = [&](const std::string& value) { return setting_in_words(one.key, value); };
  return {settings_differ,
          fmt::format("its {} is '{}', but that of node {} is '{}'; the cluster applies '{}', "
                      "which keeps more",
                      one.key, words(one.own), one.node, words(one.theirs), words(one.applied)),
          fmt::format("restart the nodes with the same {}", one.key)};
}

}  // namespace

bool SettingsExchange::apply(const Changes& changes) {
  const std::string prefix = fmt::format("{}{}/", stream::value_prefix, deletion_settings_space);
  for (const KeyValue& change : changes) {
    if (!change.key.starts_with(prefix)) continue;
    NodeId id = -1;
    std::from_chars(change.key.data() + prefix.size(), change.key.data() + change.key.size(), id);
    stored_.erase(id);
    if (auto settings = decode_deletion_settings(change.value.value_or("")))
      stored_[id] = *std::move(settings);
  }
  std::map<NodeId, DeletionSettings> others = stored_;
  std::erase_if(others, [this](const auto& one) {
    const NodeRecord* const node = core_.metadata->node(one.first);
    return node == nullptr || node->id == core_.self() || node->state == NodeState::decommissioned;
  });
  const std::vector<OverriddenSetting> overridden = find_overridden(own_, others);
  stream::Findings findings;
  for (const OverriddenSetting& one : overridden) findings.push_back(overridden_finding(one));
  findings_.set(std::move(findings));
  return core_.broker.deletion.set_overrides(to_overrides(overridden));
}

void SettingsExchange::tick() {
  const auto stored = stored_.find(core_.self());
  if (!core_.ready || is_storing_ || (stored != stored_.end() && stored->second == own_)) return;
  Changes changes{{std::to_string(core_.self()), encode_deletion_settings(own_)}};
  const NodeId next_node = core_.metadata->cluster().value_or(ClusterRecord()).next_node;
  for (const auto& [id, settings] : stored_)
    if (id < next_node && core_.metadata->node(id) == nullptr)
      changes.push_back({std::to_string(id)});
  is_storing_ = true;
  submit_(command::WriteValues{std::string(deletion_settings_space), std::move(changes)},
          [this](const Response<Outcome>&) { is_storing_ = false; });
}

}  // namespace varve::inline v0::cluster
