#include "raft/node/peer_flow.hpp"

#include <fstream>

#include "support/catch.hpp"
#include "support/paths.hpp"

namespace varve::test {
namespace {

TEST_CASE("flow: copies yield first, and their allowance follows the rate", "[raft]") {
  using raft::Traffic;
  constexpr std::uint64_t mega = 1'000'000;
  raft::OutgoingFlow flow(200);
  CHECK(flow.admits(Traffic::copy, 100 * mega, false));  // an earlier release
  flow.note_receipt(0, 1000);
  CHECK(flow.admits(Traffic::copy, raft::IncomingFlow::unreported_bytes_max, false));
  CHECK_FALSE(flow.admits(Traffic::copy, mega, false));
  CHECK(flow.admits(Traffic::resend, mega, false));
  CHECK_FALSE(flow.admits(Traffic::resend, 2 * mega, false));
  CHECK(flow.admits(Traffic::live, 2 * mega, true));
  CHECK_FALSE(flow.admits(Traffic::live, 20 * mega, true));
  CHECK(flow.admits(Traffic::live, 20 * mega, false));
  flow.note_receipt(4 * mega, 1100);
  CHECK(flow.admits(Traffic::copy, 7 * mega, false));
  flow.note_receipt(5 * mega, 2000);
  CHECK_FALSE(flow.admits(Traffic::copy, 7 * mega, false));
  flow.note_receipt(8 * mega, 3000);
  CHECK_FALSE(flow.admits(Traffic::copy, 20 * mega, true));
  CHECK(flow.admits(Traffic::copy, 20 * mega, false));  // once in a round trip
  CHECK_FALSE(flow.admits(Traffic::copy, 21 * mega, false));
}

TEST_CASE("flow: a link is saturated only while it does not run empty", "[raft]") {
  raft::IncomingFlow flow;
  CHECK_FALSE(flow.note_read(100, false, 1000).has_value());
  CHECK_FALSE(flow.note_read(10'000, true, 2000).value().is_saturated);
  CHECK(flow.note_read(20'000, false, 2100).value().is_saturated);
  CHECK_FALSE(flow.note_read(30'000, true, 3000).value().is_saturated);
  CHECK(flow.note_read(200'000, true, 3000).value().bytes == 200'000);
}

TEST_CASE("flow: a receipt keeps its encoding", "[raft]") {
  std::vector<std::byte> expected;
  std::ifstream golden(tests_dir / "raft/golden/receipt_v1.txt");
  for (int byte = 0; golden >> byte;) expected.push_back(static_cast<std::byte>(byte));
  CHECK((raft::encode(raft::ReadReceipt{.bytes = 2, .is_saturated = true}) == expected));
  CHECK(static_cast<int>(raft::Kind::receipt) == 11);
}

}  // namespace
}  // namespace varve::test
