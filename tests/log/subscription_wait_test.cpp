// Waiting until a subscription has handled a record.
#include <chrono>
#include <future>

#include "support/log_tools.hpp"

namespace varve::test::subscription_wait {
namespace {

using namespace std::chrono_literals;

TEST_CASE("subscription: wait returns once the handler is done with the record", "[subscribe]") {
  Log log = open_log(make_memory_storage(), {});
  std::promise<void> release;
  std::uint64_t handled = 0;
  const Subscription applier =
      log.subscribe({0},
                    [&, released = release.get_future().share()](const RecordView& record) {
                      if (record.offset == Offset{100}) released.wait();
                      if (record.offset < Offset{100}) ++handled;
                      return true;
                    })
          .value();
  CHECK(applier.catch_up({0}, 0ms));
  CHECK(fails_with(applier.wait({0}, 2ms), Errc::timed_out));
  auto last = std::async(std::launch::async, [&] { return applier.wait({100}, 60s); });
  for (std::uint64_t count = 1; count <= 100; ++count) {
    CHECK(applier.wait(append_text(log, "a", {}).value(), 60s));
    CHECK(handled == count);
  }
  CHECK(append_text(log, "slow", {}));
  CHECK(fails_with(applier.catch_up({101}, 2ms), Errc::timed_out, {"offset 100"}));
  CHECK(fails_with(applier.wait({~std::uint64_t{0}}, 0ms), Errc::timed_out));
  release.set_value();
  CHECK(last.get());
}

TEST_CASE("subscription: wait reports why the record will not be handled", "[subscribe]") {
  Log log = open_log(make_memory_storage(), {});
  Result<void> inside;
  std::promise<const Subscription*> self;
  Subscription applier =
      log.subscribe({0},
                    [&, own = self.get_future().share()](const RecordView& record) {
                      inside = own.get()->wait(record.offset, 60s);
                      return record.offset == Offset{0};
                    })
          .value();
  self.set_value(&applier);
  REQUIRE(applier.wait(append_text(log, "a", {}).value(), 60s));
  CHECK(fails_with(inside, Errc::invalid_argument));
  auto waited = std::async(std::launch::async, [&] { return applier.wait({5}, 60s); });
  SECTION("the handler ends it") { REQUIRE(append_text(log, "b", {})); }
  SECTION("it is stopped") { applier.stop(); }
  SECTION("the log is closed") { REQUIRE(log.close()); }
  CHECK(fails_with(waited.get(), Errc::closed));
  CHECK(applier.wait({0}, 0ms));
}

TEST_CASE("subscription: catch_up waits for the restore, and reports its error", "[subscribe]") {
  Log log = open_log(make_memory_storage(), {});
  REQUIRE(log.checkpoint({0}, bytes("initial")));
  std::promise<Result<void>> restored;
  const Subscription applier =
      log.replay(
             {0},
             [result = restored.get_future().share()](CheckpointReader&) { return result.get(); },
             [](const RecordView&) { return true; })
          .value();
  CHECK(fails_with(applier.catch_up({0}, 2ms), Errc::timed_out));
  const bool succeeds = GENERATE(true, false);
  restored.set_value(succeeds ? Result<void>() : Error(Errc::unsupported_format));
  const Result<void> reached = applier.catch_up({0}, 60s);
  CHECK((succeeds ? reached.has_value() : reached.error() == Errc::unsupported_format));
}

}  // namespace
}  // namespace varve::test::subscription_wait
