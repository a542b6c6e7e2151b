// golden/control_v1.txt holds version 1 of the control plane's records and messages, one a line: a
// name, then the bytes in hexadecimal. It never changes once released.
#include <fmt/format.h>

#include "cluster/golden_samples.hpp"
#include "cluster/metadata/metadata.hpp"
#include "cluster/metadata/record_format.hpp"
#include "cluster/protocol/messages.hpp"
#include "cluster/protocol/relayed.hpp"

namespace varve::cluster {
namespace {

constexpr Uuid sample_id{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16};
constexpr GroupId sample_group{sample_id, 0};

NodeRecord sample_node() { return {2, "b:1", 77, "r", NodeState::draining}; }

Changes sample_metadata() {
  const Assignment assignment{{1, 2}, 2,  3,    4, 5, true, {6}, {7}, 8, {{9, "a:1", 10, true}},
                              11,     12, true, 13};
  return {put(ClusterRecord{3}), put(sample_node()),
          put(TopicRecord{"t", sample_id, 1, {{"k", "v"}}}), put(sample_group, assignment)};
}

std::vector<Message> sample_messages() {
  using namespace message;
  std::vector<Message> all{Hello{},
                           Submit{command::Sync{}},
                           Report{1,
                                  2,
                                  3,
                                  true,
                                  false,
                                  true,
                                  {{"kafka", "a:9"}},
                                  4,
                                  5,
                                  {{sample_group, 6, 7, true, 8, false, {1}, {{2, 9}}}}},
                           Discard{sample_group, 1, 2},
                           Elect{sample_group},
                           FetchProducers{sample_group},
                           Probe{sample_group, 1},
                           Describe{},
                           ListPartitions{"t"},
                           Recover{true}};
  for (const Command& one : std::vector<Command>{
           command::Register{sample_node(), 1},
           command::CreateTopic{"t", 1, {{"k", "v"}}, true, 2, {{3, 4}}}, command::DeleteTopic{"t"},
           command::AddPartitions{"t", 2, true},
           command::AlterConfig{"t", {{"k", stream::ConfigOp::append, "v"}}, true, false},
           command::WriteValues{"s", {{"k", "v"}, {"gone"}}},
           command::SetStartOffset{sample_group, 1}, command::Reassign{{"t", 1}, {2}},
           command::SetReplicas{"t", 1}, command::Rebalance{}, command::Drain{1, true},
           command::RemoveNode{1, true}, command::RecoverGroup{sample_group, 1, 2}})
    all.emplace_back(Execute{5, one});
  return all;
}

template <class T>
std::string sample_response(T value) {
  const stream::Buffer encoded = encode_response(Response<T>{{}, std::move(value)});
  CHECK(encode_response(decode_response<T>(encoded)) == encoded);
  return std::string(text(encoded));
}

Samples make_samples() {
  Samples all;
  for (const KeyValue& record : sample_metadata()) all[record.key] = *record.value;
  all["receipt"] = encode_record(Receipt{1, 2});
  all["identity"] =
      encode_record(Identity{1, sample_id, "n", "a:1", 2, 3, {sample_node()}, true, false, true});
  all["replica"] = encode_record(LocalReplica{sample_group, "t", 1, 2, true});
  int number = 0;
  for (const Message& one : sample_messages())
    all[fmt::format("request-{:02}", number++)] = text(encode_request({sample_id, one}));
  all["refusal"] = text(encode_refusal({stream::Errc::not_controller, "why"}));
  all["greeting"] = sample_response(
      Greeting{"a:1", 1, "r", {"b:1"}, 2, sample_id, 3, {sample_node()}, true, false, "c:1"});
  all["outcome"] = sample_response(Outcome{1, 2});
  all["acknowledgement"] = sample_response(ReportAck{1});
  all["probe"] = sample_response(ProbeResult{false, true, {"a:1"}, 1, 2});
  all["description"] = sample_response(
      ClusterDescription{"id",
                         1,
                         2,
                         {{3, "a:1", "r", {{"k", "a:9"}}, "active", true, false, true, 4, 5}},
                         6,
                         7,
                         8,
                         9});
  all["partitions"] = sample_response(std::vector<PartitionDescription>{
      {"t", 1, 2, 3, 4, 5, true, {{6, true, false, true, false, 7}}}});
  all["recoveries"] = sample_response(std::vector<PartitionRecovery>{{"t", 1, 2}});
  return all;
}

Samples make_level_2_samples() {
  using namespace message;
  Samples all;
  all["level"] = *put(LevelRecord{2}).value;
  all[receipt_key(1, 1026)] =
      encode_record(Receipt{1026, 2}, Status{stream::Errc::not_controller, "why"});
  int number = 0;
  for (const Message& one : std::vector<Message>{
           AskRelease{}, IsAwaited{1}, AskRoster{sample_group, 1, {"", 2, {3, 4}, 5, {6, 7}}},
           ReportWithCopies{{1, 2, 3}, {"f"}}, ListCopies{}, IsConfirmed{}})
    all[fmt::format("request-{:02}", number++)] = text(encode_request({sample_id, one}));
  all["release"] = sample_response(Release{2});
  all["roster"] = sample_response(Roster{{"1"}, 2, true});
  all["copies"] = sample_response(std::vector<NodeCopies>{{1, {"f"}}});
  all["relayed"] = text(encode_relayed({true, "a:1", Millis(2), bytes("call")}));
  all["relayed-reply"] = text(encode_relayed_reply(stream::Buffer{std::byte{1}}));
  all["relayed-failure"] = text(encode_relayed_reply(Error(varve::Errc::indeterminate)));
  return all;
}

}  // namespace

TEST_CASE("formats: the comparison of keys keeps its encoding", "[formats]") {
  Samples all;
  all["ask"] = text(encode_request({{}, message::CompareKeys{"a"}}));
  all["reply"] = text(encode_response(Response<KeyComparison>{{}, {"b", "c"}}));
  check_golden(all, "keys_v1.txt");
}

TEST_CASE("cluster: the question for a node's health keeps its encoding", "[formats]") {
  Samples all;
  all["ask"] = text(encode_request({{}, message::ListHealth{true}}));
  all["reply"] = text(encode_response(
      Response<NodeConditions>{{}, {{2, {Health::disk_slow, "a", 3, false, 4, -2}}}}));
  check_golden(all, "health_v1.txt");
}

TEST_CASE("cluster: a node's report and the check of a stop keep their encoding", "[formats]") {
  NodeReport report{{Health::disk_slow, "a", 3, false, 4, -2, true}, true, {3}, {"h", 6, false}};
  report.condition.findings = {{{"b", stream::Severity::error}, "c", "d", {"e", 5, "f"}}};
  const PartitionDescription partition{"t", 0, 1, 2, 3, 2, false, {{1, true, true}}};
  Samples all;
  all["ask"] = text(encode_request({{}, message::AskReport{true}}));
  all["report"] = text(encode_response(Response<NodeReport>{{}, report}));
  all["check"] = text(encode_request({{}, message::CheckStop{2, true}}));
  all["verdict"] = text(encode_response(Response<StopExplanation>{{}, {{partition}, {}, {"g"}}}));
  check_golden(all, "reports_v1.txt");
}

TEST_CASE("cluster: the messages of an upgrade keep their encoding", "[formats]") {
  Samples all;
  all["ask"] = text(encode_request({{}, message::AskVersion{}}));
  all["release"] = text(encode_response(Response<NodeRelease>{{}, {"a", 4, false}}));
  all["list"] = text(encode_request({{}, message::ListVersions{}}));
  all["versions"] = text(encode_response(Response<ClusterVersions>{{}, {3, {{2, "a", 4, true}}}}));
  all["finish"] = text(encode_request({{}, message::Submit{command::FinishUpgrade{}}}));
  check_golden(all, "upgrade_v1.txt");
}

TEST_CASE("cluster: the question for disk space keeps its encoding", "[formats]") {
  Samples all;
  all["ask"] = text(encode_request({{}, message::AskSpace{}}));
  all["space"] = text(encode_response(Response<stream::DiskSpace>{{}, {2, 1}}));
  check_golden(all, "space_v1.txt");
}

TEST_CASE("cluster: records and messages keep their version 1 encoding", "[formats]") {
  check_golden(make_samples(), "control_v1.txt");
}

TEST_CASE("cluster: the additions of protocol level 2 keep their encoding", "[formats]") {
  check_golden(make_level_2_samples(), "control_level2.txt");
}

TEST_CASE("cluster: a request is decoded whole or refused", "[formats]") {
  for (const Message& one : sample_messages()) {
    stream::Buffer encoded = encode_request({sample_id, one});
    CHECK(encode_request(decode_request(encoded).value()) == encoded);
    for (std::size_t size = 0; size < encoded.size(); ++size)
      REQUIRE_FALSE(decode_request({encoded.data(), size}));
    encoded[1] = std::byte{2};
    CHECK(decode_request(encoded).error().context().starts_with("the request has version 2"));
  }
}

TEST_CASE("cluster: metadata of a later version is not misread", "[formats]") {
  Metadata metadata;
  REQUIRE(metadata.apply(sample_metadata(), 4));
  CHECK(metadata.node_at("b:1")->state == NodeState::draining);
  CHECK(metadata.assignment(metadata.find({"t", 0}).value())->start_offset == 13);
  for (KeyValue record : sample_metadata()) {
    record.value->front() = 2;
    CHECK_FALSE(Metadata().apply({record}, 1));
  }
}

}  // namespace varve::cluster
