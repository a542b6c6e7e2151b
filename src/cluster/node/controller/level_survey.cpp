#include "cluster/node/controller/level_survey.hpp"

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
  using Reply = Response<NodeRelease>;
  result_.reset();
  asked_ = addresses();
  const auto use = [this, asked = asked_](const std::vector<Reply>& replies) {
    running_ = false;
    CommonLevel& common = result_.emplace();
    for (std::size_t i = 0; i < asked.size(); ++i) common.add(asked[i], release_in(replies[i]));
    on_done_();
  };
  const stream::Gather<Reply> all(asked_.size(), use);
  for (std::size_t i = 0; i < asked_.size(); ++i)
    core_.send(asked_[i], message::AskVersion{}, core_.node_timeout(), all.slot(i));
}

std::optional<CommonLevel> LevelSurvey::take() {
  auto result = std::exchange(result_, std::nullopt);
  if (result && asked_ != addresses()) result.reset();
  return result;
}

void LevelSurvey::invalidate() { asked_.clear(); }

}  // namespace varve::inline v0::cluster
