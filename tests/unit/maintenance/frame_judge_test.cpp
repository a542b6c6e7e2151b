#include "varve/detail/compaction/frame_judge.hpp"

#include "support/catch.hpp"

namespace varve::detail {
namespace {

TEST_CASE("frame judge: drops superseded records, and dates the tombstones it keeps", "[judge]") {
  const std::array records{Record{bytes("a"), bytes("old")}, Record{bytes("b"), std::nullopt},
                           Record{bytes("a"), bytes("new")}};
  std::vector<std::byte> body(native_body_size(records, {}));
  REQUIRE(write_native_body(records, {}, body));
  const Frame frame{.state = FrameState::sealed, .body = body, .count = 3};
  KeyMap map = KeyMap::make(1024, 3, 1).value();
  for (std::uint64_t i = 0; i < records.size(); ++i) REQUIRE(map.put(*records[i].key, i));
  const Compaction how{.delete_retention = std::chrono::milliseconds(50)};
  FrameJudge judge(how, {}, /*cipher=*/nullptr, {.now_ms = 1000, .expiry_ms = 1000});
  JudgedFrame judged;

  judge.use_keys(map, /*map_end=*/0, no_time);  // the pass has not reached this frame
  REQUIRE(judge.judge(frame, {}, true, judged).value());
  CHECK(judged.kept.size() == 3);
  CHECK_FALSE(judged.changed);

  judge.use_keys(map, /*map_end=*/3, no_time);
  REQUIRE(judge.judge(frame, {}, true, judged).value());
  REQUIRE(judged.kept.size() == 2);
  CHECK(judged.kept[0].offset == 1);
  CHECK(judged.superseded == 1);
  CHECK(judged.horizon_ms == 1050);
}

}  // namespace
}  // namespace varve::detail
