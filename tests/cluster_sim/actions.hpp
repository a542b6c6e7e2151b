// The actions of a plan's steps.
#pragma once

#include "cluster_sim/world.hpp"
#include "varve/stream/backup.hpp"

namespace varve::cluster_sim {

struct Scene {
  World& world;
  Node& node;
  Random random;
};

// Returns false if its precondition does not hold, or the cluster has refused it.
using Action = std::function<bool(Scene&)>;
using ActionTable = std::map<std::string_view, Action>;

ActionTable outage_actions();
ActionTable operator_actions();
ActionTable loss_actions();
ActionTable flood_actions();
bool stop_if_allowed(Scene& scene);
bool change_routinely(Scene& scene);
bool freeze_queue(Scene& scene, QueueLedger::Freeze how);

// See draw_scenario().
const std::map<std::string_view, void (*)(Scene&)>& scenarios();
void wrong_clock(Scene& scene);
void clock_jump(Scene& scene);
void disk_model(Scene& scene);
void old_sole_voter(Scene& scene);
void backup_yields(Scene& scene);
void low_budget(Scene& scene);
void unforeseen_error(Scene& scene);

// Each request goes to any node.
stream::BackupChannel backup_channel(World& world);

inline ActionTable all_actions() {
  ActionTable all = outage_actions();
  all.merge(operator_actions());
  all.merge(loss_actions());
  all.merge(flood_actions());
  all["stop_if_allowed"] = stop_if_allowed;
  all["change_routinely"] = change_routinely;
  all["delay_jobs"] = [](Scene& s) { return freeze_queue(s, QueueLedger::Freeze::delay); };
  all["block_dead_letters"] = [](Scene& s) { return freeze_queue(s, QueueLedger::Freeze::reject); };
  return all;
}

}  // namespace varve::cluster_sim
