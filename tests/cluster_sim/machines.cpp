#include "cluster_sim/machines.hpp"

#include "simos/network.hpp"
#include "varve/encrypt/keys.hpp"

namespace varve::cluster_sim {

Machines::Machines(const Plan& plan, fs::path directory)
    : features(plan.features), root(std::move(directory)) {
  std::vector<std::string> peers;
  for (int number = 1; number <= features.nodes; ++number) peers.push_back(address_of_node(number));
  const encrypt::Key keys[] = {{1, {std::byte{1}}}};
  for (const std::string& address : peers) {
    const int number = static_cast<int>(nodes.size()) + 1;
    Node& added = nodes.emplace_back(number, root / fmt::format("n{}", number));
    stream::BrokerOptions& options = added.options;
    options.auto_create_topics = false;
    const Sizes& sizes = features.sizes;
    options.threads = sizes.threads;
    options.expiration_interval = sizes.expiration_interval;
    // Otherwise a wrong clock could not expire an offset.
    if (!plan.scenario.empty()) options.groups.offset_retention = std::chrono::days(7);
    options.flush_delay = sizes.flush_delay;
    options.fetch_bytes_max = sizes.fetch_bytes_max;
    // By default these depend on the real machine.
    options.memory_bytes = 256u << 20;
    options.descriptors_max = descriptors_max;
    if (!plan.scenario.empty()) options.node_partitions_max = 2000;
    options.disk.reserve_bytes = 4u << 20;
    if (features.disk_limit)
      options.disk = {disk_bytes_max,
                      features.evicts ? stream::WhenFull::delete_oldest : stream::WhenFull::refuse,
                      disk_bytes_max / 2};
    options.journal_bytes = features.journal ? sizes.journal_bytes : 0;
    options.reuse_segments = plan.seed % 4 != 0;
    if (features.encryption) options.cipher = encrypt::make_cipher(keys, 1).value();
    if (features.store)
      options.tier = {.store = store,
                      .cache_bytes = sizes.tier_cache_bytes,
                      .download_threads = 2,
                      .deletion_delay = 0s};
    if (!features.is_cluster) continue;
    added.membership = {.listen = address,
                        .peers = peers,
                        .rack = features.fetch_sessions ? rack_of_node(number) : "",
                        .election = sizes.election,
                        .heartbeat = sizes.heartbeat,
                        .balance_delay = sizes.balance_delay,
                        .rebalance_after = sizes.rebalance_after,
                        .auto_moves_max = sizes.auto_moves_max,
                        .auto_move_bytes_per_second = sizes.auto_move_bytes_per_second,
                        .snapshot_spread = sizes.snapshot_spread};
    if (features.self_healing) added.membership->heal_after = 10s;
    added.membership->auto_upgrade = !features.holds_level(number);
  }
}

bool Machines::operate(const std::function<Result<void>(stream::Broker&)>& task) {
  std::vector<Node*> usable;
  for (Node& one : nodes)
    if (one.answers() && !one.is_troubled) usable.push_back(&one);
  if (usable.empty()) return false;
  Result<void> result = Error(stream::Errc::broker_not_available, "the node was killed");
  pick(scheduler().random(), usable)->call([&](stream::Broker& broker) { result = task(broker); });
  if (!result) note(Detail::steps, "refused: " + result.error().message());
  return result.has_value();
}

void Machines::cut_link(int from, int to) { simos::network().link(from, to).is_cut = from != to; }

void Machines::isolate(Node& one) {
  one.is_troubled = true;
  for (const Node& other : nodes) {
    cut_link(one.host.id, other.host.id);
    cut_link(other.host.id, one.host.id);
  }
}

void Machines::heal_link(int one, int other) {
  simos::network().link(one, other) = simos::network().link(other, one) = {
      .latency = features.link_latency, .bytes_per_second = 100'000'000};
}

void Machines::heal(Node& one) {
  for (const Node& other : nodes) heal_link(one.host.id, other.host.id);
  store->cut_since.erase(one.host.id);
  one.disk.sync_latency = features.sync_latency;
  one.disk.is_full = one.disk.has_failed = one.disk.hangs = one.is_troubled = false;
  one.disk.fails_once = one.disk.fails_reads = false;
  one.host.clock_error = {};
  one.start();
}

void Machines::heal_all() {
  store->heal();
  for (Node& one : nodes) heal(one);
}

void Machines::kill_all() {
  for (Node& one : nodes) one.kill();
}

}  // namespace varve::cluster_sim
