// What a replicated log has after a loss of power, or with a full disk.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/plain_manifest.hpp"
#include "support/small_disk.hpp"
#include "support/sweep.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test {
namespace {

struct Known {
  std::vector<std::string> entries{};  // as they were appended
  std::size_t synced = 0;              // so many are durable
  std::size_t agreed = 0;              // so many are never taken back
  std::optional<std::size_t> cut{};    // they were being taken back to so many when it happened
};

// A replica's life: entries come, are agreed on, or taken back. Ends at the first error.
Result<void> live(Log& log, ReplicaLog& replica, Known& known, Random& random,
                  std::uint32_t epoch) {
  const bool barren = random.one_in(3);  // no records: segments grow instead of being succeeded
  for (int i = 0; i < 25; ++i) {
    const std::uint64_t dice = random.below(10);
    if (dice == 0 && known.agreed < known.entries.size()) {
      const std::size_t left = known.agreed + random.below(known.entries.size() - known.agreed);
      known.cut = left;
      VARVE_TRY(replica.truncate(left));
      known.cut.reset();
      known.entries.resize(left);
      known.synced = left;
    } else if (dice == 1) {
      VARVE_TRY(replica.sync());
      known.synced = known.entries.size();
      known.agreed += random.below(known.synced - known.agreed + 1);
    } else if (dice == 2) {
      VARVE_TRY(log.tick());
    } else {
      const std::string text =
          std::to_string(epoch) + "." + std::to_string(i) + std::string(random.below(3000), 'x');
      known.entries.push_back(std::to_string(epoch) + ":" + text);
      VARVE_TRY(replica.append(std::vector{control(text, epoch)}));
      if (barren || !random.one_in(3)) continue;
      // Records between them, so that there are segments.
      known.entries.push_back(std::to_string(epoch) + ":1 records");
      VARVE_TRY(log.append({.value = bytes(text)}, os_ack));
    }
  }
  return {};
}

void check_recovered(ReplicaLog& replica, Known& known) {
  const std::vector<std::string> found = entries_of(replica);
  const std::size_t least = std::min(known.cut.value_or(known.synced), known.synced);
  REQUIRE(found.size() >= least);
  REQUIRE(found.size() <= known.entries.size());
  known.entries.resize(found.size());
  REQUIRE(found == known.entries);
  known.synced = found.size();
  known.cut.reset();
}

TEST_CASE("replica: the power may go at any moment, also while entries are taken back",
          "[log][replica][crash]") {
  for (const std::uint64_t seed : fresh_seeds(swept(400))) {
    CAPTURE(seed);
    Random random(seed);
    const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
    const LoneReplica replica;
    Known known;
    std::uint64_t left = ~std::uint64_t{0};
    storage->on_call([&](StorageOp, std::string_view) {
      if (left-- != 0) return;
      static_cast<void>(storage->cut_power({.seed = random.bits(), .keep = random.fraction()}));
    });
    for (std::uint32_t life = 1; life <= 6; ++life) {
      CAPTURE(life);
      left = ~std::uint64_t{0};
      Options options = replica.options();
      options.environment = std::make_shared<SettableEnvironment>(seed + life);
      if (life > 1) REQUIRE(verify(*storage).value().intact());
      Log log = open_log(storage, options);
      check_recovered(replica.log(), known);
      replica.replicator->epoch = {life};
      left = random.below(120);
      static_cast<void>(live(log, replica.log(), known, random, life));
      left = 0;
      static_cast<void>(log.sync());
    }
  }
}

TEST_CASE("replica: the power may go while its state is saved after a full disk",
          "[log][replica][crash]") {
  const std::string before(3000, 'a');
  const std::string after(3000, 'c');
  for (const std::uint64_t seed : fresh_seeds(40)) {
    CAPTURE(seed);
    const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
    const LoneReplica replica;
    const Log log = open_log(storage, replica.options());
    REQUIRE(replica.log().save(bytes(before)));
    storage->inject({.ops = {StorageOp::write},
                     .name = "REPLICA",
                     .after = 1,
                     .error = std::make_error_code(std::errc::no_space_on_device),
                     .half_done = true});
    REQUIRE(fails_with(replica.log().save(bytes(std::string(3000, 'b'))), Errc::no_space));
    storage->clear_faults();
    std::shared_ptr<StorageBackend> left;
    storage->on_call([&](StorageOp op, std::string_view name) {
      if (op != StorageOp::sync || name != "REPLICA" || left) return;
      left = make_memory_storage();
      REQUIRE(storage->copy_medium({.seed = seed, .keep = 0.5}, *left));
    });
    REQUIRE(replica.log().save(bytes(after)));
    storage->on_call({});
    const LoneReplica again;
    const Log opened = open_log(left, again.options());
    CHECK(text(again.log().saved()) != before);
  }
}

TEST_CASE("replica: each of the two copies of its state is enough", "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  {
    const LoneReplica replica;
    const Log log = open_log(storage, replica.options());
    REQUIRE(replica.log().save(bytes("vote")));
  }
  for (const std::uint64_t copy : {20480u, 4096u, 20480u}) {
    CAPTURE(copy);
    REQUIRE(storage->flip_bit("REPLICA", 8 * (copy + 33)));
    const LoneReplica again;
    const Log log = open_log(storage, again.options());  // which repairs it
    CHECK(text(again.log().saved()) == "vote");
  }
}

