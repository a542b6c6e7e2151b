// The two layouts of the REPLICA file.
#include <algorithm>
#include <array>
#include <cstdint>
#include <vector>

#include "support/catch.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/memory_storage.hpp"

namespace varve::detail {
namespace {

TEST_CASE("replica layout: each copy has a page of its own and survives the loss of the others",
          "[replica]") {
  const std::size_t page = GENERATE(4096U, 16384U, 65536U);
  const bool wide = page > 4096;
  const std::array<std::uint64_t, 2> at{wide ? 65536U : 4096U, wide ? 131072U : 20480U};
  const std::size_t lost = GENERATE(0U, 1U);
  CAPTURE(page, lost);
  const auto storage = make_memory_storage();
  REQUIRE(ReplicaState::create(*storage, page).value()->save(bytes("vote")).has_value());

  const auto file = storage->open(replica_name, OpenMode::write).value();
  CHECK(file->size().value() == (wide ? 196608 : 36864));
  for (const std::uint64_t position : {std::uint64_t{4096}, at[0], at[1]}) {
    std::array<std::byte, 12> head{};
    REQUIRE(file->read_at({position}, head).value() == head.size());
    CHECK(std::ranges::equal(Bytes(head).first(8), bytes("VRVEREPL")));
    CHECK(load_le<std::uint32_t>(head.data() + 8) == (wide ? 2 : 1));
  }

  const std::vector<std::byte> noise(page, std::byte{0x5A});
  REQUIRE(file->write_at({0}, noise).has_value());
  REQUIRE(file->write_at({at.at(lost) / page * page}, noise).has_value());
  CHECK(std::ranges::equal(ReplicaState::open(*storage).value()->state(), bytes("vote")));

  // Opening has repaired the lost copy.
  REQUIRE(file->write_at({at.at(1 - lost) / page * page}, noise).has_value());
  CHECK(std::ranges::equal(ReplicaState::open(*storage).value()->state(), bytes("vote")));
}

}  // namespace
}  // namespace varve::detail
