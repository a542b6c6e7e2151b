#include "stream/admin/group_report.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::stream {
namespace {

MemberReport report_member(const GroupDescription& group, const MemberDescription& member,
                           const Viewer& viewer) {
  MemberReport report{member.member_id, member.instance_id, member.client_id, member.client_host};
  for (TopicPartition& id : assignment_in(group, member)) {
    const bool is_visible = viewer(Sight::topic, id.topic);
    report.partitions.add(is_visible ? 1 : -1);
    if (is_visible) report.assignment.push_back(std::move(id));
  }
  return report;
}

}  // namespace

std::vector<std::string> GroupReport::topics() const {
  std::vector<std::string> names;
  for (const PartitionLag& one : partitions)
    if (names.empty() || names.back() != one.partition.topic) names.push_back(one.partition.topic);
  return names;
}

std::string GroupReport::why_no_topics() const {
  if (has_hidden_topics) return "you may not describe the group's topics";
  if (lag.is_partial) return "the group has no committed offsets, and is rebalancing";
  return "the group has no committed offsets, and no member reads a topic";
}

GroupReport report_group(MeasuredGroup group, const Viewer& viewer) {
  const GroupDescription& described = group.description;
  GroupReport report{described.group, described.error, described.state,
                     described.protocol_type == "share", described.idle_ms};
  for (const MemberDescription& member : described.members)
    report.members.push_back(report_member(described, member, viewer));
  // During a rebalance, the members of a classic group do not tell their topics.
  report.lag.is_partial = group.partitions.empty() && described.protocol_type == "consumer" &&
                          !described.members.empty() && described.state != GroupState::stable;
  for (PartitionLag& one : group.partitions) {
    const bool is_visible = viewer(Sight::topic, one.partition.topic);
    report.lag.add(is_visible ? one.lag : -1);
    report.has_hidden_topics = report.has_hidden_topics || !is_visible;
    if (!is_visible) continue;
    if (one.lag < 0) ++report.partitions_offline;
    report.held_back += one.held_back;
    report.partitions.push_back(std::move(one));
  }
  return report;
}

GroupReport report_group_in(const std::string& topic, MeasuredGroup group, const Viewer& viewer) {
  std::erase_if(group.partitions, [&](const auto& one) { return one.partition.topic != topic; });
  std::erase_if(group.description.members, [&](const MemberDescription& member) {
    return std::ranges::count(assignment_in(group.description, member), topic,
                              &TopicPartition::topic) == 0;
  });
  return report_group(std::move(group), viewer);
}

void VisibleGroups::add(std::vector<GroupDescription> page, const Viewer& viewer) {
  const std::string from = std::exchange(wanted_, std::nullopt).value_or(ListGroupPage()).from;
  if (page.size() == ListGroupPage::size) wanted_ = ListGroupPage::after(page.back().group);
  const bool sees_all = viewer(Sight::all_group_names, {});
  for (GroupDescription& one : page) {
    if (one.group < from || !(sees_all || viewer(Sight::group, one.group))) continue;
    if (groups_.size() == limit_) {
      rest_ = ListGroupPage::after(groups_.back().group);
      return wanted_.reset();
    }
    groups_.push_back(std::move(one));
  }
}

}  // namespace varve::inline v0::stream