TEST_CASE("replica: the power may go while a cut is finished that a dead process began",
          "[log][replica][crash]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const LoneReplica replica;
  replica.replicator->agrees = false;
  detail::Manifest older;
  {
    Log log = open_log(storage, replica.options());
    for (int i = 0; i < 5; ++i) REQUIRE(append_text(log, "x"));
    REQUIRE(log.close());
    log = open_log(storage, replica.options());
    REQUIRE(replica.log().append(std::vector{control("listed")}));
    older = detail::load_manifest(*storage).value().value();
    storage->inject({.ops = {StorageOp::sync}, .name = "MANIFEST"});  // only the cache has it
    REQUIRE(!replica.log().truncate(2));
  }
  storage->clear_faults();
  if (GENERATE(false, true)) rename_manifest_over(*storage, older);
  bool looks = true;
  storage->on_call([&](StorageOp, std::string_view) {
    if (!std::exchange(looks, false)) return;
    const std::shared_ptr<StorageBackend> after = make_memory_storage();
    REQUIRE(storage->copy_medium({.keep = 0}, *after));
    const LoneReplica again;
    const auto opened = Log::open(after, again.options());
    INFO((opened ? std::string() : opened.error().message()));
    REQUIRE(opened);
    looks = true;
  });
  const Log log = open_log(storage, replica.options());
  storage->on_call(nullptr);
  CHECK(log.end_offset() == Offset{2});
}

TEST_CASE("replica: the index of a segment that was cut does not come back",
          "[log][replica][crash]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const LoneReplica replica;
  replica.replicator->agrees = false;
  Log log = open_log(storage, replica.options());
  for (int i = 0; i < 5; ++i) REQUIRE(append_text(log, "x"));
  REQUIRE(log.close());
  log = open_log(storage, replica.options());
  REQUIRE(replica.log().append(std::vector{control("listed")}));
  const std::string index = "00000000000000000000.idx";
  REQUIRE((storage->stat(index) && storage->sync_names()));
  REQUIRE(replica.log().truncate(2));
  const auto medium = make_memory_storage();
  REQUIRE(storage->copy_medium({.keep = 0}, *medium));
  CHECK_FALSE(medium->stat(index));
}

TEST_CASE("replica: what cannot be taken back for want of room can be later", "[log][replica]") {
  for (std::uint64_t n = 0;; ++n) {
    CAPTURE(n);
    const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
    const LoneReplica replica;
    Options options = replica.options();
    options.segment_bytes = 256u << 10;  // what is taken back is not looked at in one piece
    std::optional<Log> log = open_log(storage, options);
    replica.replicator->agrees = false;
    for (int i = 0; i < 12; ++i) REQUIRE(append_text(*log, std::string(9000, 'x'), {Ack::disk}));
    std::vector<std::string> expected = entries_of(replica.log());
    REQUIRE(log->tick());
    const std::uint64_t before = storage->calls();
    storage->inject({.after = n, .error = std::make_error_code(std::errc::no_space_on_device)});
    const auto cut = replica.log().truncate(2);
    const bool reached = storage->calls() - before > n;
    storage->clear_faults();
    INFO((cut ? std::string("taken back") : cut.error().message()));
    if (!cut && cut.error() == Errc::no_space) {
      CHECK(entries_of(replica.log()) == expected);
      REQUIRE(replica.log().truncate(2));
    } else if (!cut) {
      log.reset();
      log = open_log(storage, options);
    }
    expected.resize(replica.log().end().index == 2 ? 2 : expected.size());
    CHECK(entries_of(replica.log()) == expected);
    if (cut) CHECK(expected.size() == 2);
    REQUIRE(storage->cut_power({.keep = 0}));
    log.reset();
    log = open_log(storage, options);
    CHECK(entries_of(replica.log()) == expected);
    replica.replicator->epoch = {2};
    REQUIRE(append_text(*log, "other"));
    expected.push_back("2:1 records");
    REQUIRE(log->close());
    log = open_log(storage, options);
    CHECK(entries_of(replica.log()) == expected);
    if (!reached) break;
  }
}

