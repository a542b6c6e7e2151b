#include "varve/detail/journal/write_back_pace.hpp"

#include <algorithm>
#include <array>

#include "support/catch.hpp"
#include "varve/detail/journal/shared_flush.hpp"
#include "varve/memory_storage.hpp"

namespace varve::detail {
namespace {

TEST_CASE("write-back: its threshold grows with the leases, up to the limit", "[journal]") {
  CHECK(write_back_threshold(256u << 20, 0) == 64u << 20);
  CHECK(write_back_threshold(256u << 20, 30) == 120u << 20);
  CHECK(write_back_threshold(256u << 20, 100'000) == 256u << 20);
  CHECK(write_back_threshold(64u << 10, 30) == 64u << 10);
}

TEST_CASE("write-back: it hurries only if the journal would fill before it ends", "[journal]") {
  CHECK_FALSE(is_write_back_behind(1100, 1000, 0));
  CHECK_FALSE(is_write_back_behind(1450, 1000, 0.5));
  CHECK(is_write_back_behind(1450, 1000, 0.1));
  CHECK(is_write_back_behind(1900, 1000, 1));
  CHECK_FALSE(is_write_back_behind(999, 0, 0.5));  // a full disk
}

TEST_CASE("write-back: rounds slow down gradually before the journal is full", "[journal]") {
  using std::chrono::milliseconds;
  constexpr milliseconds took{2};
  CHECK(round_delay(1350, 1000, 0, took) == milliseconds(0));
  CHECK(round_delay(1700, 1000, 0.9, took) == milliseconds(0));
  CHECK(round_delay(1500, 1000, 0.1, took) > milliseconds(0));
  CHECK(round_delay(1500, 1000, 0.1, took) < round_delay(1600, 1000, 0.1, took));
  CHECK(round_delay(1990, 1000, 0, took) == 3 * took);
  CHECK(round_delay(1990, 1000, 0, milliseconds(900)) == milliseconds(15));  // after a stall
  CHECK(round_delay(1900, 0, 0, took) == milliseconds(0));                   // a full disk
}

struct RenewingMember final : SharedFlush::Member {
  bool collect(RoundBuffer&) override { return false; }
  void publish(std::chrono::nanoseconds) noexcept override {}
  std::uint64_t write_back() override { return 0; }
  void note_renewals() override { ++renewals; }

  int renewals = 0;
};

TEST_CASE("write-back: renewals give way to the next one, and go on after it", "[journal]") {
  JournalStore store(make_memory_storage(), {.background = Background::manual});
  store.open().value();
  const auto log = make_memory_storage();
  store.acquire(*log).value();
  SharedFlush shared(store, [] {});
  std::array<RenewingMember, 100> members;
  for (RenewingMember& member : members) shared.attach(member);
  store.stop();  // a write-back is then always due
  for (const int renewed : {64, 100, 100}) {
    store.release(1);  // gives it something to trim
    shared.write_back().value();
    CHECK(std::ranges::count(members, 1, &RenewingMember::renewals) == renewed);
  }
}

}  // namespace
}  // namespace varve::detail
