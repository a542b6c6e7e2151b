// The whole of a classic consumer's subscription and assignment. api/groups.hpp has the short forms.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/groups.hpp"

namespace varve::inline v0::stream {

struct ClassicSubscription {
  std::vector<std::string> topics{};
  bool has_user_data = false;
  std::vector<TopicPartition> owned{};  // what a cooperative consumer keeps while it joins
  std::string rack{};

  static std::optional<ClassicSubscription> decode(std::string_view metadata);
};

struct ClassicAssignment {
  std::vector<TopicPartition> partitions{};
  bool has_user_data = false;

  static std::optional<ClassicAssignment> decode(std::string_view encoded);
};

// The topics that the members of a consumer group subscribe to or are assigned.
std::set<std::string> topics_of_members(const std::vector<MemberDescription>& members);

}  // namespace varve::inline v0::stream
