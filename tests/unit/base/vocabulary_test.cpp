// Result and Offset as programs use them.
#include <string>
#include <type_traits>
#include <unordered_set>
#include <vector>

#include "support/catch.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve {
namespace {

TEST_CASE("offset: it counts, and is a key of hash tables", "[types]") {
  Offset offset{5};
  CHECK(offset++ == Offset{5});
  CHECK(++offset == Offset{7});
  CHECK((offset += 3) == Offset{10});
  CHECK(offset - 11 == Offset{0});
  CHECK(std::unordered_set<Offset>{offset, Offset{10}, Offset{1}}.size() == 2);
}

TEST_CASE("result: what a temporary returns outlives it", "[types]") {
  using Names = std::vector<std::string>;
  const std::string name(100, 'n');
  const auto list = [&] { return Result<Names>(Names{name, name}); };
  STATIC_REQUIRE(std::is_same_v<decltype(list().value()), Names>);
  STATIC_REQUIRE(std::is_same_v<decltype(*list()), Names>);
  STATIC_REQUIRE(std::is_same_v<decltype(list().error()), Error>);
  std::string all;
  for (const std::string& one : list().value()) all += one;
  for (const std::string& one : *list()) all += one;
  CHECK(all == std::string(400, 'n'));

  const Error& error = Result<void>(Error(Errc::closed, name)).error();
  CHECK(error.context() == name);
}

}  // namespace
}  // namespace varve
