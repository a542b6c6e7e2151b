// positions-v1/REPLICA ends with two copies of its readers' positions. The hidden test case
// "[.regenerate_positions]" writes it.
#include <filesystem>
#include <memory>

#include "maintenance/position_copies.hpp"
#include "support/log_files.hpp"
#include "support/paths.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/file_storage.hpp"

namespace varve::test::golden_positions {
namespace {

constexpr detail::LogId log_id{0x0123456789ABCDEF, 0xFEDCBA9876543210};
constexpr std::size_t first_slot = 36864;  // has the newer copy
const detail::PinList older{{"billing", {7}}};
const detail::PinList newer{{"billing", {12}}, {"search", {3}}};

Files golden() {
  return copy_files(*open_file_storage(tests_dir / "golden" / "positions-v1", false).value());
}

Files make_replica() {
  const auto storage = make_memory_storage();
  REQUIRE(detail::ReplicaState::create(*storage));
  detail::PositionCopies copies;
  for (const auto& positions : {older, newer}) REQUIRE(copies.write(*storage, log_id, positions));
  Files files = copy_files(*storage);
  blank(files.at("REPLICA"), 32, 56);  // the sync marks depend on the path
  return files;
}

Result<detail::PinList> positions_in(const Files& files) {
  return detail::read_position_copy(*memory_with(files), log_id);
}

TEST_CASE("golden: a replica's positions are written byte for byte, and read", "[golden]") {
  Files files = golden();
  CHECK((make_replica() == files));
  CHECK(positions_in(files).value() == newer);
  flip_bit(files.at("REPLICA"), 8 * (first_slot + 50));
  CHECK(positions_in(files).value() == older);
  files.at("REPLICA").resize(first_slot);  // as release 0.6 left it
  CHECK(positions_in(files).value().empty());
}

TEST_CASE("golden: positions of a later version are refused until the replica writes", "[golden]") {
  Files files = golden();
  std::byte* const copy = files.at("REPLICA").data() + first_slot;
  detail::store_le<std::uint32_t>(copy + 8, 2);
  const std::size_t checked = detail::load_le<std::uint32_t>(copy + 12) - 8;
  detail::store_le(copy + checked, detail::checksum({copy, checked}));
  const auto storage = memory_with(files);
  CHECK(detail::read_position_copy(*storage, log_id).error() == Errc::unsupported_format);
  REQUIRE(detail::PositionCopies().write(*storage, log_id, older));
  CHECK(detail::read_position_copy(*storage, log_id).value() == older);
}

TEST_CASE("golden: unchanged positions cost no call of the storage", "[golden]") {
  FaultyStorage storage(memory_with(golden()));
  detail::PositionCopies copies;
  const detail::PinList positions = GENERATE(detail::PinList(), older);
  storage.inject({.ops = {StorageOp::write}});
  CHECK(!copies.write(storage, log_id, positions));
  storage.clear_faults();
  REQUIRE(copies.write(storage, log_id, positions));
  const std::uint64_t calls = storage.calls();
  REQUIRE(copies.write(storage, log_id, positions));
  CHECK(storage.calls() == calls);
  CHECK(detail::read_position_copy(storage, log_id).value() == positions);
}

TEST_CASE("golden: write a replica's positions", "[.regenerate_positions]") {
  write_files(*open_file_storage(tests_dir / "golden" / "positions-v1", true).value(),
              make_replica());
  CHECK(golden().size() == 1);
}

}  // namespace
}  // namespace varve::test::golden_positions
