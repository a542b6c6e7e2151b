#include "stream/replicated/replicas.hpp"

namespace varve::stream {
namespace {

TEST_CASE("replica: an operator aborts a transaction that no coordinator knows", "[stream]") {
  Replicas group;
  group.produce(in_transaction("hanging", {1, 0}, 0));
  group.produce(batch_of({"after"}));
  CHECK(group.read().empty());
  const auto abort = [&](std::size_t i) {
    return OffsetResult{wait_for<Status>([&](const auto& done) {
      group.at(i)->handle(AbortTransaction{{"t", 0}, {1, 0}}, done);
    })};
  };
  CHECK(group.on_leader(abort).status.ok());
  CHECK(group.read() == Strings{"after"});
}

}  // namespace

}  // namespace varve::stream
