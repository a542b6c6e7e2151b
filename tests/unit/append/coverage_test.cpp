#include "support/catch.hpp"
#include "varve/detail/append/group_commit.hpp"

namespace varve::detail {
namespace {

TEST_CASE("coverage: tells whom a flush serves, up to the greatest end of a log", "[coverage]") {
  const std::uint64_t greatest = offset_max.value;
  for (const std::uint64_t end : {std::uint64_t{0}, std::uint64_t{7}, greatest}) {
    const Coverage flush = Coverage().followed_by(end);
    CHECK(flush.covers(end));
    CHECK(flush.covers(end / 2));
    CHECK(flush.turn() != Coverage().turn());
    CHECK(flush.next_turn() == Coverage().turn());
    if (end < greatest) CHECK(!flush.covers(end + 1));
  }
}

}  // namespace
}  // namespace varve::detail
