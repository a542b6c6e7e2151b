// The consumers of the group model. They follow either protocol, but lose replies, fall silent, and
// commit long after they were replaced. Each reply is also checked against its reference.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "machines/classic_reference.hpp"
#include "machines/consumer_reference.hpp"
#include "machines/coordinator_rig.hpp"
#include "stream/group/group_coordinator.hpp"

namespace varve::test::machines {

struct GroupClient {
  enum class Next : std::uint8_t { join, sync, heartbeat };

  stream::MemberRef who{"g"};
  bool is_classic = false;
  std::vector<stream::GroupProtocol> protocols{};
  Next next = Next::join;
  int awaited = 0;                 // the number of its open request
  bool has_lost_reply = false;     // to its last request
  std::vector<std::string> led{};  // the members, if it is a classic leader
  std::set<std::int32_t> assigned{};
  // The partitions that it reads. A partition's later owner has a higher number.
  std::map<std::int32_t, std::uint64_t> tenures{};
};

class GroupClients {
  using Errc = stream::Errc;
  using Client = std::shared_ptr<GroupClient>;
  using Next = GroupClient::Next;

 public:
  enum class Protocol : std::uint8_t { classic, consumer, both };

  GroupClients(ModelRun& run, CoordinatorRig& rig,
               std::optional<stream::GroupCoordinator>& coordinator)
      : protocol(static_cast<Protocol>(run.below(3))),
        run_(run),
        rig_(rig),
        coordinator_(coordinator) {
    if (protocol == Protocol::classic)
      classic.emplace(run, [this] { return describe().generation; });
    if (protocol == Protocol::consumer) consumer.emplace(run);
    for (std::size_t i = 0; i < live.size(); ++i) start(i);
  }

  const Protocol protocol;
  std::optional<ClassicReference> classic;  // a group with both protocols has no reference
  std::optional<ConsumerReference> consumer;
  std::array<Client, 3> live;
  std::vector<Client> replaced;
  std::int32_t partition_count = 2;
  bool is_calm = false;

  stream::GroupDescription describe() const {
    return coordinator_->handle(stream::DescribeGroup{"g"});
  }

  // Replaces the client by a new process. Only the first has an instance id.
  void start(std::size_t index) {
    if (live[index] && !live[index]->tenures.empty()) replaced.push_back(live[index]);
    GroupClient& client = *(live[index] = std::make_shared<GroupClient>());
    client.is_classic = protocol == Protocol::both ? run_.one_in(2) : protocol == Protocol::classic;
    if (index == 0) client.who.instance_id = "static";
    if (!client.is_classic) client.who.member_id = fmt::format("c{}", ++numbers_);
    const std::string topics = stream::encode_subscription({"t"});
    client.protocols = {{"range", topics}, {"sticky", topics}};
    if (run_.one_in(2)) std::swap(client.protocols[0], client.protocols[1]);
    if (!is_calm && run_.one_in(4)) client.protocols.pop_back();
  }

  // Sends the client's next request. One that waits for a reply rarely gives up on it.
  void act(const Client& client) {
    if (client->awaited != 0 && (is_calm || !run_.one_in(4))) return;
    if (!client->is_classic) return send_heartbeat(client);
    if (client->next == Next::heartbeat && (is_calm || !run_.one_in(10)))
      return send_classic_heartbeat(*client);
    client->next == Next::sync ? send_sync(client) : send_join(client);
  }

  void leave(std::size_t index) {
    const Client client = live[index];
    client->tenures.clear();
    start(index);
    if (client->who.member_id.empty()) return;
    run_.note("{} leaves", client->who.member_id);
    if (!client->is_classic) {
      client->who.generation = client->who.instance_id ? stream::ConsumerHeartbeat::away
                                                       : stream::ConsumerHeartbeat::leaving;
      return send_heartbeat(client);
    }
    const stream::MemberRef who = client->who;  // which the reply to an open request may change
    const auto result =
        coordinator_->handle(stream::LeaveGroup{"g", {{who.member_id, who.instance_id}}});
    if (classic)
      run_.expect_same(to_text(result.items.at(0)), to_text(classic->leave(who)), "leave");
  }

  // After a crash, replies may be missing, or say that the coordinator has moved.
  void compare_replies(bool has_crashed) {
    const auto actual = std::exchange(replies_, {});
    if (!classic) return;
    auto expected = std::exchange(classic->replies, {});
    for (const auto& [number, text] : actual) {
      const auto one = expected.extract(number);
      if (!has_crashed || !text.starts_with(to_text(Errc::not_coordinator)))
        run_.expect_same(text, one ? one.mapped() : "no reply", fmt::format("reply {}", number));
    }
    run_.expect(has_crashed || expected.empty(), "each request gets its reply");
  }

  void disconnect() {
    for (const Client& client : live)
      if (std::exchange(client->awaited, 0) != 0) client->has_lost_reply = true;
  }

 private:
  // Whether the client gets the reply to request `number`.
  bool receives(GroupClient& client, int number) {
    if (client.awaited != number) return false;
    client.awaited = 0;
    client.has_lost_reply = !is_calm && run_.one_in(10);
    return !client.has_lost_reply;
  }

  void take(GroupClient& client, std::int32_t partition) {
    client.tenures.emplace(partition, ++tenures_);
  }

  static void on_classic_error(GroupClient& client, Errc error) {
    if (error == Errc::none) return;
    client.next = Next::join;
    if (error == Errc::unknown_member_id || error == Errc::fenced_instance_id)
      client.who.member_id.clear();
  }

