#include "read/follower.hpp"

#include <memory>
#include <utility>

#include "support/catch.hpp"
#include "support/log_tools.hpp"

namespace varve::detail {
namespace {

TEST_CASE("follower: what it maps can be read as far as the segment may grow", "[follower]") {
  const auto storage = make_memory_storage();
  Options options = test::small_log();
  options.segment_bytes = 8u << 20;
  Log log = test::open_log(storage, options);
  REQUIRE(test::append_text(log, "first"));
  Recovered recovered = recover_for_reading(*storage, options).value();
  LogCore core(storage, recovered.manifest.log, options);
  Follower follower(core);
  REQUIRE(follower.adopt(std::move(recovered)));
  const SegmentFile& active = *core.current.list()->active->segment.file();
  REQUIRE(active.mapping->size() == options.segment_bytes);
  REQUIRE(active.populated);
  CHECK(active.populated->size() * PopulatedBlocks::block_bytes >= active.mapping->size());
}

}  // namespace
}  // namespace varve::detail
