#include "cluster/routing/ticket_book.hpp"

#include "stream/rig.hpp"

namespace varve::cluster::routing {
namespace {

TEST_CASE("tickets: one is void after its use, a later use, or its lifetime",
          "[cluster][routing]") {
  const Clock::time_point now = Clock::now();
  TicketBook book(1);
  const auto issue = [&](std::string name, std::vector<TopicPartition> partitions = {}) {
    return book.issue({{}, std::move(name), std::move(partitions)}, {{}, 7}, now).value();
  };
  const auto use = [&](std::uint64_t ticket) { return book.redeem({ticket, 1}, false, now); };

  const std::uint64_t whole = issue("g");
  const std::uint64_t overlapping = issue("g", {{"t", 2}, {"t", 1}});
  const std::uint64_t disjoint = issue("g", {{"t", 0}});
  const std::uint64_t other = issue("f");
  const std::uint64_t used = issue("g", {{"t", 1}});
  const std::uint64_t later = issue("g");
  CHECK(use(used).value().office.epoch == 7);
  for (const std::uint64_t ticket : {used, whole, overlapping}) CHECK_FALSE(use(ticket));
  CHECK(use(disjoint));
  CHECK_FALSE(book.redeem({other, 1}, false, now + TicketBook::lifetime));
  book.supersede({{}, "g", {{"t", 5}}});
  CHECK_FALSE(use(later));
  CHECK_FALSE(TicketBook(2 << 20).redeem({issue("g"), 1}, false, now));
}

TEST_CASE("tickets: a renewed one takes only later uses", "[cluster][routing]") {
  Clock::time_point now = Clock::now();
  TicketBook book(1);
  const std::uint64_t ticket = book.issue({{}, "lane"}, {}, now).value();
  for (const std::uint64_t use : {1u, 3u, 4u}) {
    now += TicketBook::lifetime / 2;
    CHECK(book.redeem({ticket, use}, true, now));
    CHECK_FALSE(book.redeem({ticket, use}, true, now));
    CHECK_FALSE(book.redeem({ticket, use - 1}, true, now));
  }
}

TEST_CASE("tickets: unused ones are bounded, and expire", "[cluster][routing]") {
  const Clock::time_point now = Clock::now();
  TicketBook book(1);
  std::size_t issued = 0;
  while (issued <= TicketBook::tickets_max && book.issue({}, {}, now)) ++issued;
  CHECK(issued == TicketBook::tickets_max);
  CHECK(book.issue({}, {}, now + TicketBook::lifetime));
}

}  // namespace
}  // namespace varve::cluster::routing
