// Members of groups in Kafka's two protocols, and the rules for generations and ownership.
#include "cluster_sim/outsider.hpp"

namespace varve::cluster_sim {
namespace {

constexpr stream::Millis member_session = 20s;

bool must_rejoin(stream::Errc error) {
  using enum stream::Errc;
  return error == rebalance_in_progress || error == unknown_member_id ||
         error == illegal_generation || error == fenced_member_epoch;
}

// Returns whether it is a member of a new, stable generation.
bool rejoin(Outsider& client, stream::MemberRef& member, const std::string& token) {
  const auto joined = client.ask(stream::JoinGroup{.member = member,
                                                   .session_timeout = member_session,
                                                   .rebalance_timeout = 3s,
                                                   .protocol_type = "tokens",
                                                   .protocols = {{"any", token}}});
  if (joined.error == stream::Errc::unknown_member_id) member.member_id.clear();
  if (must_rejoin(joined.error)) return false;
  client.require_success(joined.error, "JoinGroup");
  member.member_id = joined.member_id;
  member.generation = joined.generation;
  const auto synced =
      client.ask(stream::SyncGroup{.member = member, .assignments = {{member.member_id, token}}});
  if (must_rejoin(synced.error)) return false;
  client.require_success(synced.error, "SyncGroup");
  client.require(synced.assignment == token, "a member gets its assignment",
                 synced.assignment + " is not " + token);
  return true;
}

struct ConsumerMember {
  std::string id{};
  std::int32_t epoch = stream::ConsumerHeartbeat::joining;
  stream::ConsumerTopics owned{};
  Time confirmed_at{};

  bool shares_partition_with(const ConsumerMember& other) const {
    for (const stream::ConsumerTopic& own : owned)
      for (const stream::ConsumerTopic& theirs : other.owned)
        if (own.id == theirs.id &&
            std::ranges::find_first_of(own.partitions, theirs.partitions) != own.partitions.end())
          return true;
    return false;
  }
};

void send_heartbeat(Outsider& client, ConsumerMember& member) {
  if (member.id.empty()) member.id = std::to_string(Outsider::random().bits());
  const bool leaves = member.epoch > 0 && Outsider::random().one_in(10);
  stream::ConsumerHeartbeat request{
      .member = {"owners", leaves ? stream::ConsumerHeartbeat::leaving : member.epoch, member.id},
      .rebalance_timeout = 5min,
      .topics = std::vector<std::string>(),
      .owned = member.owned,
      .session_timeout = member_session};
  for (const Topic& topic : client.world.topics) request.topics->push_back(topic.name);
  const Time sent_at = scheduler().now();
  const auto reply = client.ask(request);
  if (leaves || must_rejoin(reply.status.code)) return void(member = {});
  client.require_success(reply.status.code, "ConsumerHeartbeat: " + reply.status.message);
  client.require(reply.epoch >= member.epoch, "generations only rise",
                 fmt::format("a member's epoch goes from {} to {}", member.epoch, reply.epoch));
  count("client.heartbeat");
  member = {member.id, reply.epoch, reply.assignment.value_or(member.owned), sent_at};
}

}  // namespace

// Each generation commits its own number as the metadata of an offset.
void join_classic_group(Outsider& client) {
  const stream::TopicPartition partition = client.address_of(0);
  client.patience = 8s;
  stream::MemberRef member{"generations"};
  std::optional<stream::MemberRef> earlier;
  for (;; client.pace(6s)) {
    const std::string token = std::to_string(Outsider::random().bits());
    if (!rejoin(client, member, token)) continue;
    const auto stale = std::exchange(earlier, member);
    // A group that has lost all its members may repeat a generation, because new ones get new ids.
    client.require(
        !stale || stale->member_id != member.member_id || stale->generation < member.generation,
        "generations only rise", fmt::format("generation {} is stable again", member.generation));
    const stream::Errc committed =
        error_of(client.ask(stream::CommitOffsets{member, {{partition, 0, -1, token}}}));
    if (must_rejoin(committed)) continue;
    client.require_success(committed, "CommitOffsets");
    count("client.generation_committed");
    client.pace(2s);
    if (stale) {
      const auto reply = client.ask(stream::CommitOffsets{*stale, {{partition, 0, -1, "stale"}}});
      client.require(error_of(reply) != stream::Errc::none, "an invalid request is refused",
                     "an old generation commits an offset");
      count("client.stale_generation");
    }
    const auto found = client.ask(stream::FetchOffsets{member.group, {{partition}}});
    client.require_success(error_of(found), "FetchOffsets");
    client.require(found.offsets.at(0).metadata == token, "offsets do not go back",
                   fmt::format("generation {} has lost its commit", member.generation));
    if (Outsider::random().one_in(4))
      client.ask(stream::LeaveGroup{member.group, {{std::exchange(member.member_id, "")}}});
  }
}

void join_consumer_group(Outsider& client) {
  std::array<ConsumerMember, 2> members;
  for (;; client.pace(1500ms)) {
    std::swap(members[0], members[1]);
    send_heartbeat(client, members[0]);
    // The other may have been removed, also by a late request.
    const Time now = scheduler().now();
    if (now - members[1].confirmed_at > member_session / 2 ||
        members[1].confirmed_at < client.straggles_until)
      continue;
    client.require(!members[0].shares_partition_with(members[1]), "a partition has one owner",
                   fmt::format("members of the epochs {} and {} share one", members[0].epoch,
                               members[1].epoch));
    if (!members[0].owned.empty() && !members[1].owned.empty()) count("client.partitions_divided");
  }
}

}  // namespace varve::cluster_sim
