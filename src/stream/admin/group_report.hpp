// The members and the lag of groups, as every tool shows them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "stream/admin/group_lag.hpp"
#include "stream/admin/report_terms.hpp"

namespace varve::inline v0::stream {

struct MemberReport {
  std::string id{};
  std::optional<std::string> instance_id{};
  std::string client_id{};
  std::string host{};
  std::vector<TopicPartition> assignment{};  // in the topics that the viewer may see
  Total partitions{};                        // their number
};

struct VARVE_EXPORT GroupReport {
  std::string name{};
  Errc error = Errc::none;  // the coordinator's; nothing below is known then
  GroupState state = GroupState::dead;
  bool is_share = false;
  std::int64_t idle_ms = -1;  // as in GroupDescription
  std::vector<MemberReport> members{};
  std::vector<PartitionLag> partitions{};  // sorted; in the topics that the viewer may see
  Total lag{};
  std::int64_t held_back = 0;  // the part of the known lag that is behind an open transaction
  std::int64_t partitions_offline = 0;
  bool has_hidden_topics = false;

  // Those of `partitions`, which a reset covers unless it names others. Sorted.
  std::vector<std::string> topics() const;
  std::string why_no_topics() const;
};

// The viewer must be allowed to see the group.
VARVE_EXPORT GroupReport report_group(MeasuredGroup group, const Viewer& viewer);

// The same, but it counts only the members and the partitions in one topic.
VARVE_EXPORT GroupReport report_group_in(const std::string& topic, MeasuredGroup group,
                                         const Viewer& viewer);

// Collects the first groups that a viewer may see, from the replies to ListGroupPage.
class VARVE_EXPORT VisibleGroups {
 public:
  // `limit` is at least 1.
  VisibleGroups(ListGroupPage first, std::size_t limit)
      : wanted_(std::move(first)), limit_(limit) {}

  // The request whose reply add() needs. Nullopt once the list is complete.
  const std::optional<ListGroupPage>& wanted() const { return wanted_; }
  void add(std::vector<GroupDescription> page, const Viewer& viewer);

  // Ordered by name, and without their members.
  const std::vector<GroupDescription>& groups() const { return groups_; }
  // Where a further list would begin, if there are more. It tells no hidden name.
  const std::optional<ListGroupPage>& rest() const { return rest_; }

 private:
  std::optional<ListGroupPage> wanted_;
  std::size_t limit_;
  std::vector<GroupDescription> groups_;
  std::optional<ListGroupPage> rest_;
};

}  // namespace varve::inline v0::stream
