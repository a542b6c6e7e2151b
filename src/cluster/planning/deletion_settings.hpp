// The settings of a node that decide a deletion, and which of them apply while nodes disagree.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/metadata/records.hpp"
#include "stream/base/deletion_rules.hpp"

namespace varve::inline v0::cluster {

// By the keys of `varve serve`, with times in milliseconds. Equal settings have equal texts.
using DeletionSettings = std::map<std::string, std::string, std::less<>>;

VARVE_EXPORT DeletionSettings deletion_settings(const stream::BrokerOptions& options);

// Each node stores its own among the metadata's values, under its id.
inline constexpr std::string_view deletion_settings_space = "deletion-settings";
VARVE_EXPORT std::string encode_deletion_settings(const DeletionSettings& settings);
VARVE_EXPORT std::optional<DeletionSettings> decode_deletion_settings(std::string_view value);

// A setting of this node that does not apply, because it would delete what another node keeps.
struct OverriddenSetting {
  std::string key{};
  std::string own{};
  std::string applied{};
  NodeId node = -1;  // one that keeps more
  std::string theirs{};
};

// The applied values are the same on every node. Keys and values that this release does not know
// are ignored.
VARVE_EXPORT std::vector<OverriddenSetting> find_overridden(
    const DeletionSettings& own, const std::map<NodeId, DeletionSettings>& others);
// For messages: with a unit, unless the key has one.
VARVE_EXPORT std::string setting_in_words(std::string_view key, const std::string& value);
VARVE_EXPORT stream::DeletionOverrides to_overrides(const std::vector<OverriddenSetting>& settings);

}  // namespace varve::inline v0::cluster
