// Compaction of more keys than the map holds.
#include <map>
#include <random>

#include "support/compacting.hpp"
#include "varve/detail/compaction/key_spill.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/forwarding_storage.hpp"

namespace varve::test {
namespace {

// Its map holds 2,047 keys, and its spill 10,911 new records.
struct Spilling : Compacting {
  Spilling() {
    how.key_map_bytes = 64u << 10;
    reopen();
  }

  void write(int records) {
    for (int i = 0; i < records; ++i) {
      const std::string key = std::to_string(random() % 6000);
      latest[key] = put(*log, key, "v").value().value;
    }
    REQUIRE(log->roll());
  }

  bool has_only_latest() const {
    std::vector<std::uint64_t> offsets;
    offsets.reserve(latest.size());
    for (const auto& [key, offset] : latest) offsets.push_back(offset);
    std::ranges::sort(offsets);
    return offsets_of(*log) == offsets;
  }

  std::mt19937 random{11};
  std::map<std::string, std::uint64_t> latest;
};

// Keeps a second handle to the file that was opened last.
struct SpillStorage final : ForwardingStorage {
  SpillStorage() : ForwardingStorage(make_memory_storage()) {}

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = ForwardingStorage::open(name, mode);
    last = ForwardingStorage::open(name, OpenMode::write).value();
    return file;
  }
  std::optional<std::uint64_t> available_bytes() const noexcept override { return available; }

  std::unique_ptr<StorageFile> last;
  std::optional<std::uint64_t> available;
};

TEST_CASE("compaction: one pass handles several maps' worth of keys", "[compaction][spill]") {
  Spilling rig;
  rig.write(9000);
  const CompactionReport report = rig.log->compact().value();
  CHECK(report.passes == 1);
  CHECK(report.keys == rig.latest.size());
  CHECK(rig.has_only_latest());

  rig.write(15'000);  // supersedes compacted records, and fills the spill
  CHECK(rig.log->compact().value().passes == 2);
  CHECK(rig.has_only_latest());
  CHECK(files_ending(*rig.storage, ".compact") == 0);
}

TEST_CASE("compaction: if its temporary files fail, it takes more passes", "[compaction][spill]") {
  Spilling rig;
  rig.write(9000);
  const auto op = GENERATE(StorageOp::open, StorageOp::remove, StorageOp::write, StorageOp::read);
  rig.storage->inject({.ops = {op}, .name = detail::compact_name(offset_max), .times = 1000});
  CHECK(rig.log->compact().value().passes > 2);
  CHECK(rig.has_only_latest());
  rig.storage->clear_faults();
  rig.reopen();
  CHECK(files_ending(*rig.storage, ".compact") == 0);
}

TEST_CASE("key spill: damage and a lack of space are errors", "[compaction][spill]") {
  SpillStorage storage;
  detail::KeySpill spill(storage, {.new_records = 2500});
  const auto fill = [&] {
    std::uint64_t offset = 0;
    while (spill.put(bytes(std::to_string(offset % 100)), offset)) ++offset;
    return offset;
  };
  const auto resolve = [&] { return spill.resolve([] { return Result<void>(); }); };
  SECTION("damaged hashes") {
    REQUIRE(fill() == 2500);
    REQUIRE(storage.last->write_at({100}, bytes("damage")));
    CHECK_FALSE(resolve().has_value());
  }
  SECTION("damaged offsets") {
    REQUIRE(fill() == 2500);
    REQUIRE(resolve().value() == 100);
    CHECK(spill.is_superseded(2399).value());
    CHECK_FALSE(spill.is_superseded(2400).value());
    REQUIRE(storage.last->write_at({100}, bytes("damage")));
    CHECK_FALSE(spill.is_superseded(0).has_value());
  }
  SECTION("little space") {
    storage.available = 20'000;
    CHECK(fill() < 2500);
    CHECK(storage.last->size().value() <= 10'000);
    CHECK(fails_with(resolve(), Errc::no_space));
  }
}

}  // namespace
}  // namespace varve::test
