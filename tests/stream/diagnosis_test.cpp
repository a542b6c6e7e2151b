#include "stream/health/diagnosis.hpp"

#include <future>

#include "stream/base/broker_clock.hpp"
#include "stream/node/node_service.hpp"
#include "stream/share_suite.hpp"
#include "varve/detail/base/certificate_registry.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::stream {
namespace {

Strings checks_found(Rig& rig) {
  Strings all;
  for (const Finding& one :
       wait_for<Findings>([&](auto done) { diagnose(rig.service(), std::move(done)); }))
    all.push_back(one.check);
  return all;
}

// As the metrics have them.
Strings checks_known(Rig& rig) {
  Strings all;
  for (const Finding& one : known_findings(rig.service())) all.push_back(one.check);
  return all;
}

Health own_health(Rig& rig) { return describe_nodes(rig.service()).nodes.at(0).condition.health; }

Fault lasting_fault(StorageOp op, std::string_view name = "") {
  return {{op}, std::string(name), 0, UINT32_MAX};
}

TEST_CASE("diagnosis: an idle broker finds that its disk has failed", "[stream][diagnosis]") {
  Rig rig;
  CHECK(checks_found(rig).empty());
  rig.volume->folder("_probe")->inject(lasting_fault(StorageOp::sync));
  CHECK(checks_found(rig) == Strings{"disk-failed"});
  CHECK(checks_known(rig) == Strings{"disk-failed"});
  CHECK(own_health(rig) == Health::disk_failed);
  CHECK_THAT(why_not_ready(rig.service()), Catch::Contains("disk-failed"));

  // Nothing asks for a probe from here on.
  watch_findings(rig.service());
  rig.volume->fill_disk();
  CHECK(comes_true([&] { return checks_known(rig) == Strings{"disk-full"}; }));
  CHECK(own_health(rig) == Health::disk_full);
  CHECK(why_not_ready(rig.service()).empty());
  rig.volume->clear_faults();
  CHECK(comes_true([&] { return checks_known(rig).empty(); }));
  CHECK(own_health(rig) == Health::up);
}

TEST_CASE("diagnosis: a hung disk is known, and only a watched one is probed",
          "[stream][diagnosis]") {
  Rig unwatched;
  Rig rig;
  std::promise<void> repair;  // its destructor also ends the hang
  REQUIRE(checks_found(rig).empty());
  rig.volume->folder("_probe")->on_call(
      [repaired = repair.get_future().share()](StorageOp, std::string_view) { repaired.wait(); });
  CHECK(checks_found(rig) == Strings{"disk-hung"});
  CHECK(checks_known(rig) == Strings{"disk-hung"});
  CHECK(checks_found(rig) == Strings{"disk-hung"});
  CHECK(own_health(rig) == Health::disk_hung);
  repair.set_value();
  CHECK(comes_true([&] { return checks_known(rig).empty(); }));
  CHECK(unwatched.volume->folder("_probe") == nullptr);
}

TEST_CASE("diagnosis: a single broker's clock that has jumped ahead is a finding",
          "[stream][diagnosis]") {
  Rig rig;
  Context& context = static_cast<NodeService&>(rig.service()).node().context();
  BrokerClock clock;
  clock.join_cluster();  // only so that the test can set it
  const auto set_ahead = [&, boot_ms = detail::read_system_clock().boot_ms](Millis by) {
    clock.follow({boot_ms + by.count(), boot_ms + by.count()});
    clock.report(context);
    return checks_known(rig);
  };
  CHECK(set_ahead(0s).empty());
  CHECK(set_ahead(200h) == Strings{"clock-skew"});
  CHECK(set_ahead(0s).empty());
}

TEST_CASE("diagnosis: failing maintenance is a finding until it works again",
          "[stream][diagnosis]") {
  Rig rig([](BrokerOptions& options) { options.expiration_interval = 20ms; });
  rig.create("t", 1, {{"cleanup.policy", "compact"}});
  const auto append_until = [&](const auto& is_done) {
    return comes_true([&] {
      REQUIRE(rig.produce(batch_of({std::string(200, 'x')})).status.ok());
      return is_done();
    });
  };
  std::string task;
  SECTION("compaction") {
    REQUIRE(append_until([] { return true; }));
    rig.volume->folder("t-")->inject(lasting_fault(StorageOp::write, ".compact"));
    task = "compaction";
  }
  SECTION("preallocation") {
    REQUIRE(append_until([] { return true; }));
    rig.volume->folder("t-")->inject(lasting_fault(StorageOp::open, detail::spare_name));
    task = "preallocation";
  }
  SECTION("producer snapshots") {
    REQUIRE(append_until([&] { return rig.volume->folder("_producers") != nullptr; }));
    rig.volume->folder("_producers")->inject(lasting_fault(StorageOp::write));
    task = "producer snapshot";
  }
  REQUIRE(append_until([&] { return !checks_known(rig).empty(); }));
  const Finding failing = known_findings(rig.service()).at(0);
  CHECK(failing.check == "maintenance-failing");
  CHECK(failing.scope == FindingScope{"t", 0});
  CHECK_THAT(failing.cause, Catch::Contains(task));
  rig.volume->clear_faults();
  CHECK(comes_true([&] { return checks_known(rig).empty(); }));
}

TEST_CASE("diagnosis: offsets that cannot be stored are a finding", "[stream][diagnosis]") {
  Rig rig;
  rig.create();
  REQUIRE(rig.commit({"g"}, 0) == Errc::none);
  rig.volume->folder("_groups")->inject({.times = UINT32_MAX});
  rig.volume->folder("_journal")->inject({.times = UINT32_MAX});
  REQUIRE(rig.commit({"g"}, 1) != Errc::none);
  CHECK(checks_known(rig) == Strings{"offline"});
  rig.volume->clear_faults();
  REQUIRE(comes_true([&] { return rig.commit({"g"}, 2) == Errc::none; }));
  CHECK(checks_known(rig).empty());
}

TEST_CASE("diagnosis: a certificate is a finding before and after its expiry",
          "[stream][diagnosis]") {
  Rig rig;
  const auto checks_with = [&](std::chrono::hours left, bool is_authority) {
    const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
    std::vector<CertificateStatus> files{{"/tls.crt", now + 1000h}, {"/ca.crt", now + 1000h}};
    CertificateStatus& changed = files[is_authority ? 1 : 0];
    changed.expiry = now + left;
    changed.expiring = left < 720h;
    detail::publish_certificates(&rig, files);
    Strings all = checks_known(rig);
    detail::withdraw_certificates(&rig);
    return all;
  };
  CHECK(checks_with(1000h, false).empty());
  CHECK(checks_with(1h, false) == Strings{"certificate-expiring"});
  CHECK(checks_with(-1h, false) == Strings{"certificate-expired"});
  CHECK(checks_with(-1h, true) == Strings{"certificate-expiring"});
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
