// Clients that append and read at any replica, with and without conditions.
#include "world.hpp"

namespace varve::sim {

void World::call_any_replica() {
  Node& node = any_node();
  if (!node.runs() || node.shunned) return;
  if (random_.one_in(4)) {
    node.replica->read_barrier([this, &node, least = acknowledged_end_](const Result<Offset>& end) {
      if (end && (end->value < least || node.log->high_watermark() < *end))
        report("a read at " + node.address() + " would miss what was acknowledged before");
    });
    return check(node);
  }
  std::vector<Replica::Proposal> proposals;
  for (std::uint64_t count = random_.between(1, 2); count > 0; --count)
    proposals.push_back(make_forwardable(node));
  node.replica->append(std::move(proposals));
  check(node);
}

Replica::Proposal World::make_forwardable(Node& node) {
  std::optional<Offset> no_end;
  Replica::Proposal proposal = make_proposal(node, no_end, false);
  proposal.may_forward = true;
  const Epoch epoch{static_cast<std::uint32_t>(node.replica->term())};
  if (random_.one_in(3)) proposal.conditions.end = Offset{node.replica->tail().last().end_offset};
  if (random_.one_in(3))
    proposal.conditions.epoch = Epoch{epoch.value - (random_.one_in(3) ? 1 : 0)};
  proposal.done = [this, epoch, wanted = proposal.conditions, follows = !node.replica->leads(),
                   done = std::move(proposal.done)](const Result<OffsetRange>& range) {
    const bool epoch_holds = wanted.epoch.value_or(epoch) == epoch;
    if (range && (!epoch_holds || wanted.end.value_or(range->begin) != range->begin))
      report("a batch was appended although its condition does not hold");
    if (!range && range.error() == Errc::conflict) {
      ++outcome.conflicts;
      if (epoch_holds && !wanted.end) report("a batch was refused for the condition of another");
    }
    if (range && follows) ++outcome.forwarded;
    done(range);
  };
  return proposal;
}

void World::check_appended_once() const {
  std::set<std::uint64_t> seen;
  for (std::size_t offset = 0; offset < agreed_.size(); ++offset)
    if (!seen.insert(agreed_[offset]).second)
      violate("offset " + std::to_string(offset) + " repeats an earlier record");
}

}  // namespace varve::sim
