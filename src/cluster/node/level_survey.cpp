#include "cluster/node/level_survey.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::cluster {

std::vector<std::string> LevelSurvey::addresses() const {
  std::vector<std::string> all;
  for (const auto& [id, node] : core_.metadata->nodes()) all.push_back(node.address);
  for (const NodeRecord& node : core_.identity.founders)
    if (!core_.metadata->cluster()) all.push_back(node.address);
  return all;
}

void LevelSurvey::start() {
  if (std::exchange(running_, true)) return;
  level_.reset();
  asked_ = addresses();
  const auto use = [this](const std::vector<Response<Release>>& replies) {
    running_ = false;
    level_ = stream::protocol_level_latest;
    // An empty optional is less than any level.
    for (const Response<Release>& reply : replies) level_ = std::min(level_, level_of(reply));
    on_done_();
  };
  const stream::Gather<Response<Release>> all(asked_.size(), use);
  for (std::size_t i = 0; i < asked_.size(); ++i)
    core_.send(asked_[i], message::AskRelease{}, core_.node_timeout(), all.slot(i));
}

std::optional<std::uint32_t> LevelSurvey::take() {
  const auto level = std::exchange(level_, std::nullopt);
  return level && asked_ == addresses() ? level : std::nullopt;
}

void LevelSurvey::invalidate() { asked_.clear(); }

}  // namespace varve::inline v0::cluster
