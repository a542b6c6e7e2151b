#include "varve/detail/append/write_policy.hpp"

#include <algorithm>
#include <cstdint>

#include "support/catch.hpp"

namespace varve::detail {
namespace {

// A policy, and the end of its log.
struct PlannedLog {
  explicit PlannedLog(const Options& options = {}, bool has_journal = false)
      : policy(options, has_journal, 0) {}

  void sync(std::uint64_t bytes, int times) {
    for (int i = 0; i < times; ++i) policy.note_sync(end += bytes);
  }
  WritePlan plan(std::uint64_t unsynced, bool journaled = false) const {
    return policy.plan(end + unsynced, journaled);
  }

  bool expects_small_syncs(std::uint64_t unsynced) const {
    return plan(unsynced).prepares_written_bodies;
  }

  WritePolicy policy;
  std::uint64_t end = 0;
};

TEST_CASE("write policy: small syncs prepare a few small pages, and none in the background",
          "[append]") {
  const std::uint64_t bytes = GENERATE(200u, 4200u, 17'000u, 32'000u);
  PlannedLog log;
  log.sync(bytes, 4);
  for (const bool is_written : {false, true}) {
    const WritePlan plan = log.policy.plan(log.end + bytes, /*journaled=*/false, is_written);
    CHECK(plan.ahead_bytes == 0);
    CHECK(plan.pages.step_bytes <= (is_written ? small_page_bytes : 128u << 10));
    CHECK((plan.pages.step_bytes >= 4 * bytes && plan.prepares_written_bodies) == !is_written);
    CHECK(plan.pages.page_bytes == small_page_bytes);
    CHECK(plan.first_pages.step_bytes <= WritePolicy::small_sync_bytes);
  }
}

TEST_CASE("write policy: large syncs write at most an eighth more than they must", "[append]") {
  const std::uint64_t bytes = GENERATE(256u << 10, 1u << 20, 4u << 20, 30u << 20);
  PlannedLog log;
  log.sync(bytes, 4);
  for (const std::uint64_t unsynced : {std::uint64_t{100}, bytes, 2 * bytes}) {
    const WritePlan plan = log.plan(unsynced);
    CHECK(plan.way == WriteWay::write_once);
    CHECK(plan.ahead_bytes + plan.pages.step_bytes <= bytes / 8);
    CHECK(plan.written_bytes_min <= 128u << 10);
  }
}

TEST_CASE("write policy: it follows the syncs, but not a single small one", "[append]") {
  PlannedLog log;
  log.sync(1u << 20, 4);
  log.sync(100, 3);
  CHECK_FALSE(log.expects_small_syncs(100));
  log.sync(100, 1);
  CHECK_FALSE(log.expects_small_syncs(64u << 10));
  CHECK(log.expects_small_syncs(100));
  CHECK(log.plan(1u << 20).way == WriteWay::write_once);
  CHECK(log.plan(9u << 20).way == WriteWay::stream);
  CHECK(log.policy.has_outgrown_large_pages(log.end + 100));
  CHECK_FALSE(log.policy.has_outgrown_large_pages(log.end + (2u << 20)));
}

TEST_CASE("write policy: nothing is prepared ahead for syncs that no append waits for",
          "[append]") {
  Options options;
  const bool journaled = GENERATE(true, false);
  if (!journaled) {
    options.reserve_bytes = 16u << 10;
    options.sync.every_bytes = 16u << 20;
  }
  PlannedLog log(options);
  for (const std::uint64_t bytes : {100u, 100'000u, 50'000'000u}) {
    log.sync(bytes, 4);
    CHECK(log.plan(bytes, journaled).way == WriteWay::write_once);
    CHECK(log.plan(bytes, journaled).ahead_bytes == 0);
  }
}

TEST_CASE("write policy: one of many logs with a journal writes no zeros before its lease",
          "[append]") {
  const bool has_journal = GENERATE(true, false);
  const PlannedLog log({.reserve_bytes = 16u << 10}, has_journal);
  CHECK(log.expects_small_syncs(100) == !has_journal);
}

TEST_CASE("write policy: one of many logs with a sync policy writes once, also with a journal",
          "[append]") {
  const bool has_journal = GENERATE(true, false);
  Options options{.reserve_bytes = 16u << 10};
  options.sync.every_bytes = 16u << 20;
  PlannedLog log(options, has_journal);
  for (const std::uint64_t bytes : {100u, 100'000u, 1'000'000u, 50'000'000u}) {
    CAPTURE(has_journal, bytes);
    log.sync(bytes, 4);
    const WritePlan plan = log.plan(bytes, /*journaled=*/false);
    CHECK(plan.way == WriteWay::write_once);
    CHECK(plan.ahead_bytes == 0);
    CHECK(plan.writes_out);
  }
}

TEST_CASE("write policy: unsynced bytes count from the end that a truncation left", "[append]") {
  PlannedLog log;
  log.sync(1000, 10'000);
  log.policy.move_end(log.end = 5000);
  CHECK(log.expects_small_syncs(1000));
  CHECK_FALSE(log.expects_small_syncs(1u << 20));
}

}  // namespace
}  // namespace varve::detail
