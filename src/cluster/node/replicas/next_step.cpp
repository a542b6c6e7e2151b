#include "cluster/node/replicas/next_step.hpp"

#include <algorithm>

namespace varve::inline v0::cluster {
namespace {

using GroupMembers = std::vector<Replication::Member>;

template <class T>
const T* at_address(const std::vector<T>& all, const std::string& address) {
  const auto found =
      std::find_if(all.begin(), all.end(), [&](const T& one) { return one.address == address; });
  return found == all.end() ? nullptr : &*found;
}

bool can_take_over(const GroupGoal& goal, const WantedMember& wanted, const GroupMembers& members) {
  const auto* const member = at_address(members, wanted.address);
  return wanted.address != goal.self && wanted.may_lead && member != nullptr && member->votes &&
         member->in_sync;
}

Step hand_over(const GroupGoal& goal, const GroupMembers& members) {
  for (const WantedMember& wanted : goal.members)
    if (can_take_over(goal, wanted, members)) return {Step::Kind::transfer, wanted.address};
  return {};
}

bool has_all_wanted(const GroupGoal& goal, const GroupMembers& members) {
  return std::all_of(goal.members.begin(), goal.members.end(), [&](const WantedMember& wanted) {
    const auto* const member = at_address(members, wanted.address);
    if (wanted.optional && (member == nullptr || !member->votes || !wanted.alive)) return true;
    return member != nullptr && member->in_sync && (member->votes || !wanted.votes);
  });
}

Step grow(const GroupGoal& goal, const GroupMembers& members) {
  for (const WantedMember& wanted : goal.members) {
    const auto* const member = at_address(members, wanted.address);
    if (member != nullptr && member->in_sync && wanted.votes && !member->votes)
      return {Step::Kind::set_role, wanted.address, true};
  }
  for (const WantedMember& wanted : goal.members)
    if (wanted.alive && at_address(members, wanted.address) == nullptr)
      return {Step::Kind::add, wanted.address, false};
  return {};
}

// The leader goes last, so that its successor is one of the final voters.
Step trim(const GroupGoal& goal, const GroupMembers& members) {
  Step step;
  for (const Replication::Member& member : members) {
    const WantedMember* const wanted = at_address(goal.members, member.address);
    if (wanted != nullptr && (wanted->votes || !member.votes)) continue;
    if (member.address == goal.self) {
      step = hand_over(goal, members);
    } else {
      return {wanted != nullptr ? Step::Kind::set_role : Step::Kind::remove, member.address};
    }
  }
  return step;
}

// Adding a member again changes nothing, unless another replica is at its address now.
Step replace_wiped(const GroupGoal& goal, const GroupMembers& members) {
  for (const Replication::Member& member : members) {
    const WantedMember* const wanted = at_address(goal.members, member.address);
    if (wanted != nullptr && wanted->alive && !member.in_sync &&
        member.last_contact.value_or(goal.silence) >= goal.silence)
      return {Step::Kind::add, member.address, member.votes};
  }
  return {};
}

}  // namespace

Step next_step(const GroupGoal& goal, const GroupMembers& members) {
  const auto is_step = [](const Step& step) { return step.kind != Step::Kind::none; };
  if (Step step = goal.step_down ? hand_over(goal, members) : Step(); is_step(step)) return step;
  if (goal.members.empty()) return {};
  if (!goal.gone.empty()) return {Step::Kind::remove, goal.gone.front()};
  if (Step step = grow(goal, members); is_step(step)) return step;
  if (Step step = has_all_wanted(goal, members) ? trim(goal, members) : Step(); is_step(step))
    return step;
  if (goal.prefer_first && can_take_over(goal, goal.members.front(), members))
    return {Step::Kind::transfer, goal.members.front().address};
  return replace_wiped(goal, members);
}

bool is_settled(const GroupGoal& goal, const GroupMembers& members) {
  return has_all_wanted(goal, members) &&
         std::all_of(members.begin(), members.end(), [&](const Replication::Member& member) {
           const WantedMember* const wanted = at_address(goal.members, member.address);
           return wanted != nullptr && wanted->votes == member.votes;
         });
}

}  // namespace varve::inline v0::cluster
