#include "auth/password_checker.hpp"

#include <atomic>
#include <future>
#include <mutex>
#include <string>
#include <vector>

#include "support/catch.hpp"
#include "support/comes_true.hpp"

namespace varve::test {
namespace {

using auth::PasswordCheck;

// The test holds `gate` to stop the hashing thread in its lookup.
struct GatedChecker {
  std::future<PasswordCheck> check(std::string_view password, std::string_view host = "a") {
    const auto promise = std::make_shared<std::promise<PasswordCheck>>();
    auto future = promise->get_future();
    checker->check("alice", password, host, [promise](auto result) { promise->set_value(result); });
    return future;
  }

  auth::Credential credential =
      auth::make_credential(auth::Mechanism::scram_sha_256, "right").value();
  std::mutex gate;
  std::atomic<int> lookups = 0;
  std::optional<auth::PasswordChecker> checker{std::in_place, [this](std::string_view) {
                                                 auth::Credential found = credential;
                                                 ++lookups;
                                                 const std::lock_guard pass(gate);
                                                 return found;
                                               }};
};

TEST_CASE("passwords: a correct one is hashed once, and a wrong one every time", "[auth]") {
  GatedChecker site;
  for (int i = 0; i < 3; ++i) CHECK(site.check("right").get() == PasswordCheck::accepted);
  CHECK(site.lookups == 1);
  for (int i = 0; i < 2; ++i) CHECK(site.check("wrong").get() == PasswordCheck::rejected);
  CHECK(site.lookups == 3);
  CHECK(site.check("").get() == PasswordCheck::rejected);
}

TEST_CASE("passwords: one that is replaced while it is hashed is rejected", "[auth]") {
  GatedChecker site;
  std::unique_lock hold(site.gate);
  auto pending = site.check("right");
  REQUIRE(comes_true([&] { return site.lookups == 1; }));
  site.credential = auth::make_credential(auth::Mechanism::scram_sha_256, "new").value();
  site.checker->invalidate("alice");
  hold.unlock();
  CHECK(pending.get() == PasswordCheck::rejected);
  CHECK(site.check("right").get() == PasswordCheck::rejected);
}

TEST_CASE("passwords: a host that fills its queue learns nothing and delays nobody", "[auth]") {
  GatedChecker site;
  REQUIRE(site.check("right").get() == PasswordCheck::accepted);
  std::unique_lock hold(site.gate);
  std::vector<std::future<PasswordCheck>> queued;
  queued.push_back(site.check("wrong"));
  REQUIRE(comes_true([&] { return site.lookups == 2; }));
  for (std::size_t i = 0; i < auth::PasswordChecker::waiting_per_host_max; ++i)
    queued.push_back(site.check("wrong"));
  CHECK(site.check("wrong").get() == PasswordCheck::busy);
  CHECK(site.check("right").get() == PasswordCheck::busy);
  CHECK(site.check("right", "b").get() == PasswordCheck::accepted);

  std::atomic<int> lookups_at_turn = 0;
  site.checker->check("alice", "typo", "b", [&](auto) { lookups_at_turn = site.lookups.load(); });
  hold.unlock();
  REQUIRE(comes_true([&] { return lookups_at_turn != 0; }));
  CHECK(lookups_at_turn == 3);
  site.checker.reset();
  for (auto& one : queued) CHECK(one.get() != PasswordCheck::accepted);
}

}  // namespace
}  // namespace varve::test