  void send_join(const Client& client) {
    client->tenures.clear();
    client->next = Next::join;
    const stream::JoinGroup request{.member = client->who,
                                    .client_id = "k",
                                    .session_timeout = stream::Millis(session_ms),
                                    .rebalance_timeout = stream::Millis(rebalance_ms),
                                    .protocol_type = "consumer",
                                    .protocols = client->protocols,
                                    .require_member_id = !is_calm && run_.one_in(3)};
    const std::uint64_t draws = rig_.environment->draws;
    const std::string new_id =
        client->who.instance_id.value_or("k") + "-" + stream::to_text(rig_.context.random_uuid());
    rig_.environment->draws = draws;
    const int number = client->awaited = ++numbers_;
    run_.note("request {}: '{}' joins, or {}", number, client->who.member_id, new_id);
    coordinator_->handle(request, [this, client, number](const stream::JoinResult& result) {
      run_.note("reply {}: {}", number, replies_[number] = reply_text(result));
      if (!receives(*client, number)) return;
      if (result.error == Errc::member_id_required) client->who.member_id = result.member_id;
      if (result.error != Errc::none) return on_classic_error(*client, result.error);
      client->who.member_id = result.member_id;
      client->who.generation = result.generation;
      client->next = Next::sync;
      client->led.clear();
      for (const stream::JoinedMember& member : result.members)
        client->led.push_back(member.member_id);
    });
    if (classic) classic->join(number, request, new_id);
  }

  void send_sync(const Client& client) {
    stream::SyncGroup request{client->who};
    const auto count = static_cast<std::int32_t>(client->led.size());
    for (std::int32_t i = 0; i < count; ++i) {
      std::vector<stream::TopicPartition> own;
      for (std::int32_t partition = 0; partition < partition_count; ++partition)
        if ((partition + client->who.generation) % count == i) own.push_back({"t", partition});
      request.assignments.push_back(
          {client->led[static_cast<std::size_t>(i)], stream::encode_assignment(own)});
    }
    const int number = client->awaited = ++numbers_;
    run_.note("request {}: {} syncs in {}", number, client->who.member_id, client->who.generation);
    coordinator_->handle(request, [this, client, number](const stream::SyncResult& result) {
      replies_[number] = reply_text(result);
      if (!receives(*client, number)) return;
      client->next = Next::heartbeat;
      on_classic_error(*client, result.error);
      for (const auto& one : stream::decode_assignment(result.assignment)
                                 .value_or(std::vector<stream::TopicPartition>()))
        take(*client, one.partition);
      run_.note("reply {}: {}, {} partitions", number, to_text(result.error),
                client->tenures.size());
    });
    if (classic) classic->sync(number, request);
  }

  void send_classic_heartbeat(GroupClient& client) {
    const Errc error = coordinator_->handle(stream::Heartbeat{client.who});
    run_.note("{} heartbeats in {}: {}", client.who.member_id, client.who.generation,
              to_text(error));
    if (classic)
      run_.expect_same(to_text(error), to_text(classic->heartbeat(client.who)), "heartbeat");
    on_classic_error(client, error);
  }

  void send_heartbeat(const Client& client) {
    const bool is_leaving = std::ranges::count(live, client) == 0;
    const bool joins = !is_leaving && client->next == Next::join;
    if (joins) client->who.generation = stream::ConsumerHeartbeat::joining;
    if (is_calm || !run_.one_in(3))
      std::erase_if(client->tenures,
                    [&](const auto& one) { return !client->assigned.contains(one.first); });
    stream::ConsumerHeartbeat request{client->who};
    const bool sends_all = joins || client->has_lost_reply || client->awaited != 0;
    if (sends_all) request.rebalance_timeout = stream::Millis(rebalance_ms);
    if (sends_all) request.topics = std::vector<std::string>{"t"};
    if (sends_all || is_calm || !run_.one_in(4)) {
      stream::ConsumerTopic owned{stream::Uuid{1}};
      for (const auto& [partition, tenure] : client->tenures) owned.partitions.push_back(partition);
      request.owned = stream::ConsumerTopics(owned.partitions.empty() ? 0 : 1, owned);
    }
    const int number = client->awaited = ++numbers_;
    run_.note("request {}: {} heartbeats in {} with {} partitions", number, client->who.member_id,
              client->who.generation, client->tenures.size());
    coordinator_->handle(
        request, [this, client, number, request](const stream::ConsumerHeartbeatResult& result) {
          if (consumer) consumer->on_reply(request, result);
          const bool is_received = receives(*client, number);
          run_.note("reply {}: {} in {}, received: {}", number, to_text(result.status.code),
                    result.epoch, is_received);
          if (is_received) on_heartbeat_reply(*client, result);
        });
  }

  void on_heartbeat_reply(GroupClient& client, const stream::ConsumerHeartbeatResult& result) {
    client.has_lost_reply = result.status.code == Errc::not_coordinator;
    if (client.has_lost_reply) return;
    client.next = result.status.ok() ? Next::heartbeat : Next::join;
    if (!result.status.ok()) return client.tenures.clear();
    client.who.generation = result.epoch;
    if (!result.assignment) return;
    client.assigned = partitions_in(*result.assignment);
    for (const std::int32_t partition : client.assigned) take(client, partition);
  }

  ModelRun& run_;
  CoordinatorRig& rig_;
  std::optional<stream::GroupCoordinator>& coordinator_;
  std::map<int, std::string> replies_;  // of this step
  int numbers_ = 0;
  std::uint64_t tenures_ = 0;
};

}  // namespace varve::test::machines
