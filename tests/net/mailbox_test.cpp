#include "net/mailbox.hpp"

#include <new>

#include "support/catch.hpp"

namespace varve::test {

TEST_CASE("net: jobs share a wake-up, and one that fails does not stop later ones", "[net]") {
  int wakes = 0;
  net::Mailbox mailbox([&] {
    if (++wakes == 1) throw std::bad_alloc();
  });
  CHECK_THROWS_AS(mailbox.post([] {}), std::bad_alloc);
  mailbox.post([] {});
  mailbox.post([] {});
  CHECK(wakes == 2);
  CHECK(mailbox.take().size() == 2);
}

}  // namespace varve::test
