// golden/calls_v1.txt holds each call of protocol version 1 and its reply. It never changes. In a
// sample, neighbouring fields differ, so that a change of their order shows.
#include "cluster/routing/calls.hpp"

#include <set>

#include "cluster/golden_samples.hpp"

namespace varve::cluster::routing {
namespace {

struct Exchange {
  std::string name;
  Call call;
  Reply reply;
};

template <class C>
Exchange exchange(std::string name, C call, typename C::Reply reply) {
  return {std::move(name), std::move(call), std::move(reply)};
}

std::vector<Exchange> partition_exchanges() {
  const TopicPartition of{"t", 1};
  const Status why{Errc::corrupt_message, "why"};
  const auto isolation = stream::Isolation::read_committed;
  const stream::OffsetResult found{why, 2, 3, 4};
  const stream::ProduceRequest batch{of, bytes("batch"), {}, Ack::quorum, false};
  return {exchange("produce", ProduceCall{{2, 3}, {batch}}, {{why, 2, 3, 4, {{5, "bad"}}}}),
          exchange("fetch", FetchCall{2, {{{of, 3, 4, 5}}, isolation, Millis(6), 7, 8}},
                   {{why, 2, 3, 4, {{5, 6, 7}}, {std::byte{8}}}}),
          exchange("cancel-fetch", CancelFetchCall{2}, Errc::none),
          exchange("list-offset", stream::ListOffset{of, 2, isolation, 3}, found),
          exchange("end-of-epoch", stream::EndOfEpoch{of, 2, 3}, found),
          exchange("delete-records", stream::DeleteRecords{of, 2}, found),
          exchange("describe-partitions", stream::DescribePartitions{{of}, true},
                   {{of, why, 2, 3, 4, 5, "folder", 6, 7, 8, {{{9, 10}, 11, 12, 13, 14}}}}),
          exchange("marker", stream::MarkerRequest{of, {2, 3}, true, 4}, why)};
}

std::vector<Exchange> group_exchanges() {
  const TopicPartition of{"t", 1};
  const stream::MemberRef member{"g", 2, "m", "i"};
  const Errc error = Errc::not_coordinator;
  const stream::ItemErrors errors{error, {Errc::unknown_member_id}};
  const stream::CommittedOffset offset{of, 2, 3, "note", Errc::unstable_offset_commit};
  const stream::GroupDescription group{"g", error, stream::GroupState::stable,         "type",
                                       "p", 2,     {{"m", "i", "c", "h", "data", "a"}}};
  stream::JoinGroup join{member, "c", "h", Millis(3), Millis(4), "type", {{"p", "data"}}};
  join.require_member_id = true;
  stream::JoinGroup local_join = join;
  local_join.in_process = true;
  const stream::JoinResult joined{error, 2, "type", "p", "l", "m", true, {{"m", "i", "data"}}};
  return {exchange("join", join, joined),
          exchange("join-in-process", local_join, {}),
          exchange("sync", stream::SyncGroup{member, "type", "p", {{"m", "a"}}},
                   {error, "type", "p", "a"}),
          exchange("heartbeat", stream::Heartbeat{member}, error),
          exchange("leave", stream::LeaveGroup{"g", {{"m", "i"}}}, errors),
          exchange("list-groups", stream::ListGroups{}, {error, {group}}),
          exchange("describe-group", stream::DescribeGroup{"g"}, group),
          exchange("delete-group", stream::DeleteGroup{"g"}, error),
          exchange("commit", stream::CommitOffsets{member, {offset}, "id", {4, 5}}, errors),
          exchange("fetch-offsets", stream::FetchOffsets{"g", {{of}}, true}, {error, {offset}}),
          exchange("fetch-all-offsets", stream::FetchOffsets{"g"}, {}),
          exchange("delete-offsets", stream::DeleteOffsets{"g", {of}}, errors)};
}

std::vector<Exchange> transaction_exchanges() {
  const TopicPartition of{"t", 1};
  const stream::TransactionRef transaction{"id", {2, 3}};
  const Errc error = Errc::not_coordinator;
  const stream::TransactionDescription described{
      "id", error, stream::TransactionState::prepare_abort, {2, 3}, Millis(4), 5, {of}};
  return {exchange("init-producer", stream::InitProducer{"id", Millis(2), {3, 4}},
                   {{error, "why"}, {2, 3}}),
          exchange("add-partitions", stream::AddPartitionsToTransaction{transaction, {of}},
                   {error, {Errc::producer_fenced}}),
          exchange("add-offsets", stream::AddOffsetsToTransaction{transaction, "g"}, error),
          exchange("end-transaction", stream::EndTransaction{transaction, true}, error),
          exchange("list-transactions", stream::ListTransactions{}, {error, {described}}),
          exchange("describe-transaction", stream::DescribeTransaction{"id"}, described),
          exchange("check-transaction", stream::CheckTransaction{{2, 3}, of}, error),
          exchange("owes-marker", stream::OwesMarker{2, of}, error)};
}

TEST_CASE("routing: every call of version 1 and its reply keep their encoding",
          "[cluster][routing]") {
  Samples samples;
  std::set<std::size_t> kinds;
  for (const auto& some : {partition_exchanges(), group_exchanges(), transaction_exchanges()}) {
    for (const Exchange& one : some) {
      CAPTURE(one.name);
      const Buffer call = encode_call(one.call);
      const Buffer reply = encode_reply(one.reply);
      CHECK(encode_call(decode_call(call).value()) == call);
      CHECK(encode_reply(decode_reply(one.call, reply).value()) == reply);
      samples[one.name] = text(call);
      samples[one.name + "-reply"] = text(reply);
      kinds.insert(one.call.index());
    }
  }
  // Level 6 adds a section with each group's idle time, which earlier nodes skip.
  const std::string idle_time = std::string("\6\0\0\0\x08", 5) + std::string(8, '\xff');
  for (const char* name : {"describe-group-reply", "list-groups-reply"}) {
    REQUIRE(samples[name].ends_with(idle_time));
    samples[name].resize(samples[name].size() - idle_time.size());
  }
  samples["refusal"] = text(encode_refusal({Errc::invalid_request, "why"}));
  CHECK(kinds.size() == 26);
  check_golden(samples, "calls_v1.txt");
}

}  // namespace
}  // namespace varve::cluster::routing
