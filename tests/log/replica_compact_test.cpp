// Compaction of a replica, and the images that bring another replica up to date.
#include <cstdint>
#include <string>
#include <vector>

#include "support/compacted_replica.hpp"
#include "support/log_files.hpp"
#include "varve/detail/manifest/manifest_file.hpp"

namespace varve {
namespace {

using namespace test;

bool lists_prefix(StorageBackend& storage) {
  return detail::load_manifest(storage).value()->has_prefix();
}

Result<void> verify_whole_prefix(const ReplicaLog& log) {
  for (std::optional<Offset> at = Offset{}; at;) {
    const auto next = log.verify_compacted(*at, 700);
    if (!next.has_value()) return next.error();
    at = *next;
  }
  return {};
}

// A source that has deleted tombstones, and a replica that stopped before them.
struct LaggingPair {
  LaggingPair() {
    source.fill(keyed, 150);
    stale_end = source.entries().end();
    for (ReplicaPoint at{}; at != stale_end;) {
      const ReplicaEntries read = source.entries().read(at, 4000).value();
      REQUIRE(stale.entries().append(read.entries));
      at = read.end;
    }
    REQUIRE(stale.entries().sync());
    stale.entries().commit(stale_end.offset);
    source.fill(keyed, 250);
    source.compact(keyed);
    REQUIRE(source.compact(keyed).tombstones_removed > 0);
    source.fill(keyed, 50);
  }

  std::string difference(const Log& log) const {
    return keyed.difference_to(log, delete_retention_ms, false);
  }

