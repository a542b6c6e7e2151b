// How a replicated log passes the conditions of an append to its replicator.
#include "support/log_tools.hpp"
#include "support/lone_replicator.hpp"

namespace varve::test {
namespace {

TEST_CASE("replica: a replicator without append_if cannot ignore a condition", "[log][replica]") {
  Options options = small_log();
  options.replicator = std::make_shared<LoneReplicator>();
  Log log = open_log(make_memory_storage(), options);
  CHECK(fails_with(append_text(log, "a", {.expected_end = Offset{5}}), std::errc::not_supported,
                   {"append_if"}));
  CHECK(append_text(log, "a").value() == Offset{0});
}

}  // namespace
}  // namespace varve::test
