#include "common/one_of.hpp"

#include <memory>
#include <string>
#include <utility>

#include "support/catch.hpp"

namespace varve::test {
namespace {

using Counted = std::shared_ptr<int>;

struct Alternatives : common::OneOf<int, std::string, Counted, std::string> {
  using OneOf::OneOf;
};

}  // namespace

TEST_CASE("one of: it holds the first type by default, and gives only the type it holds",
          "[common]") {
  Alternatives value;
  CHECK(value.get<int>() == 0);
  value = std::string(100, 'x');
  CHECK(value.index() == 1);
  CHECK(value.holds<int, std::string>());
  CHECK_FALSE(value.holds<int, Counted>());
  CHECK(value.get_if<int>() == nullptr);
  CHECK(std::as_const(value).get<std::string>().size() == 100);
  CHECK(value.visit([](const auto& one) { return sizeof one; }) == sizeof(std::string));
  CHECK_THROWS_AS(value.get<Counted>(), std::bad_variant_access);
}

TEST_CASE("one of: each copy of a value is destroyed exactly once", "[common]") {
  const auto counted = std::make_shared<int>(7);
  {
    Alternatives first = counted;
    Alternatives second = first;
    CHECK(counted.use_count() == 3);
    Alternatives third = std::move(first);
    CHECK(counted.use_count() == 3);
    second = 1;
    CHECK(counted.use_count() == 2);
    second = third;
    const Alternatives& same = second;
    second = same;
    CHECK(counted.use_count() == 3);
    third = std::move(second);
    CHECK(counted.use_count() == 2);
    CHECK(*third.get<Counted>() == 7);
  }
  CHECK(counted.use_count() == 1);
}

TEST_CASE("one of: an index beyond the list changes nothing", "[common]") {
  Alternatives value = 5;
  CHECK_FALSE(value.reset_to(4));
  CHECK(value.get<int>() == 5);
  CHECK(value.reset_to(2));
  CHECK(value.get<Counted>() == nullptr);
}

}  // namespace varve::test