  Keyed keyed{7, 150};
  CompactedReplica source{1};
  CompactedReplica stale{2};
  ReplicaPoint stale_end{};
};

TEST_CASE("replica compaction: only released entries are compacted", "[replica][compact]") {
  Keyed keyed(1, 10);
  CompactedReplica replica;
  replica.fill(keyed, 100);
  const ReplicaPoint needed = replica.entries().end();
  replica.fill(keyed, 100);
  CHECK(replica.log->compact().value().records_removed == 0);
  CHECK(!replica.entries().is_compacted());
  CHECK(!lists_prefix(*replica.storage));

  replica.entries().release(needed);
  CHECK(replica.log->compact().value().records_removed > 0);
  const ReplicaPoint start = replica.entries().start().value();
  CHECK(start.index > 0);
  CHECK(start.index <= needed.index);
  CHECK(replica.entries().is_compacted());
  CHECK(lists_prefix(*replica.storage));
  CHECK(fails_with(replica.entries().read({start.index - 1, {}}, 1), Errc::offset_out_of_range));
  CHECK(entries_of(replica.entries()).size() == replica.entries().end().index - start.index);
  CHECK(keyed.difference_to(*replica.log, delete_retention_ms, false).empty());

  replica.open();
  CHECK(replica.entries().start().value() == start);
  CHECK(verify_whole_prefix(replica.entries()));
  CHECK(replica.is_intact());
}

TEST_CASE("replica compaction: stays below the high watermark", "[replica][compact]") {
  Keyed keyed(1, 10);
  CompactedReplica replica;
  replica.replicator->agrees = false;
  replica.fill(keyed, 100);
  CHECK(replica.compact(keyed).records_removed == 0);
  replica.entries().commit(replica.entries().end().offset);
  CHECK(replica.compact(keyed).records_removed > 0);
}

TEST_CASE("replica compaction: the replicator must opt in", "[replica][compact]") {
  Keyed keyed(1, 10);
  CompactedReplica replica;
  replica.fill(keyed, 100);
  replica.compact(keyed);
  REQUIRE(replica.log->close());
  const LoneReplica other;
  CHECK(fails_with(Log::open(replica.storage, other.options()), Errc::invalid_argument,
                   {"compacted", "Options::replicator"}));
  Log fresh = open_log(make_memory_storage(), other.options());
  CHECK(fails_with(fresh.compact(), Errc::invalid_argument, {"does not support compaction"}));
  CHECK(fails_with(fresh.set_compaction(Compaction{}), Errc::invalid_argument, {"compaction"}));
}

TEST_CASE("replica compaction: a snapshot is an ordinary log", "[replica][compact]") {
  const LaggingPair pair;
  const auto copy = make_memory_storage();
  REQUIRE(pair.source.log->snapshot(*copy));
  CHECK(!lists_prefix(*copy));
  CHECK(pair.difference(open_log(copy)).empty());
}

TEST_CASE("replica image: replaces a stale log, whose readers continue", "[replica][compact]") {
  LaggingPair pair;
  const Log other_process = open_log(pair.stale.storage, read_only());
  std::vector<Reader> readers;
  for (const Log* log : {&std::as_const(*pair.stale.log), &other_process}) {
    Reader& reader = readers.emplace_back(log->reader({0}));
    while (reader.next().value()) {
    }
    CHECK(reader.next_offset() == pair.stale_end.offset);
  }
  REQUIRE(pair.stale.install(*pair.source.image()));
  for (Reader& reader : readers) {
    while (const auto record = reader.next().value())
      REQUIRE(same(pair.keyed.at(record->offset.value), *record));
    CHECK(reader.next_offset().value == pair.keyed.end());
  }
  CHECK(pair.difference(*pair.stale.log).empty());
  CHECK(offsets_of(*pair.stale.log) == offsets_of(*pair.source.log));
  CHECK(entries_of(pair.stale.entries()) == entries_of(pair.source.entries()));
  CHECK(pair.stale.log->epoch() == pair.source.log->epoch());
  CHECK(files_ending(*pair.stale.storage, ".log") <= pair.stale.log->segments().size() + 1);

  pair.stale.replicator->epoch = pair.source.replicator->epoch;
  pair.stale.now_ms = pair.source.now_ms;
  pair.stale.fill(pair.keyed, 100);
  pair.stale.compact(pair.keyed);
  pair.stale.open();
  CHECK(pair.keyed.difference_to(*pair.stale.log, delete_retention_ms, true).empty());
  CHECK(pair.stale.is_intact());
}

TEST_CASE("replica image: does not change when its source compacts or trims",
          "[replica][compact]") {
  LaggingPair pair;
  const std::vector<std::uint64_t> offsets = offsets_of(*pair.source.log);
  const ReplicaPoint end = pair.source.entries().end();
  const auto image = pair.source.image();
  REQUIRE(pair.stale.entries().receive_image(image->next(100).value()));
  CHECK(fails_with(pair.stale.entries().install_image(), Errc::invalid_argument, {"incomplete"}));
  pair.stale.entries().release(pair.stale_end);
  CHECK(fails_with(pair.stale.log->compact(), std::errc::device_or_resource_busy));

  Keyed later = pair.keyed;
  pair.source.fill(later, 200);
  pair.source.compact(later);
  pair.source.compact(later);
  REQUIRE(pair.source.log->truncate_prefix(end.offset));
  CHECK(fails_with(pair.source.entries().image(end), Errc::offset_out_of_range));

  REQUIRE(pair.stale.install(*image));
  CHECK(offsets_of(*pair.stale.log) == offsets);
  CHECK(pair.stale.log->compact());
}

TEST_CASE("replica image: may end in entries without records", "[replica][compact]") {
  LaggingPair pair;
  REQUIRE(pair.source.log->roll());
  pair.source.compact(pair.keyed);
  const ReplicaEntry own = control("elected", 1000);
  REQUIRE(pair.source.entries().append({&own, 1}));
  REQUIRE(pair.stale.install(*pair.source.image()));
  CHECK(entries_of(pair.stale.entries()) == std::vector<std::string>{"1000:elected"});
  pair.stale.replicator->epoch = {1000};
  pair.stale.fill(pair.keyed, 3);
  pair.stale.open();
  CHECK(pair.difference(*pair.stale.log).empty());
  CHECK(pair.stale.is_intact());
}

TEST_CASE("replica image: keeps the higher start offset", "[replica][compact]") {
  LaggingPair pair;
  const std::uint64_t own = GENERATE(10u, 200u);
  pair.stale.entries().release(pair.stale_end);
  REQUIRE(pair.stale.log->truncate_prefix({own}));
  REQUIRE(pair.source.log->truncate_prefix({100}));
  REQUIRE(pair.stale.install(*pair.source.image()));
  CHECK(pair.stale.log->start_offset().value == std::max<std::uint64_t>(own, 100));
  CHECK(pair.difference(*pair.stale.log).empty());
}

TEST_CASE("replica image: a changed, missing or repeated part is refused", "[replica][compact]") {
  LaggingPair pair;
  const auto image = pair.source.image();
  std::vector<std::vector<std::byte>> parts;
  while (!image->done()) parts.push_back(image->next(1000).value());
  ReplicaLog& log = pair.stale.entries();
  const auto refuses = [&](Bytes second) {
    REQUIRE(log.receive_image(parts[0]));
    return fails_with(log.receive_image(second), Errc::corrupt) &&
           files_ending(*pair.stale.storage, ".compact") == 0;
  };
  for (const std::size_t position : {4u, 70u, 130u}) {
    std::vector<std::byte> changed = parts[1];
    changed.at(position) ^= std::byte{1};
    CHECK(refuses(changed));
  }
  CHECK(refuses(Bytes(parts[1]).first(parts[1].size() - 8)));
  CHECK(refuses({}));
  CHECK(refuses(parts[2]));
  CHECK(refuses(parts.back()));
  CHECK(fails_with(log.receive_image(parts[1]), Errc::corrupt, {"first part"}));
  CHECK(log.end() == pair.stale_end);
  CHECK(pair.stale.is_intact());
}

TEST_CASE("replica image: a fault at any step leaves the old log or the new one",
          "[replica][compact]") {
  const bool disk_full = GENERATE(false, true);
  LaggingPair pair;
  REQUIRE(pair.stale.log->close());
  const Files before = copy_files(*pair.stale.storage);
  const std::vector<std::uint64_t> new_offsets = offsets_of(*pair.source.log);
  for (std::uint64_t step = 0;; ++step) {
    CAPTURE(disk_full, step);
    pair.stale.log.reset();
    pair.stale.storage = std::make_shared<FaultyStorage>(memory_with(before));
    pair.stale.open();
    const Fault full{.ops = {StorageOp::write},
                     .after = step,
                     .times = 1'000'000,
                     .error = std::make_error_code(std::errc::no_space_on_device)};
    const Fault dead{.ops = {StorageOp::write, StorageOp::sync, StorageOp::rename,
                             StorageOp::remove, StorageOp::sync_names},
                     .after = step,
                     .times = 1'000'000};
    pair.stale.storage->inject(disk_full ? full : dead);
    const bool installed = pair.stale.install(*pair.source.image()).has_value();
    REQUIRE(pair.stale.storage->cut_power({.seed = step}));
    pair.stale.storage->clear_faults();
    pair.stale.open();
    const ReplicaPoint end = pair.stale.entries().end();
    pair.stale.entries().commit(end.offset);
    if (end == pair.stale_end && !installed)
      REQUIRE(offsets_of(*pair.stale.log).size() == end.offset.value);
    else
      REQUIRE(offsets_of(*pair.stale.log) == new_offsets);
    REQUIRE(pair.stale.is_intact());
    REQUIRE(files_ending(*pair.stale.storage, ".compact") == 0);
    if (installed) break;
  }
}

TEST_CASE("replica image: damage in the prefix is found, not copied, and repaired",
          "[replica][compact]") {
  LaggingPair pair;
  REQUIRE(pair.stale.install(*pair.source.image()));
  const SegmentInfo first = pair.source.log->segments().front();
  const std::uint64_t position = GENERATE_COPY(4300u, first.bytes / 2, first.bytes - 100);
  REQUIRE(pair.source.storage->flip_bit(first.file, 8 * (position / 8 * 8)));
  CHECK(fails_with(verify_whole_prefix(pair.source.entries()), Errc::corrupt, {first.file}));
  const CompactedReplica third(3);
  CHECK(fails_with(third.install(*pair.source.image()), Errc::corrupt, {first.file}));

  REQUIRE(pair.source.install(*pair.stale.image()));
  CHECK(verify_whole_prefix(pair.source.entries()));
  CHECK(pair.difference(*pair.source.log).empty());
  CHECK(pair.source.is_intact());
}

}  // namespace
}  // namespace varve
