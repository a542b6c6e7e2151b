#include "cluster_sim/upgrade.hpp"

#include "cluster/node/cluster_node.hpp"
#include "cluster_sim/audit.hpp"
#include "stream/base/protocol_level.hpp"
#include "stream/health/diagnosis.hpp"
#include "varve/cluster/admin.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::cluster_sim {
namespace {

constexpr std::uint32_t held_level = stream::protocol_level_floor;

// Returns false if the node does not use it yet. Only the controller can store it.
bool store_held_level(stream::Broker& broker) {
  if (broker.service()->catalog().cluster()->protocol_level == held_level) return true;
  const auto table = cluster::ClusterNode::of(*broker.service())->agent().table();
  if (const auto leadership = table ? table->leadership() : std::nullopt) {
    stream::wait_for<stream::Status>([&](const auto& done) {
      table->write(*leadership, {cluster::put(cluster::LevelRecord{held_level})}, done);
    });
  }
  return false;
}

bool reports_hold(stream::Broker& broker) {
  return std::ranges::count(stream::known_findings(*broker.service()), "upgrade-held",
                            &stream::Finding::check) != 0;
}

}  // namespace

// A new cluster begins at the latest level.
void Upgrade::hold() {
  if (world_.features.level_holders == 0) return;
  const bool is_stored = await(1min, [this] {
    bool all_have_it = true;
    for (Node& node : world_.nodes)
      node.call([&](stream::Broker& broker) { all_have_it &= store_held_level(broker); });
    return all_have_it;
  });
  if (!is_stored) violate("a healthy cluster serves requests", "storing the previous level");
  for (Node& node : world_.nodes) node.stop();
  await_health(world_);
  is_used_ = true;
  scheduler().spawn(*simos::this_thread->process, [this] {
    for (;; scheduler().sleep(1s))
      for (Node& node : world_.nodes)
        if (node.answers())
          node.post(node.session(), [this, &node](stream::Broker& broker) { check(node, broker); });
  });
  scheduler().spawn(*simos::this_thread->process, [this] {
    for (;; scheduler().sleep(scheduler().vary(1s)))
      if (scheduler().now() >= requested_at_ && !is_confirmed_) try_to_finish();
  });
}

bool Upgrade::request(Time delay) {
  requested_at_ = std::min(requested_at_, scheduler().now() + delay);
  return is_used_;
}

void Upgrade::try_to_finish() {
  world_.operate([this](stream::Broker& broker) -> Result<void> {
    const bool could_have_risen = std::exchange(may_have_risen_, true);
    const auto level = cluster::Admin(broker).finish_upgrade();
    if (!level && level.error() == stream::Errc::unsupported_version) {
      may_have_risen_ = could_have_risen;
      count("client.upgrade_refused");
    }
    if (!level) return level.error();
    if (*level != stream::protocol_level_latest)
      violate("the level rises on request", fmt::format("the reply names level {}", *level));
    note(Detail::steps, "has finished the upgrade");
    is_confirmed_ = true;
    return {};
  });
}

void Upgrade::check(const Node& node, stream::Broker& broker) const {
  const stream::Catalog& catalog = broker.service()->catalog();
  const stream::ClusterViewPtr view = catalog.cluster();
  const bool is_reported = reports_hold(broker);
  if (view != catalog.cluster() || !view->ready) return;
  const bool is_held = view->protocol_level < stream::protocol_level_latest;
  if (!is_held && !may_have_risen_)
    violate("a held level rises only on request", fmt::format("it has on node {}", node.host.id));
  // After its start, another node may not have heard from a holder yet.
  const bool knows_holder = world_.features.holds_level(node.host.id) &&
                            std::ranges::count(view->nodes, view->self, &stream::NodeInfo::id) != 0;
  if (is_reported ? !is_held : is_held && knows_holder)
    violate("upgrade-held is reported while the level is held",
            fmt::format("node {} has level {}, and {} finding", node.host.id, view->protocol_level,
                        is_reported ? "the" : "no"));
}

std::string Upgrade::problem_on(stream::Broker& broker) const {
  if (!is_used_) return {};
  if (!may_have_risen_ && !reports_hold(broker)) return "no finding upgrade-held";
  if (is_confirmed_ && broker.service()->catalog().cluster()->protocol_level == held_level)
    return "not begun to use the raised level";
  return {};
}

}  // namespace varve::cluster_sim
