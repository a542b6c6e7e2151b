#include "stream/client/membership.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// How long a consumer waits for a coordinator on another node.
constexpr Millis heartbeat_wait{100};
constexpr Millis leave_wait{2000};
constexpr Millis store_wait{2000};

}  // namespace

std::vector<std::vector<TopicPartition>> assign_partitions(
    std::string_view protocol, const std::map<std::string, std::size_t>& counts,
    const std::vector<std::vector<std::string>>& topics) {
  std::vector<std::vector<TopicPartition>> assignments(topics.size());
  std::size_t turn = 0;
  for (const auto& [topic, count] : counts) {
    std::vector<std::size_t> readers;
    for (std::size_t member = 0; member < topics.size(); ++member) {
      if (std::find(topics[member].begin(), topics[member].end(), topic) != topics[member].end())
        readers.push_back(member);
    }
    for (std::size_t i = 0; i < count && !readers.empty(); ++i) {
      const std::size_t reader =
          protocol == "range" ? i * readers.size() / count : turn++ % readers.size();
      assignments[readers[reader]].push_back({topic, static_cast<std::int32_t>(i)});
    }
  }
  return assignments;
}

Membership::Membership(Service& service, const std::vector<std::string>& topics,
                       const ConsumerOptions& options, Wakeup& wakeup)
    : service_(service), wakeup_(wakeup), member_{options.group} {
  const std::string subscription = encode_subscription(topics);
  request_.client_id = options.client_id;
  request_.client_host = "in-process";
  request_.session_timeout = request_.rebalance_timeout = options.session_timeout;
  request_.protocol_type = "consumer";
  request_.protocols = {{"range", subscription}, {"roundrobin", subscription}};
  request_.require_member_id = true;  // so that it can leave while its join is waiting
  request_.in_process = true;
}

Membership::~Membership() {
  if (member_.member_id.empty()) return;
  // The broker may be closed next, which would drop a request that has not left the node.
  std::future<ItemErrors> left;
  service_.send(LeaveGroup{member_.group, {{member_.member_id}}}, complete_future(left));
  (void)left.wait_for(leave_wait);
}

std::size_t Membership::partition_count(const std::string& topic) const {
  const TopicPtr found = service_.catalog().topic(topic);
  return found ? found->partitions.size() : 0;
}

// An unreachable coordinator does not void the assignment: its successor knows the group.
bool Membership::heartbeat(bool waits) {
  Millis wait{0};
  if (!heartbeat_.valid()) {
    service_.send(Heartbeat{member_}, complete_future(heartbeat_));
    if (waits) wait = heartbeat_wait;
  }
  if (heartbeat_.wait_for(wait) != std::future_status::ready) return true;
  const Errc error = heartbeat_.get();
  return error == Errc::none || is_retriable(error);
}

bool Membership::is_current(bool waits) {
  current_ = current_ && heartbeat(waits) &&
             std::all_of(assigned_counts_.begin(), assigned_counts_.end(), [&](const auto& topic) {
               return partition_count(topic.first) == topic.second;
             });
  return current_;
}

Result<bool> Membership::join(Clock::time_point deadline, bool waits) {
  for (;;) {
    if (!joining_.valid() && !syncing_.valid()) send_join();
    if (joining_.valid()) {
      if (joining_.wait_until(deadline) != std::future_status::ready) return false;
      const JoinResult joined = joining_.get();
      member_.member_id = joined.member_id;
      VARVE_TRY(handle(joined.error));
      if (joined.error != Errc::none) continue;
      member_.generation = joined.generation;
      send_sync(joined);
      // The leader waits only for a write. Returning now would leave Start::latest undecided.
      if (waits && !joined.members.empty()) (void)syncing_.wait_for(store_wait);
    }
    if (syncing_.wait_until(deadline) != std::future_status::ready) return false;
    const SyncResult synced = syncing_.get();
    VARVE_TRY(handle(synced.error));
    if (synced.error != Errc::none) continue;
    auto assignment = decode_assignment(synced.assignment);
    if (!assignment)
      return Error(Errc::inconsistent_group_protocol, "the leader's assignment is malformed");
    assignment_ = *std::move(assignment);
    return current_ = true;
  }
}

// Succeeds if joining again is the remedy.
Result<void> Membership::handle(Errc error) {
  if (error == Errc::unknown_member_id) member_.member_id.clear();
  if (error == Errc::none || error == Errc::unknown_member_id ||
      error == Errc::member_id_required || error == Errc::rebalance_in_progress ||
      error == Errc::illegal_generation)
    return {};
  if (error == Errc::policy_violation) return Error(error, group_limit_advice);
  return Error(service_.is_closed() ? Errc::broker_not_available : error,
               "joining group '" + member_.group + "'");
}

void Membership::send_join() {
  heartbeat_ = {};
  request_.member = member_;
  service_.send(request_, wakeup_.complete(joining_));
}

void Membership::send_sync(const JoinResult& joined) {
  std::vector<JoinedMember> members = joined.members;
  // Static members keep their place, as with Kafka's assignors.
  std::sort(members.begin(), members.end(), [](const JoinedMember& a, const JoinedMember& b) {
    return std::tie(a.instance_id, a.member_id) < std::tie(b.instance_id, b.member_id);
  });
  std::vector<std::vector<std::string>> topics;
  assigned_counts_.clear();
  for (const JoinedMember& member : members) {
    topics.push_back(decode_subscription(member.metadata).value_or(std::vector<std::string>()));
    for (const std::string& topic : topics.back()) assigned_counts_[topic] = partition_count(topic);
  }
  auto assignments = assign_partitions(joined.protocol, assigned_counts_, topics);
  SyncGroup request{member_};
  for (std::size_t i = 0; i < members.size(); ++i)
    request.assignments.push_back(
        {members[i].member_id, encode_assignment(std::move(assignments[i]))});
  service_.send(std::move(request), wakeup_.complete(syncing_));
}

}  // namespace varve::inline v0::stream
