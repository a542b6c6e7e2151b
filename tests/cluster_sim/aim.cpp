#include "cluster_sim/aim.hpp"

#include "cluster_sim/world.hpp"
#include "stream/api/service.hpp"

namespace varve::cluster_sim {

std::int32_t Aim::holder_of(Role role, Random& random) {
  // The loss of one node stops only the partitions that need all their replicas.
  std::vector<stream::TopicPartition> choices;
  for (const Ledger::Partition& one : world_.ledger.partitions())
    choices.insert(choices.end(), one.topic.write_quorum == one.topic.replicas ? 4 : 1,
                   one.address());
  const stream::TopicPartition partition = pick(random, choices);
  std::int32_t holder = -1;
  world_.operate([&](stream::Broker& broker) {
    const stream::Catalog& catalog = broker.service()->catalog();
    const auto topic = catalog.topic(partition.topic);
    if (topic && catalog.cluster())
      holder = role == Role::coordinator
                   ? catalog.cluster()->coordinator
                   : topic->partitions.at(static_cast<std::size_t>(partition.partition)).leader;
    return Result<void>();
  });
  return holder;
}

Node& Aim::await_turn(const Step& step) {
  Random random(step.seed);
  const std::int32_t holder = step.role == Role::none ? -1 : holder_of(step.role, random);
  cue_ = step.cue;
  if (!cue_.empty() && scheduler().wait(&cue_, scheduler().now() + 3s)) count("step.cued");
  const auto found = std::ranges::find(world_.nodes, holder, &Node::id);
  return holder >= 0 && found != world_.nodes.end() ? *found : world_.node(step.node);
}

void Aim::arm(std::uint64_t seed) {
  ++orders_;
  random_ = Random(seed);
  strikes_left_ = pick_number(random_, 1, world_.features.is_tiny ? 2 : 4);
  choose_target();
}

void Aim::arm_for_restart(std::uint64_t seed) {
  arm(seed);
  strikes_left_ = 1;
  choose_restart();
}

void Aim::disarm() {
  strikes_left_ = 0;
  ++orders_;
  heal();
}

void Aim::choose_restart() {
  is_fixed_ = true;
  target_ = random_.one_in(4) ? "restart.process" : "restart.replica";
}

void Aim::choose_target() {
  is_fixed_ = !world_.features.targets.empty();
  if (is_fixed_) return void(target_ = pick(random_, world_.features.targets));
  if (seen_.empty()) return;
  target_ =
      std::next(seen_.begin(), static_cast<std::ptrdiff_t>(random_.below(seen_.size())))->first;
}

void Aim::see(std::string_view event) {
  constexpr int rare_max = 5;
  if (event == cue_) scheduler().wake(&cue_);
  const int host = simos::this_thread->process->host->id;
  if (host == 0) return;
  const int times = ++seen_[std::string(event)];
  if (strikes_left_ == 0 || sighted_ != nullptr) return;
  if (!(!is_fixed_ && times <= rare_max && random_.one_in(4 * static_cast<unsigned>(times))) &&
      !(event == target_ && (is_fixed_ || random_.one_in(2))))
    return;
  note(Detail::steps, fmt::format("is sighted at {}", event));
  sighted_ = &world_.node(host);
  scheduler().wake(this);
}

void Aim::strike(Node& node) {
  auto fault = pick<std::string_view>(
      random_, {"kill", "kill", "cut_power", "cut_power", "cut_all_power", "cut_all_power",
                "fail_disk", "fill_disk", "isolate", "pause"});
  if (target_.starts_with("restart.") && is_fixed_) {
    fault = pick<std::string_view>(random_, {"kill", "cut_power", "cut_power", "cut_all_power"});
    count("strike.after_restart");
  }
  if (fault == "fail_disk" && !world_.repairs.lose_disk(node)) fault = "kill";
  note(Detail::steps, fmt::format("strike: {} n{}", fault, node.host.id));
  count(fmt::format("strike.{}", fault));
  world_.causes.see_action(fault, node.host.id);
  for (Node& one : world_.nodes)
    if (&one == &node || fault == "cut_all_power") struck_.push_back(&one);
  if (fault == "kill") node.kill();
  if (fault == "pause") node.pause();
  if (fault == "isolate") world_.isolate(node);
  if (fault == "fail_disk") node.disk.fails_once = true;
  if (fault == "fill_disk") node.disk.is_full = true;
  if (!fault.ends_with("power")) return;
  for (Node* const one : struck_) world_.lose_cache(*one);
  for (Node* const one : struck_) one->cut_power(random_.one_in(2) ? 0 : random_.fraction());
}

void Aim::heal() {
  for (Node* const node : std::exchange(struck_, {})) world_.heal(*node);
}

void Aim::watch() {
  for (auto& entry : seen_) entry.second = 0;
  for (;; sighted_ = nullptr) {
    scheduler().wait(this);
    const Time deadline = scheduler().now() + 300ms;
    for (int left = random_.one_in(3) ? 0 : pick_number(random_, 1, 12); left > 0; --left)
      sighted_->disk.await_change(deadline);
    if (strikes_left_ == 0) continue;
    --strikes_left_;
    strike(*sighted_);
    const bool crashes_again = !sighted_->is_running() && random_.one_in(3);
    const std::uint64_t orders = orders_;
    scheduler().sleep(world_.features.paced(pick<Time>(random_, {20ms, 500ms, 4s})));
    heal();
    if (orders != orders_) continue;
    if (crashes_again) ++strikes_left_;
    crashes_again ? choose_restart() : choose_target();
  }
}

}  // namespace varve::cluster_sim
