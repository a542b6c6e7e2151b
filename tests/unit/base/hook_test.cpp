#include "varve/hook.hpp"

#include <functional>
#include <memory>
#include <utility>

#include "support/catch.hpp"

namespace {

using IntHook = varve::Hook<int(int), -1>;

TEST_CASE("hook: an empty one returns the neutral result", "[hook]") {
  constexpr IntHook constant;
  int (*const no_function)(int) = nullptr;
  for (const IntHook& hook :
       {constant, IntHook(nullptr), IntHook(no_function), IntHook(std::function<int(int)>())}) {
    CHECK(!hook);
    CHECK(hook(5) == -1);
  }
}

TEST_CASE("hook: a copy has its own state, and every copy is destroyed", "[hook]") {
  const auto alive = std::make_shared<int>();
  {
    IntHook first = [alive, sum = 0](int more) mutable { return sum += more; };
    CHECK(first(1) == 1);
    IntHook second = first;
    CHECK(second(10) == 11);
    CHECK(first(1) == 2);
    CHECK(alive.use_count() == 3);
    first = std::move(second);
    CHECK(alive.use_count() == 2);
    first = std::as_const(first);
    CHECK(first(1) == 12);
    const IntHook kept = first;
    first = nullptr;
    CHECK(!first);
    CHECK(kept(1) == 13);
  }
  CHECK(alive.use_count() == 1);
}

}  // namespace
