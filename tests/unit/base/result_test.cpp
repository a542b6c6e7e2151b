#include "varve/result.hpp"

#include <memory>
#include <mutex>
#include <stdexcept>

#include "support/catch.hpp"

namespace varve {
namespace {

struct FailsToCopy {
  FailsToCopy() = default;
  FailsToCopy(const FailsToCopy& /*other*/) { throw std::runtime_error("no copy"); }
  FailsToCopy& operator=(const FailsToCopy&) = default;
};

static_assert(std::is_copy_assignable_v<Result<std::string>>);
static_assert(std::is_nothrow_move_constructible_v<Result<std::unique_ptr<int>>>);
static_assert(std::is_nothrow_move_assignable_v<Result<std::unique_ptr<int>>>);
static_assert(!std::is_copy_constructible_v<Result<std::unique_ptr<int>>>);
static_assert(!std::is_copy_assignable_v<Result<std::unique_ptr<int>>>);
static_assert(!std::is_move_constructible_v<Result<std::mutex>>);
static_assert(!std::is_nothrow_move_constructible_v<Result<FailsToCopy>>);
static_assert(std::is_copy_constructible_v<Result<const int>>);
static_assert(!std::is_move_assignable_v<Result<const int>>);

TEST_CASE("result: an assignment destroys what it replaces", "[types]") {
  using Shared = Result<std::shared_ptr<int>>;
  const auto old = std::make_shared<int>(1);
  const auto next = std::make_shared<int>(2);
  const std::string context(100, 'x');
  const bool gets_value = GENERATE(false, true);
  Shared target = GENERATE(false, true) ? Shared(old) : Shared(Error(Errc::closed, context));
  {
    Shared source = gets_value ? Shared(next) : Shared(Error(Errc::corrupt, context));
    if (GENERATE(false, true))
      target = source;
    else
      target = std::move(source);
  }
  CHECK(old.use_count() == 1);
  CHECK(next.use_count() == (gets_value ? 2 : 1));
  const Shared copy = target;
  REQUIRE(copy.has_value() == gets_value);
  if (gets_value)
    CHECK(*copy == next);
  else
    CHECK(copy.error().message() == Error(Errc::corrupt, context).message());
}

TEST_CASE("result: it keeps its error if assigning a value throws", "[types]") {
  struct Made : FailsToCopy {
    explicit Made(int /*seed*/) {}
  };
  const Result<Made> source(1);
  Result<Made> target = Error(Errc::closed, std::string(100, 'x'));
  CHECK_THROWS_AS(target = source, std::runtime_error);
  REQUIRE_FALSE(target);
  CHECK(target.error().context() == std::string(100, 'x'));
}

}  // namespace
}  // namespace varve
