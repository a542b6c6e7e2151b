#include "cluster/routing/append_lanes.hpp"
#include "network.hpp"

namespace varve::stream {
namespace {

namespace routing = cluster::routing;
using Fate = Network::Fate;

std::future<ProduceResult> send_routed(Network& network, const std::string& value,
                                       std::int32_t partition = 1) {
  return network.start<ProduceResult>(
      &Service::produce, make_produce_request({"t", partition}, batch_of({value}), Ack::disk));
}

template <class Kind>
Network::Filter for_calls(Fate fate) {
  return [fate](std::int32_t, const routing::Call& call) {
    return call.holds<Kind>() ? fate : Fate::delivered;
  };
}

Strings stored_in(Network& network, std::int32_t partition) {
  return network.store.read(Isolation::read_uncommitted, {"t", partition});
}

TEST_CASE("routing: batches are stored once and in order through lost replies and elections",
          "[cluster][routing]") {
  Network network;
  REQUIRE(send_routed(network, "first").get().status.ok());
  network.filter([random = std::mt19937(3)](std::int32_t, const routing::Call&) mutable {
    constexpr Fate fates[] = {Fate::delivered, Fate::delivered, Fate::refused, Fate::reply_lost};
    return fates[random() % 4];
  });
  Strings expected{"first"};
  for (int round = 0; round < 30; ++round) {
    // The single-node broker behind the leaders recognizes five batches.
    std::vector<std::future<ProduceResult>> results;
    results.reserve(5);
    for (int i = 0; i < 5; ++i)
      results.push_back(send_routed(network, expected.emplace_back(std::to_string(round * 5 + i))));
    network.leaders[1] = round % 3;
    std::int64_t offset = round * 5;
    for (auto& result : results) CHECK(result.get().base_offset == ++offset);
  }
  CHECK(stored_in(network, 1) == expected);
  CHECK(network.store.service().counters().batches_duplicate > 0);
}

TEST_CASE("routing: a refused batch does not fail those after it", "[cluster][routing]") {
  Network network;
  REQUIRE(send_routed(network, "a").get().status.ok());
  network.leaders[1] = -1;
  auto large = send_routed(network, std::string(2u << 20, 'x'));
  auto b = send_routed(network, "b");
  auto c = send_routed(network, "c");
  network.leaders[1] = 2;
  CHECK(large.get().status.code == Errc::message_too_large);
  CHECK(b.get().base_offset == 1);
  CHECK(c.get().base_offset == 2);

  Buffer damaged = batch_of({"d"});
  damaged.back() ^= std::byte{1};
  const auto request = make_produce_request({"t", 1}, damaged, Ack::disk);
  CHECK(network.call<ProduceResult>(&Service::produce, request).status.code ==
        Errc::corrupt_message);
  CHECK(stored_in(network, 1) == Strings{"a", "b", "c"});
}

TEST_CASE("routing: a topic that is created again gets a new sequence", "[cluster][routing]") {
  Network network;
  for (int round = 0; round < 2; ++round) {
    REQUIRE(send_routed(network, "a").get().base_offset == 0);
    const auto described =
        network.ask(DescribePartitions{std::vector<TopicPartition>{{"t", 1}}, true});
    CHECK(described.at(0).producers.at(0).last_sequence == 0);
    network.store.broker->remove_topic("t").value();
    network.store.create("t", 3);
  }
}

TEST_CASE("routing: without a producer id, a batch of unknown outcome is not sent again",
          "[cluster][routing]") {
  Network network;
  for (std::int32_t node = 0; node < 3; ++node) network.coordinator(node).close_replica().value();
  network.filter(for_calls<routing::ProduceCall>(Fate::reply_lost));
  CHECK(send_routed(network, "a").get().status.code == Errc::request_timed_out);
  network.filter(nullptr);
  CHECK(send_routed(network, "b").get().status.ok());
  CHECK(stored_in(network, 1) == Strings{"a", "b"});
}

TEST_CASE("routing: requests leave a silent leader once it is replaced", "[cluster][routing]") {
  Network network;
  REQUIRE(send_routed(network, "a").get().status.ok());
  std::atomic<int> ignored{0};
  network.filter([&](std::int32_t node, const routing::Call&) {
    if (node != 1) return Fate::delivered;
    ++ignored;
    return Fate::ignored;
  });
  auto appended = send_routed(network, "b");
  auto fetched = network.start<FetchResult>(&Service::fetch, FetchRequest{{{{"t", 1}, 0}}});
  auto start = network.send(ListOffset{{"t", 1}, ListOffset::earliest});
  REQUIRE(comes_true([&] { return ignored == 3; }));
  network.leaders[1] = 2;
  CHECK(appended.get().base_offset == 1);
  CHECK_FALSE(fetched.get().at(0).batches.empty());
  CHECK(start.get().offset == 0);
  network.filter(nullptr);
}

TEST_CASE("routing: retries and memory are bounded", "[cluster][routing]") {
  SECTION("time") {
    Network network(50ms);
    network.leaders[1] = -1;
    CHECK(send_routed(network, "a").get().status.code == Errc::leader_not_available);
    CHECK(
        network.call<FetchResult>(&Service::fetch, FetchRequest{{{{"t", 1}, 0}}})[0].status.code ==
        Errc::leader_not_available);
    CHECK(send_routed(network, "a", 7).get().status.code == Errc::unknown_topic_or_partition);
  }
  SECTION("memory") {
    std::vector<std::future<ProduceResult>> results;
    {
      Network network;
      network.leaders[1] = -1;
      const auto request =
          make_produce_request({"t", 1}, batch_of({std::string(1u << 20, 'x')}), Ack::disk);
      for (std::size_t i = 0; i <= routing::AppendLanes::lane_bytes_max >> 20; ++i)
        results.push_back(network.start<ProduceResult>(&Service::produce, request));
      CHECK(results.back().get().status.code == Errc::leader_not_available);
      CHECK_FALSE(is_ready(results.front()));
      CHECK(send_routed(network, "other", 2).get().status.ok());
    }
    CHECK(results.front().get().status.code == Errc::broker_not_available);
  }
  SECTION("memory, which a later attempt finds free") {
    Network network;
    network.leaders[1] = -1;
    auto waiting = send_routed(network, std::string(routing::AppendLanes::lane_bytes_max, 'x'));
    CHECK(send_routed(network, "a").get().status.message.ends_with("retry later"));
    network.leaders[1] = 0;
    waiting.wait();
    CHECK(send_routed(network, "a").get().status.ok());
  }
}

TEST_CASE("routing: a fetch waits at all leaders and ends at the first record",
          "[cluster][routing]") {
  Network network;
  FetchRequest request{{{{"t", 2}, 0}, {{"t", 0}, 0}, {{"t", 1}, 0}}};
  request.wait = 10min;
  const auto waiting = [&] { return network.store.service().counters().fetches_waiting; };

  std::promise<FetchResult> cancelled;
  const Cancel cancel = network.at(0).fetch(
      request, [&](FetchResult result) { cancelled.set_value(std::move(result)); });
  REQUIRE(comes_true([&] { return waiting() == 3; }));
  cancel();
  for (const FetchedPartition& one : cancelled.get_future().get()) CHECK(one.batches.empty());
  REQUIRE(comes_true([&] { return waiting() == 0; }));

  auto polled = network.start<FetchResult>(&Service::fetch, request);
  REQUIRE(comes_true([&] { return waiting() == 3; }));
  REQUIRE(send_routed(network, "a", 1).get().status.ok());
  FetchResult result = polled.get();
  std::int64_t next = 0;
  CHECK(values_in(result.at(2), next) == Strings{"a"});
  CHECK(result[0].high_watermark == 0);
  CHECK(waiting() == 0);

  // Only the first partition with records may exceed the limit.
  REQUIRE(send_routed(network, "b", 2).get().status.ok());
  request.wait = 0ms;
  request.bytes_max = 1;
  network.leaders[0] = -1;
  result = network.call<FetchResult>(&Service::fetch, request);
  CHECK_FALSE(result[0].batches.empty());
  CHECK(result[1].status.code == Errc::leader_not_available);
  CHECK(result[2].batches.empty());
  CHECK(result[2].high_watermark == 1);
}

TEST_CASE("routing: truncated, oversized and newer messages are refused", "[cluster][routing]") {
  const routing::Call call =
      CommitOffsets{{"group", 3, "member", "instance"}, {{{"t", 1}, 42, 7, "note"}}};
  const Buffer request = routing::encode_call(call);
  CHECK(routing::encode_call(routing::decode_call(request).value()) == request);
  const Buffer reply = routing::encode_reply(routing::failed_reply(call, {Errc::not_coordinator}));
  CHECK(routing::decode_reply(call, reply).has_value());
  for (std::size_t size = 0; size < request.size(); ++size)
    CHECK_FALSE(routing::decode_call(Bytes(request).first(size)).has_value());
  for (std::size_t size = 0; size < reply.size(); ++size)
    CHECK_FALSE(routing::decode_reply(call, Bytes(reply).first(size)).has_value());
  for (const std::size_t position : {0u, 1u, 2u, 3u}) {  // tag, version, kind, a length
    Buffer changed = request;
    changed[position] = std::byte{0xFF};
    CHECK(code_of(routing::decode_call(changed)) == Errc::invalid_request);
  }
  CHECK_FALSE(routing::decode_reply(call, routing::encode_reply(ItemErrors())).has_value());
  CHECK(code_of(routing::decode_reply(call, routing::encode_refusal({Errc::invalid_request}))) ==
        Errc::invalid_request);
}

TEST_CASE("routing: the encoding of version 1 does not change", "[cluster][routing]") {
  using namespace std::string_view_literals;
  const Buffer request = routing::encode_call(stream::MarkerRequest{{"t", 2}, {5, 1}, true, 9});
  CHECK(text(request) == "R\1\7\0\0\0\1t\0\0\0\2\0\0\0\0\0\0\0\5\0\1\1\0\0\0\11"sv);
  CHECK(text(routing::encode_reply(Errc::not_coordinator)) == "\1\0\0\0\0\0\0\0\20"sv);
}

TEST_CASE("routing: the encoding of tickets and rewinds does not change", "[cluster][routing]") {
  using namespace std::string_literals;
  const auto encoded = [](const routing::Call& call, routing::Stamp stamp = {}) {
    return std::string(text(routing::encode_call(call, stamp)));
  };
  const std::string partition = "\0\0\0\1t\0\0\0\2"s;
  const std::string zeros(7, '\0');
  const routing::Call marker = stream::MarkerRequest{{"t", 2}, {5, 1}, true, 9};
  CHECK(encoded(marker, {3, 4}) == "R\2" + zeros + "\3" + zeros + "\4" + encoded(marker));
  CHECK(encoded(routing::TicketCall{{TopicPartition{"t", 2}, "n", {{"t", 2}}}, 5}) ==
        "R\1\33\1" + partition + "\0\0\0\1n\0\0\0\1"s + partition + zeros + "\5");
  CHECK(encoded(RewindOffsets{{"t", 2}, Uuid{1}, 3, RewindOffsets::Loss::certain, 4}) ==
        "R\1\32" + partition + "\1" + std::string(15, '\0') + zeros + "\3\2\0\0\0\4"s);
  CHECK(text(routing::encode_reply(routing::Ticket{{}, 3, 4})) ==
        "\1" + std::string(12, '\0') + zeros + "\3\0\0\0\4"s);
}

Errc commit_on_two_nodes(Network& network) {
  const TransactionRef transaction{"id", network.ask(InitProducer{"id"}).producer};
  network.ask(
      AddPartitionsToTransaction{transaction, std::vector<TopicPartition>{{"t", 1}, {"t", 2}}});
  return network.ask(EndTransaction{transaction, true});
}

TEST_CASE("routing: a marker that arrives twice is stored once", "[cluster][routing]") {
  Network network;
  network.filter(for_calls<MarkerRequest>(Fate::twice));
  CHECK(commit_on_two_nodes(network) == Errc::none);
  CHECK(network.markers().size() == 2);
}

TEST_CASE("routing: another node's coordinator rewinds offsets", "[cluster][routing]") {
  Network network;
  REQUIRE(network.commit({"g"}, 5) == Errc::none);
  const std::int32_t coordinator = network.service().catalog().cluster()->coordinator;
  const RewindOffsets rewind{{"t", 0}, network.service().catalog().topic("t")->id, 2};
  CHECK(wait_for<Status>([&](const auto& done) {
          network.peers((coordinator + 1) % 3).rewind_offsets(rewind, done);
        }).ok());
  CHECK(network.committed("g").offset == 2);
}

TEST_CASE("routing: a forced recovery fences producers", "[cluster][routing]") {
  Network network;
  const TransactionRef transaction{"id", network.ask(InitProducer{"id"}).producer};
  network.recoveries = 1;
  network.stop_coordinator();
  CHECK(network.ask(AddOffsetsToTransaction{transaction, "g"}) == Errc::producer_fenced);
}

TEST_CASE("routing: a call without a ticket is refused", "[cluster][routing]") {
  Network network;
  const routing::Call marker = MarkerRequest{{"t", 1}, {1, 0}, false, 1};
  const auto reply = wait_for<Buffer>(
      [&](const auto& done) { network.peers(1).receive(routing::encode_call(marker), done); });
  CHECK(routing::error_of(routing::decode_reply(marker, reply).value()) ==
        Errc::leader_not_available);
  CHECK(network.markers().empty());
}

}  // namespace
}  // namespace varve::stream
