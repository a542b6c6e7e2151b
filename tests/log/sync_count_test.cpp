// How many syncs the small changes of a log take.
#include <cstdint>
#include <memory>

#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace sync_count_tests {

template <class Change>
std::uint64_t syncs_of(const FaultyStorage& storage, const Change& change) {
  const auto syncs = [&] {
    return storage.calls(StorageOp::sync) + storage.calls(StorageOp::sync_names);
  };
  const std::uint64_t before = syncs();
  change();
  return syncs() - before;
}

TEST_CASE("sync count: creating, reopening and trimming take few syncs", "[log][sync]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto append_one = [&] {
    Log log = open_log(storage);
    REQUIRE(append_text(log, "x", {Ack::disk}));
    REQUIRE(log.close());
  };
  CHECK(syncs_of(*storage, append_one) <= 10);  // a directory's parent takes one more
  CHECK(syncs_of(*storage, append_one) <= 6);
  Log log = open_log(storage);
  REQUIRE(append_text(log, "x", {Ack::disk}));
  CHECK(syncs_of(*storage, [&] { REQUIRE(log.truncate_prefix({1})); }) == 1);
}

TEST_CASE("sync count: overwriting the last record takes eight syncs", "[log][sync]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  for (int i = 0; i < 3; ++i) REQUIRE(append_text(log, "x", {Ack::disk}));
  CHECK(syncs_of(*storage, [&] { REQUIRE(log.truncate_suffix({2})); }) <= 4);
  CHECK(syncs_of(*storage, [&] { REQUIRE(append_text(log, "y", {Ack::disk})); }) <= 4);
}

}  // namespace sync_count_tests
}  // namespace varve::test
