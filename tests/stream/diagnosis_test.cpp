#include "stream/health/diagnosis.hpp"

#include "stream/share_suite.hpp"

namespace varve::stream {
namespace {

Strings checks_found(Rig& rig) {
  Strings all;
  for (const Finding& one :
       wait_for<Findings>([&](auto done) { diagnose(rig.service(), std::move(done)); }))
    all.push_back(one.check);
  return all;
}

TEST_CASE("diagnosis: an idle broker finds that its disk has failed", "[stream][diagnosis]") {
  Rig rig;
  CHECK(checks_found(rig).empty());
  rig.volume->folder("_probe")->inject({{StorageOp::sync}});
  CHECK(checks_found(rig) == Strings{"disk-failed"});
  rig.volume->fill_disk();
  CHECK(checks_found(rig) == Strings{"disk-full"});
}

TEST_CASE("diagnosis: a queue is blocked until its dead letter is copied", "[stream][diagnosis]") {
  Rig rig;
  suite::enqueue_records(rig, "jobs", 1);
  rig.create("dead");
  REQUIRE(suite::configure_group(rig, "jobs", {{"errors.deadletterqueue.topic.name", "dead"}}) ==
          Errc::none);
  const suite::ShareWorker denied(rig, "jobs");
  denied.session->restrict_dead_letters("");
  REQUIRE(denied.take() == "0-1x1");
  REQUIRE(denied.say(ShareVerdict::reject, 0, 1) == Errc::none);
  denied.session->await_dead_letters(patience);
  const Finding blocked = known_findings(rig.service()).at(0);
  CHECK(blocked.check == "dead-letters-blocked");
  CHECK(blocked.scope == FindingScope{"jobs", 0, "jobs"});
  CHECK_THAT(blocked.cause, Catch::Contains("needs Write on the topic 'dead'"));

  const suite::ShareWorker allowed(rig, "jobs", "b");
  REQUIRE(comes_true([&] { return allowed.finds_nothing() && allowed.progress().start == 1; }));
  CHECK(known_findings(rig.service()).empty());
}

TEST_CASE("diagnosis: the lag of a share group leaves out finished records",
          "[stream][diagnosis]") {
  Rig rig;
  suite::enqueue_records(rig, "jobs", 5);
  const suite::ShareWorker worker(rig, "jobs");
  REQUIRE(worker.take() == "0-5x1");
  REQUIRE(worker.say(ShareVerdict::accept, 1, 5) == Errc::none);
  CHECK(rig.broker->groups().value().at(0).positions.at(0).lag == 1);
}

TEST_CASE("diagnosis: many findings of one check hide no other", "[stream][diagnosis]") {
  Findings all(5, {{"many", Severity::warning}, "cause", "remedy"});
  all.push_back({{"one", Severity::error}, "cause", "remedy"});
  const Findings kept = abridged(all, 2);
  REQUIRE(kept.size() == 3);
  CHECK(kept[1].cause == "cause; 3 more are not shown");
  CHECK(kept[2] == all.back());
}

}  // namespace
}  // namespace varve::stream
