// What a log stores of its last writer's Options.
#include "varve/detail/base/stored_settings.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "support/catch.hpp"
#include "support/compacted_replica.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/small_disk.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/salvage.hpp"
#include "varve/snapshot.hpp"

namespace varve::test::stored_settings {
namespace {

using namespace std::chrono_literals;
using detail::settings_of;
using detail::StoredSettings;

StoredSettings stored_in(const std::shared_ptr<StorageBackend>& storage) {
  return detail::stored_settings(open_log(storage, read_only()));
}

Options bounded() {
  Options options;
  options.background = Background::manual;
  options.segment_bytes = 16u << 10;
  options.retention.bytes = 1u << 20;
  options.log_bytes_max = 2u << 20;
  return options;
}

TEST_CASE("settings: each option that the command obeys is stored, and removed again", "[log]") {
  const std::vector<std::function<void(Options&)>> changes{
      [](Options& to) { to.segment_bytes = 32u << 10; },
      [](Options& to) { to.index_interval_bytes = 2048; },
      [](Options& to) { to.batch_bytes_max = 1000; },
      [](Options& to) { to.reserve_bytes = 16u << 10; },
      [](Options& to) { to.segment_age = 1h; },
      [](Options& to) { to.log_bytes_max = 1u << 30; },
      [](Options& to) { to.drop_oldest = true; },
      [](Options& to) { to.checkpoint_reserve_bytes = 4096; },
      [](Options& to) { to.retention.bytes = 1u << 20; },
      [](Options& to) { to.retention.age = 2h; },
      [](Options& to) { to.retention.by_timestamp = true; },
      [](Options& to) { to.delete_consumed = true; },
      [](Options& to) { to.reuse_segments = false; },
      [](Options& to) { to.reuse_segments = true; },
      [](Options& to) { to.compaction.emplace(); },
      [](Options& to) { to.compaction->min_dirty_ratio = 0.25; },
      [](Options& to) { to.compaction->min_lag = 3h; },
      [](Options& to) { to.compaction->max_lag = 4h; },
      [](Options& to) { to.compaction->delete_retention = 5h; },
      [](Options& to) { to.compaction->key_map_bytes = 4096; },
      [](Options& to) { to.compaction->bytes_per_second = 0; },
      [](Options& to) { to.compaction->join_segments = false; },
      [](Options& to) { to.compaction->remove_keyless = true; },
      [](Options& to) { to.compaction->expire_when_idle = true; },
      [](Options& to) { to.compaction->limit = [] { return Offset{0}; }; },
      [](Options& to) { to.environment = std::make_shared<TickingEnvironment>(1); }};
  const auto storage = make_memory_storage();
  Options options{.background = Background::manual};
  CHECK(settings_of(options) == StoredSettings{});
  REQUIRE(open_log(storage, options).close());
  for (const auto& change : changes) {
    const StoredSettings before = stored_in(storage);
    change(options);
    const Log log = open_log(storage, options);
    CHECK(stored_in(storage) == settings_of(options));
    CHECK(stored_in(storage) != before);
  }
  REQUIRE(open_log(storage, Options{}).close());
  CHECK(stored_in(storage) == StoredSettings{});
}

TEST_CASE("settings: a program never takes the stored ones, and a tool leaves them", "[log]") {
  const auto storage = make_memory_storage();
  Options options = bounded();
  options.retention.bytes = 1;
  REQUIRE(open_log(storage, options).close());
  Options other = small_log();
  other.keep_settings = GENERATE(false, true);
  Log log = open_log(storage, other);
  fill_segments(log, 4);
  REQUIRE(log.tick());
  CHECK(log.start_offset() == Offset{0});
  REQUIRE(log.set_retention({.bytes = 5u << 20}));
  REQUIRE(log.close());
  CHECK(stored_in(storage).retention_bytes == (other.keep_settings ? 1 : 5u << 20));
}

TEST_CASE("settings: a change is durable when its call returns", "[log]") {
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto after_power_loss = [&] {
    const auto medium = make_memory_storage();
    REQUIRE(disk->copy_medium({}, *medium));
    return stored_in(medium);
  };
  REQUIRE(open_log(disk, bounded()).close());
  Log log = open_log(disk, {.background = Background::manual});
  CHECK(after_power_loss() == StoredSettings{});
  REQUIRE(log.set_retention({.age = 1h}));
  CHECK(after_power_loss().retention_age == 1h);
  REQUIRE(log.set_compaction(Compaction{.discard = [](const BatchView&) { return false; }}));
  CHECK(after_power_loss().compaction.value().has_callbacks);
  REQUIRE(log.set_compaction(std::nullopt));
  CHECK(!after_power_loss().compaction);
}

TEST_CASE("settings: equal ones cost no write", "[log]") {
  const auto writes_with = [](const Options& options) {
    const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
    for (int opens = 0; opens < 2; ++opens) {
      Log log = open_log(disk, options);
      REQUIRE(log.set_retention(options.retention));
      REQUIRE(log.close());
    }
    return std::pair(disk->calls(StorageOp::write), disk->calls(StorageOp::sync));
  };
  Options storing_none = bounded();
  storing_none.keep_settings = true;
  CHECK(writes_with(bounded()) == writes_with(storing_none));
}

TEST_CASE("settings: they change on a full disk", "[log]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 4u << 20);
  REQUIRE(open_log(disk, {.background = Background::manual}).close());
  disk->overdraw(4u << 20);
  REQUIRE(open_log(disk, bounded()).close());
  CHECK(stored_in(disk) == settings_of(bounded()));
}

TEST_CASE("settings: a backup has them, and so has a salvaged log with a manifest", "[log]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, bounded());
  fill_segments(log, 2);
  REQUIRE(log.close());
  const auto backup = make_memory_storage();
  REQUIRE(snapshot(*storage, *backup));
  CHECK(stored_in(backup) == settings_of(bounded()));

  Files files = copy_files(*storage);
  flip_bit(files.at(segment_names(files).front()), std::uint64_t{8} * 6000);
  const bool has_manifest = GENERATE(true, false);
  if (!has_manifest) std::erase_if(files, [](auto& one) { return one.first.starts_with("MAN"); });
  const auto damaged = memory_with(files);
  const SalvageReport report = salvage(*damaged).value();
  CHECK(report.needed);
  CHECK(stored_in(damaged) == (has_manifest ? settings_of(bounded()) : StoredSettings{}));
  CHECK(std::ranges::any_of(report.uncertain, [](const Damage& one) {
          return one.what.starts_with("any stored settings are lost");
        }) == !has_manifest);
}

TEST_CASE("settings: a replica stores none", "[log]") {
  CompactedReplica replica;
  REQUIRE(replica.log->set_retention({.bytes = 1u << 20}));
  REQUIRE(replica.log->close());
  CHECK(stored_in(replica.storage) == StoredSettings{});
}

}  // namespace
}  // namespace varve::test::stored_settings
