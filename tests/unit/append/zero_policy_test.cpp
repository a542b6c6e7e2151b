#include "varve/detail/append/zero_policy.hpp"

#include <chrono>
#include <cstdint>

#include "support/catch.hpp"

namespace varve::detail {
namespace {

constexpr std::uint64_t one_mib = 1u << 20;

struct SyncingLog {
  explicit SyncingLog(const Options& options = {}, bool has_journal = false)
      : policy(options, has_journal) {}

  // Returns whether the background was woken.
  bool sync(std::uint64_t bytes, int times, int took_us = 500, bool has_new_blocks = true) {
    bool woke = false;
    for (int i = 0; i < times; ++i, now_ms += pause_ms)
      if (policy.note_sync(bytes, std::chrono::microseconds(took_us), has_new_blocks, now_ms))
        woke = true;
    return woke;
  }

  ZeroPolicy policy;
  std::int64_t now_ms = 1'000'000;
  std::int64_t pause_ms = 1;
};

TEST_CASE("zero policy: only a log that syncs often and little earns zeros", "[append]") {
  CHECK(SyncingLog().sync(4200, 300));
  CHECK(SyncingLog().sync(66'000, 80));
  CHECK_FALSE(SyncingLog().sync(4200, 200));
  CHECK_FALSE(SyncingLog().sync(66'000, 60));
  CHECK_FALSE(SyncingLog().sync(200, 100'000));
  CHECK_FALSE(SyncingLog().sync(200'000, 1000));
  CHECK_FALSE(SyncingLog().sync(4200, 1000, 500, /*has_new_blocks=*/false));
  CHECK_FALSE(SyncingLog({}, /*has_journal=*/true).sync(4200, 1000));
  CHECK_FALSE(SyncingLog({.reserve_bytes = 16u << 10}).sync(4200, 1000));
  CHECK_FALSE(SyncingLog({.sync = {.every_bytes = 64u << 10}}).sync(66'000, 1000));
  SyncingLog slow;
  slow.pause_ms = 1000;
  CHECK_FALSE(slow.sync(4200, 10'000));
}

TEST_CASE("zero policy: large syncs and a pause end the zeros", "[append]") {
  SyncingLog log;
  REQUIRE(log.sync(4200, 1000));
  if (GENERATE(true, false)) {
    log.sync(one_mib, 4);
  } else {
    log.now_ms += 30'000;
    log.sync(4200, 130);
  }
  CHECK_FALSE(log.policy.is_earned());
  CHECK(log.sync(4200, 400));
}

TEST_CASE("zero policy: zeros that make larger syncs slower stop, and are tried again",
          "[append]") {
  SyncingLog log;
  REQUIRE(log.sync(66'000, 80));
  log.sync(66'000, 2000, 300);
  CHECK(log.policy.is_earned());
  log.sync(66'000, 1100, 550);
  CHECK_FALSE(log.sync(66'000, 2000));
  CHECK(log.sync(66'000, 2200));
}

TEST_CASE("zero policy: much slower syncs end a trial early, but one stall does not", "[append]") {
  SyncingLog log;
  REQUIRE(log.sync(66'000, 80));
  log.sync(66'000, 1, 1'000'000);
  log.sync(66'000, 20, 1500);
  CHECK(log.policy.is_earned());
  log.sync(66'000, 20, 1500);
  CHECK_FALSE(log.policy.is_earned());
}

TEST_CASE("zero policy: segments double, and the zeros are ready before they are needed",
          "[append]") {
  SyncingLog log;
  REQUIRE(log.sync(8192, 10'000));
  const ZeroPolicy& policy = log.policy;
  for (std::uint64_t written = 2 * one_mib; written < 64 * one_mib; written *= 2) {
    const auto at = [&](std::uint64_t end) { return ActiveBlocks{end, written, 64 * one_mib}; };
    CHECK(policy.wanted_bytes(at(written / 8)) == 0);
    CHECK(policy.wanted_bytes(at(written / 2)) == written);
    CHECK(policy.wanted_bytes(at(written / 8 * 7)) == 2 * written);
    CHECK_FALSE(policy.prefers_spare(at(written - 8), 2 * written));
    CHECK_FALSE(policy.prefers_spare(at(written), written));
    CHECK(policy.prefers_spare(at(written), 2 * written));
  }
  CHECK_FALSE(policy.prefers_spare({60 * one_mib, 60 * one_mib, 64 * one_mib}, 64 * one_mib));
}

TEST_CASE("zero policy: a writer that adds little to a large segment gets none", "[append]") {
  SyncingLog log;
  REQUIRE(log.sync(4200, 500));
  CHECK(log.policy.wanted_bytes({3 * one_mib, 0, 64 * one_mib}) == 6 * one_mib);
  CHECK(log.policy.wanted_bytes({20 * one_mib, 0, 64 * one_mib}) == 0);
}

}  // namespace
}  // namespace varve::detail
