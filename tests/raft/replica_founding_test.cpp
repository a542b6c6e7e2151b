// What a replica stores when it is created with given members.
#include <memory>
#include <string_view>
#include <vector>

#include "script.hpp"

namespace varve::test {
namespace {

TEST_CASE("replica: an initial member stores its state once before the election", "[raft]") {
  Script script;
  script.now = 1'000'000;
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  script.found_on(disk);
  script.pass(20);
  script.finish_storing();
  CHECK(disk->calls(StorageOp::sync) + disk->calls(StorageOp::sync_names) <= 13);
  script.be_elected();
  script.restart();
  CHECK(script.replica->has_arrived());
}

TEST_CASE("replica: an initial member keeps its id after a power loss at any step", "[raft]") {
  std::vector<std::shared_ptr<StorageBackend>> left;
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  disk->on_call([&](StorageOp, std::string_view) {
    left.push_back(make_memory_storage());
    REQUIRE(disk->copy_medium({.seed = left.size()}, *left.back()));
  });
  Script script;
  script.self = script.founders[0].id = 77;
  script.found_on(disk);
  disk->on_call({});
  script.group = script.replica->group();
  for (const auto& files : left) {
    script.found_on(std::make_shared<FaultyStorage>(files));
    script.restart();
    CHECK(script.replica->id() == 77);
    script.be_elected();
  }
}

}  // namespace
}  // namespace varve::test
