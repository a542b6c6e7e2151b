// A client that commits and deletes the offsets of groups without members.
#include "cluster_sim/outsider.hpp"

namespace varve::cluster_sim {
namespace {

struct KeptGroup {
  std::string name = fmt::format("kept{}", Outsider::random().bits());
  std::map<PartitionId, std::string> metadata{};  // empty: it has no offset
};

template <class Request>
void change_offset(Outsider& client, const Request& request, const TablePromise& promise) {
  const auto check = [&world = client.world, promise](const auto&) {
    world.durability.check_entry(promise);
  };
  const stream::Errc error = error_of(client.ask(request, {}, check));
  // An earlier attempt may have deleted the group's last offset.
  if (!promise.is_deleted || error != stream::Errc::group_id_not_found)
    client.require_success(error, "a change of an offset");
}

void change_group(Outsider& client, KeptGroup& group) {
  const PartitionId id = client.any_partition();
  const stream::TopicPartition address = client.address_of(id);
  const std::uint64_t choice = group.metadata[id].empty() ? 0 : Outsider::random().below(5);
  const std::string token = choice <= 2 ? std::to_string(Outsider::random().bits()) : "";
  const TablePromise promise = metadata_promise(group.name, address, token);
  group.metadata[id] = token;
  if (!token.empty())
    return change_offset(client, stream::CommitOffsets{{group.name}, {{address, 0, -1, token}}},
                         promise);
  count("client.offsets_deleted");
  if (choice == 3)
    return change_offset(client, stream::DeleteOffsets{group.name, {address}}, promise);
  change_offset(client, stream::DeleteGroup{group.name}, promise);
  for (auto& entry : group.metadata) entry.second.clear();
}

void check_group(Outsider& client, const KeptGroup& group) {
  const auto reply = client.ask(stream::FetchOffsets{group.name});
  std::map<PartitionId, std::string> found;
  for (const stream::CommittedOffset& one : reply.offsets)
    found[client.world.ledger.find(
        one.partition.topic, static_cast<std::uint32_t>(one.partition.partition))] = one.metadata;
  client.require_success(reply.error, "FetchOffsets");
  for (const auto& [id, metadata] : group.metadata)
    client.require(found[id] == metadata, "a group has the offsets that were last committed",
                   fmt::format("{} has '{}' for {}, not '{}'", group.name, found[id],
                               client.world.ledger.partitions()[id].name(), metadata));
}

}  // namespace

void keep_offsets(Outsider& client) {
  std::vector<KeptGroup> groups(1);
  for (;; client.pace(2s)) {
    client.straggles_until = {};
    change_group(client, groups.back());
    // A late copy of the request is harmless only while the group does not change again.
    if (client.straggles_until != Time() || Outsider::random().one_in(8)) groups.emplace_back();
    check_group(client, pick(Outsider::random(), groups));
    count("client.offsets_kept");
  }
}

}  // namespace varve::cluster_sim
