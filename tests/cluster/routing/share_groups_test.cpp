// Share groups in a cluster. golden/shares_v*.txt hold their calls and stored values.
#include "cluster/golden_samples.hpp"
#include "cluster/routing/calls.hpp"
#include "cluster/routing/deployment.hpp"
#include "stream/queue_suite.hpp"
#include "varve/log.hpp"

namespace varve::stream::suite {
namespace {

TEST_CASE("cluster suite: share groups follow the rules, also through a fail-over",
          "[cluster][suite]") {
  Deployment rig(3);
  rig.move_coordinator(3);
  check_share_groups(rig, rig.nodes[1]);

  // The reading node may not have heard of the setting yet.
  enqueue_records(rig, "configured", 1);
  REQUIRE(configure_group(rig, "configured", {{"share.auto.offset.reset", "latest"}}) ==
          Errc::none);
  const ShareWorker reader(rig, "configured");
  const std::int32_t controller = rig.service().catalog().cluster()->controller;
  rig.nodes[std::max(controller, 2)]
      .configure_group("configured", {}, {"share.auto.offset.reset"})
      .value();
  CHECK(reader.take() == "0-1x1");

  check_share_recovery(rig, [&] { rig.nodes.stop(rig.coordinator_node()); });
  const Uuid topic = rig.service().catalog().topic("recovery")->id;
  CHECK(rig.ask(RewindOffsets{{"recovery", 0}, topic, 2}) == Errc::none);
  CHECK(rig.ask(DescribeShareGroup{"recovery"}).progress.at(0).end == 2);
}

TEST_CASE("cluster suite: delays and dead letters survive a fail-over", "[cluster][suite]") {
  Deployment rig(3);
  rig.move_coordinator(3);
  check_share_delays(rig, rig.nodes[1]);
  check_dead_letters(rig);
  check_retry_recovery(rig, [&] { rig.nodes.stop(rig.coordinator_node()); });
}

TEST_CASE("cluster suite: retention on every replica keeps what a queue needs",
          "[cluster][suite]") {
  Deployment rig(3);
  const auto nodes = [&] {
    return std::vector{&rig.nodes.service(1), &rig.nodes.service(2), &rig.nodes.service(3)};
  };
  const auto restart = [&] {
    for (const std::int32_t id : {1, 2, 3}) rig.nodes.stop(id);
    rig.start();
  };
  check_queue_holds(
      rig, [&]() -> Broker& { return rig.nodes[1]; }, nodes, restart);
}

std::string stored_share_retries() {
  Rig rig;
  enqueue_records(rig, "t", 3);
  rig.create("d");
  REQUIRE(configure_group(rig, "t",
                          {{"errors.deadletterqueue.topic.name", "d"},
                           {"share.redelivery.backoff.ms", "600000"}}) == Errc::none);
  const ShareWorker a(rig, "t");
  a.session->restrict_dead_letters("");
  REQUIRE(a.take() == "0-3x1");
  REQUIRE(a.say(ShareVerdict::release, 1, 2) == Errc::none);
  REQUIRE(a.say(ShareVerdict::reject, 2, 3) == Errc::none);
  rig.broker.reset();
  const Log table = Log::open(rig.volume->folder("_groups")).value();
  std::string last;
  for (const RecordView& record : table.reader(table.start_offset()))
    last = text(record.value.value());
  return last;
}

void add_stored_shares(cluster::Samples& samples) {
  Rig rig;
  enqueue_records(rig, "t", 4);
  REQUIRE(configure_group(rig, "t", {{"share.delivery.count.limit", "7"}}) == Errc::none);
  const KeyValue setting = rig.service().catalog().values("groups").at(0);
  samples["stored-" + setting.key] = setting.value.value();
  const ShareWorker a(rig, "t");
  REQUIRE(a.take() == "0-4x1");
  REQUIRE(a.say(ShareVerdict::accept, 2, 3) == Errc::none);
  rig.broker.reset();
  const Log table = Log::open(rig.volume->folder("_groups")).value();
  for (const RecordView& record : table.reader(table.start_offset())) {
    std::string key(text(record.key.value()));
    const std::size_t id = key.find(text(std::as_bytes(std::span(a.id.topic))));
    if (id != std::string::npos) key.replace(id, sizeof(Uuid), sizeof(Uuid), '\7');
    const std::string name = id == std::string::npos ? "stored-group" : "stored-partition";
    samples[name + "-key"] = key;
    samples[name] = text(record.value.value());
  }
}

TEST_CASE("routing: the calls and values of share groups keep their encoding",
          "[cluster][routing]") {
  namespace routing = cluster::routing;
  cluster::Samples samples;
  const auto add = [&]<class R>(const std::string& name, const R& request,
                                const typename R::Reply& result) {
    const Buffer call = routing::encode_call(request);
    const Buffer reply = routing::encode_reply(result);
    CHECK(routing::encode_call(routing::decode_call(call).value()) == call);
    CHECK(routing::encode_reply(routing::decode_reply(request, reply).value()) == reply);
    samples[name] = text(call);
    samples[name + "-reply"] = text(reply);
  };
  const Status why{Errc::not_coordinator, "why"};
  const ItemErrors errors{why.code, {Errc::invalid_record_state}};
  const ShareAssignment assigned{{{1, 2}, "t", {3}}};
  const ShareSessionRef session{"g", "m", 1};
  const SharePosition at{{{2, 3}, 4}, 5, 6};
  const std::vector ranges{ShareRange{8, 9, 10}};
  add("heartbeat", ShareHeartbeat{"g", "m", 1, Strings{"t"}, 2ms, "c", "h", "r"},
      {why, 4, assigned});
  add("describe", DescribeShareGroup{"g"},
      {why, 1, {{"m", 2, "c", "h", "r", {"t"}, assigned}}, {{{"t", 3}, 4, 5, 6}}});
  add("locate", LocateShares{session, {at}, 7, 8ms}, {why.code, {at}});
  add("acquire", AcquireShares{session, {{at, 7, ranges}}, 11, true, 12, 13, 14ms},
      {why.code, {ranges}});
  add("acknowledge", AcknowledgeShares{session, {{at.id, {{6, 7, ShareVerdict::undo}}}}, 8ms, true},
      errors);
  add("alter", AlterShareOffsets{"g", {{{"t", 1}, 2}}}, errors);
  add("delete", DeleteShareOffsets{"g", {"t"}}, errors);
  add_stored_shares(samples);
  cluster::check_golden(samples, "shares_v1.txt");

  samples = {{"stored-partition", stored_share_retries()}};
  const ShareVerdicts delayed{at.id, {{6, 7, ShareVerdict::release}}, 9ms};
  add("acknowledge", AcknowledgeSharesV2{{session, {delayed}, 8ms, true}, {10ms, 11ms, "d"}},
      errors);
  const DeadLetterClaim claim{why, at, {{7, 8, true, false, true}}};
  add("claim", ClaimDeadLetters{session, {at.id}, claim}, claim);
  cluster::check_golden(samples, "shares_v2.txt");

  samples.clear();
  const ShareProgress counted{{"t", 3}, 4, 5, 6, ShareJobs{7, 8, 9, 10}};
  add("describe", DescribeShareGroupV2{{"g"}},
      {{why, 1, {{"m", 2, "c", "h", "r", {"t"}, assigned}}, {counted}}});
  cluster::check_golden(samples, "shares_level4.txt");
}

}  // namespace
}  // namespace varve::stream::suite