TEST_CASE("replica: taking entries back needs no free space", "[log][replica]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 2u << 20);
  const LoneReplica replica;
  Log log = open_log(disk, replica.options());
  fill_segments(log, 3);
  REQUIRE(log.sync());
  REQUIRE(log.tick());
  disk->overdraw(64u << 20);
  SECTION("some") { CHECK(replica.log().truncate(3)); }
  SECTION("all") { CHECK(replica.log().restart({1000, {500}})); }
}

TEST_CASE("replica: a full disk that had room again is forgotten", "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  replica.replicator->agrees = false;
  const auto full = std::make_error_code(std::errc::no_space_on_device);
  for (int i = 0; i < 7; ++i) REQUIRE(append_text(log, "x"));
  const std::uint64_t times = GENERATE(1U, 2U);  // the truncation's own flush tries again
  storage->inject({.ops = {StorageOp::write}, .name = "MANIFEST", .times = times, .error = full});
  REQUIRE(log.sync());  // which cannot list the segment
  const std::uint64_t kept = replica.log().end().index - 5;
  const auto cut = replica.log().truncate(kept);
  INFO((cut ? std::string() : cut.error().message()));
  REQUIRE(cut);
  const LoneReplica copy;
  CHECK(open_log(memory_with(copy_files(*storage)), copy.options()).end_offset() == Offset{kept});
  CHECK(append_text(log, "y").value() == Offset{kept});
}

TEST_CASE("replica: closed after entries were taken back, it opens after a loss of power",
          "[log][replica][crash]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  {
    const LoneReplica replica;
    Log log = open_log(storage, replica.options());
    replica.replicator->agrees = false;
    for (int i = 0; i < 9; ++i) REQUIRE(append_text(log, "value", {Ack::disk}));
    REQUIRE(replica.log().truncate(4));
    REQUIRE(log.close());
  }
  const auto left = make_memory_storage();
  REQUIRE(storage->copy_medium({.seed = 1, .keep = 0}, *left));
  const std::string last = segment_names(copy_files(*storage)).back();
  CHECK(copy_files(*left).at(last).size() == copy_files(*storage).at(last).size());
  const LoneReplica again;
  CHECK(open_log(left, again.options()).end_offset() == Offset{4});
}

TEST_CASE("replica: killed, it knows the epoch of its last entry", "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  REQUIRE(append_text(log, "x", {}));
  replica.replicator->epoch = {5};
  REQUIRE(append_text(log, "x", {}));
  const LoneReplica again;
  CHECK(open_log(memory_with(copy_files(*storage)), again.options()).epoch() == Epoch{5});
}

TEST_CASE("replica: it knows the epoch of its last entry although its last segment is blank",
          "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  REQUIRE(append_text(log, "x", {}));
  replica.replicator->epoch = {5};
  fill_segments(log, 2);
  Files files = copy_files(*storage);
  std::vector<std::byte>& last = files.at(segment_names(files).back());
  blank(last, detail::segment_header_bytes, last.size());  // as a loss of power may leave it
  const LoneReplica again;
  CHECK(open_log(memory_with(files), again.options()).epoch() == Epoch{5});
}

TEST_CASE("replica: a cut spares the segment that got the name of a dropped one",
          "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto clock = std::make_shared<SettableEnvironment>();
  const LoneReplica replica;
  Options options = replica.options();
  options.environment = clock;
  options.segment_age = std::chrono::seconds(1);
  Log log = open_log(storage, options);
  REQUIRE(append_text(log, "a", {}));
  clock->set(2'000'000);
  REQUIRE(log.tick());
  REQUIRE(log.segments().size() == 2);
  REQUIRE(log.close());  // drops the second one, which has no records
  storage->inject({.ops = {StorageOp::open},
                   .name = detail::segment_name({1}),
                   .times = 2,
                   .error = std::make_error_code(std::errc::too_many_files_open)});
  log = open_log(storage, options);
  storage->clear_faults();
  REQUIRE(replica.log().append(std::vector{control("b"), control("c")}));
  REQUIRE(replica.log().truncate(replica.log().end().index - 1));
  REQUIRE(log.close());
  log = open_log(storage, options);
  CHECK(entries_of(replica.log()).back() == "1:b");
}

}  // namespace
}  // namespace varve::test
