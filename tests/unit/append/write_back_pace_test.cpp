#include "varve/detail/journal/write_back_pace.hpp"

#include "support/catch.hpp"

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

}  // namespace
}  // namespace varve::detail
