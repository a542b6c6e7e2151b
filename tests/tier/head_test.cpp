// The archive's state, as a partition commits it in its log.
#include "cluster/golden_samples.hpp"
#include "hung_requests.hpp"
#include "site.hpp"
#include "stream/format/aborted_list.hpp"
#include "stream/tiering/archive_head.hpp"
#include "stream/tiering/log_comparison.hpp"

namespace varve::test {
namespace {

std::ptrdiff_t keys_with(const Site& site, std::string_view part) {
  return std::ranges::count_if(
      site.store->list("partitions/", {}).value(),
      [&](const auto& object) { return object.key.find(part) != std::string::npos; });
}

TEST_CASE("head: it keeps its format", "[tier][golden]") {
  const stream::ArchiveHead head{0x1000000aa, {2}, {6}, {9}, true};
  const std::string encoded = stream::encode_head(head);
  cluster::check_golden({{"head", encoded}}, "archive_head_v1.txt");
  CHECK(stream::decode_head(encoded) == head);
  for (std::size_t size = 0; size < encoded.size(); ++size)
    CHECK_FALSE(stream::decode_head(encoded.substr(0, size)));
  CHECK_FALSE(stream::decode_head("\2" + encoded.substr(1)));
  CHECK_FALSE(stream::decode_head(stream::encode_head({1, {7}, {6}})));
}

TEST_CASE("head: followers free their disks without the store or fingerprints", "[tier]") {
  Site site(3);
  const auto of_followers = std::make_shared<HookedStore>(*site.store);
  for (const std::int32_t id : {2, 3}) site.nodes.node(id).broker_options.tier.store = of_followers;
  site.create();
  // A follower lists the archive until the head has passed all that it had at its first turn.
  Strings first = site.write("early", 40);
  site.await_archived();
  first = first + site.write("first", 40);
  site.await_archived();
  const auto requests = std::make_shared<std::atomic<int>>(0);
  of_followers->before([requests](auto, std::string_view key) {
    *requests += key.starts_with("partitions/") ? 1 : 0;
    return Result<void>();
  });
  const Strings second = site.write("second", 100);
  site.await_trimmed();
  CHECK(requests->load() == 0);
  CHECK(keys_with(site, "/check_") == 0);
  site.with_each_leader([&] { CHECK(site.read() == first + second); });
}

TEST_CASE("head: only a leader that writes adds a history, and expired ones go", "[tier]") {
  Site site(3);
  site.create();
  const auto write = [&] {
    site.write("some", 40);
    site.await_archived();
  };
  const auto write_with_each = [&] { site.with_each_leader(write); };
  write_with_each();
  site.with_each_leader([&] { site.read(); });  // each uploads what only it has sealed
  const auto forks = keys_with(site, "/fork_");
  CHECK(forks >= 3);
  site.with_each_leader([&] { site.read(); });
  CHECK(keys_with(site, "/fork_") == forks);

  site.delete_records(site.end());
  REQUIRE(comes_true([&] { return site.segments().empty(); }));
  site.move_to({2, 3, 1});
  write();
  CHECK(comes_true([&] { return keys_with(site, "/fork_") == 1; }));
  site.with_each_leader([&] { CHECK(site.read(120) == tagged("some", 40)); });
}

TEST_CASE("head: a successor adopts an object whose leader could not commit it", "[tier]") {
  Site site(3);
  site.create();
  Strings values = site.write("first", 30);
  site.await_archived();
  {
    const auto seen = std::make_shared<std::atomic<int>>(0);
    const HungRequests check(*site.store, [seen](auto operation, std::string_view key) {
      return operation == "list" && key.ends_with(".segment") && ++*seen == 1;
    });
    values = values + site.write("second", 50);
    REQUIRE(comes_true([&] { return check.count() > 0; }));
    site.move_to({2, 3, 1});
    site.await_archived_on(2);
  }
  site.await_trimmed();
  CHECK(site.archive().abandoned_bytes() == 0);
  site.with_each_leader([&] { CHECK(site.read() == values); });
}

TEST_CASE("head: a deposed leader's late request changes nothing that is committed", "[tier]") {
  Site site(3);
  site.create();
  Strings values = site.write("first", 40);
  site.await_archived();
  const std::string_view late = GENERATE("/fork_", "/start_", ".segment");
  CAPTURE(late);
  {
    const auto seen = std::make_shared<std::atomic<int>>(0);
    const HungRequests request(*site.store, [=](auto operation, std::string_view key) {
      return operation == "put" && key.find(late) != std::string_view::npos && ++*seen == 1;
    });
    site.move_to({3, 1, 2});
    values = values + site.write("second", 40);
    REQUIRE(comes_true([&] { return request.count() > 0; }));
    site.move_to({2, 1, 3});
    site.await_archived_on(2);
  }
  const std::uint64_t committed = site.archive().history();
  site.await_trimmed();
  CHECK(site.archive().history() == committed);
  CHECK(site.archive().prune().value() == 0);
  site.with_each_leader([&] { CHECK(site.read() == values); });
}

TEST_CASE("head: objects that are put back after an empty listing can be read again", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create();
  const Strings first = site.write("first", 60);
  site.await_trimmed();
  site.stop();
  std::map<std::string, std::string> saved;
  for (const tier::ObjectInfo& object : site.store->list("partitions/", {}).value()) {
    saved[object.key] = get_all(*site.store, object.key);
    site.store->remove(object.key, {}).value();
  }
  site.start();
  if (!site.is_single()) site.move_to({1, 2, 3});
  const Strings second = site.write("second", 60);
  site.await_archived();
  CHECK_THAT(site.fetch(0).status.message, Catch::Contains("missing"));
  for (const auto& [key, content] : saved) put_text(*site.store, key, content).value();
  REQUIRE(comes_true([&] { return site.fetch(0).status.ok(); }));
  CHECK(site.read() == first + second);
}

TEST_CASE("head: an unfinished upload of lost records neither hides nor frees others", "[tier]") {
  Site site(3);
  site.create(Site::tiered("-1"));
  const Strings values = site.write("some", 80);
  site.await_archived();
  site.nodes.stop(3);
  site.alter(Site::tiered());
  site.await_trimmed();
  const tier::ArchivedSegment lost = site.archive().segments().at(0);
  site.store->remove(lost.key, {}).value();
  site.store->go_down();
  site.start();
  site.move_to({3, 1, 2});
  {
    const auto seen = std::make_shared<std::atomic<int>>(0);
    const HungRequests upload(*site.store, [seen](auto operation, std::string_view key) {
      return operation == "put" && key.ends_with(".segment") && ++*seen == 3;
    });
    REQUIRE(comes_true([&] { return upload.count() > 0; }));
    CHECK(error_of(site.archive().prune()) == Errc::invalid_argument);
    site.move_to({1, 2, 3});
    const std::int64_t rest = stream::as_number(lost.offsets.end);
    CHECK(site.read(rest) == Strings(values.begin() + rest, values.end()));
  }
  CHECK(Site::values_of(site.await_kept_copy(3)) == values);
}

TEST_CASE("head: an archive without one gets its first, and keeps its objects", "[tier]") {
  Site site(3);
  site.create({});
  Strings values = site.write("old", 60);
  site.stop();
  {
    Log log =
        Log::open(site.folder(1), {.access = Access::read_only, .codecs = {stream::batch_codec()}})
            .value();
    tier::PushOptions options{.pin = ""};
    options.attach = [](OffsetRange offsets) { return stream::encode_aborted({}, offsets); };
    site.archive().push(log, options).value();
  }
  const Strings old = site.segments();
  REQUIRE(old.size() > 3);
  site.start();
  site.alter(Site::tiered());
  REQUIRE(comes_true([&] { return site.archive().history() != 0; }));
  site.with_each_leader([&] {
    values = values + site.write("new", 30);
    site.await_trimmed();
    CHECK(site.read() == values);
  });
  CHECK(site.archive().segments().front().key == old.front());
  CHECK(site.events("tier_history_forked") + site.events("replica_retired") == 0);
}

}  // namespace
}  // namespace varve::test
