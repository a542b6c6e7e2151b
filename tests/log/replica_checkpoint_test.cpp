// A replica's checkpoint, its transfer in an image, and trimming that waits for the replicator.
#include <string>

#include "support/checkpoints.hpp"
#include "support/compacted_replica.hpp"
#include "support/counting_machine.hpp"
#include "support/log_files.hpp"

namespace varve {
namespace {

using namespace test;

const std::string three_blocks = "60" + std::string(150'000, ' ');

// Has the offsets [60, 100) and a checkpoint at 60.
struct CheckpointedReplica : CompactedReplica {
  CheckpointedReplica() : CompactedReplica(7) {
    append_until(*log, 100);
    entries().release(entries().end());
    REQUIRE(log->checkpoint({60}, bytes(three_blocks)));
    REQUIRE(log->start_offset().value == 60);
  }
};

TEST_CASE("replica: a trim that has to wait happens later, also after a restart", "[checkpoint]") {
  CompactedReplica replica;
  append_until(*replica.log, 100);
  if (GENERATE(false, true))
    REQUIRE(replica.log->checkpoint({90}, bytes("state")));
  else
    REQUIRE(replica.log->truncate_prefix({90}));
  CHECK(replica.log->start_offset().value == 0);
  if (GENERATE(false, true)) {
    REQUIRE(replica.storage->cut_power({.keep = 0}));
    replica.open();
  }
  REQUIRE(replica.log->tick());
  CHECK(replica.log->start_offset().value == 0);
  replica.entries().release(replica.entries().end());
  REQUIRE(replica.log->tick());
  CHECK(replica.log->start_offset().value == 90);
}

TEST_CASE("replica: a waiting trim spares records that reuse its offsets", "[checkpoint]") {
  CompactedReplica replica;
  append_until(*replica.log, 50);
  replica.replicator->agrees = false;
  append_until(*replica.log, 100);
  REQUIRE(replica.log->truncate_prefix({90}));
  REQUIRE(replica.entries().truncate(50));
  replica.open();
  replica.replicator->agrees = true;
  append_until(*replica.log, 100);
  replica.entries().release(replica.entries().end());
  REQUIRE(replica.log->tick());
  CHECK(replica.log->start_offset().value == 50);
}

TEST_CASE("replica: a checkpoint needs committed records and a replicator that sends it",
          "[checkpoint]") {
  CompactedReplica replica;
  append_until(*replica.log, 5);
  replica.replicator->agrees = false;
  append_until(*replica.log, 10);
  CHECK(fails_with(replica.log->checkpoint({6}, bytes("6")), Errc::offset_out_of_range));
  CHECK(fails_with(replica.log->skip_to({20}), Errc::invalid_argument));
  REQUIRE(replica.log->checkpoint({5}, bytes("5")));
  replica.replicator->checkpoints = false;
  CHECK(fails_with(replica.log->checkpoint({5}, bytes("5")), Errc::invalid_argument));
  replica.log.reset();
  CHECK(fails_with(Log::open(replica.storage, replica.options()), Errc::invalid_argument,
                   {"checkpoint"}));
}

TEST_CASE("replica: an image brings the checkpoint, and a replay restores it", "[checkpoint]") {
  const CheckpointedReplica source;
  CompactedReplica replica;
  append_until(*replica.log, 10);
  REQUIRE(replica.log->checkpoint({5}, bytes("5")));
  {
    const CountingMachine machine(*replica.log);
    REQUIRE(machine.reaches(10));
    REQUIRE(replica.install(*source.image()));
    CHECK(machine.reaches(100));
    CHECK(machine.restores == 2);
  }
  CHECK(checkpoint_files(*replica.storage).size() == 1);
  replica.open();
  CHECK((checkpoint_text(*replica.log) == "60:" + three_blocks));
  CHECK(read_values(*replica.log, {60}) == read_values(*source.log, {60}));
  CHECK(replica.is_intact());
}

TEST_CASE("replica: a power loss leaves the old checkpoint and log, or the image's",
          "[checkpoint][crash]") {
  const CheckpointedReplica source;
  CompactedReplica replica;
  append_until(*replica.log, 10);
  REQUIRE(replica.log->checkpoint({10}, bytes("10")));
  std::vector<std::shared_ptr<StorageBackend>> states;
  replica.storage->on_call([&](StorageOp op, std::string_view) {
    if (op == StorageOp::read || op == StorageOp::list) return;
    for (const double keep : {0.0, 0.5, 1.0}) {
      states.push_back(make_memory_storage());
      REQUIRE(replica.storage->copy_medium({states.size(), keep}, *states.back()));
    }
  });
  REQUIRE(replica.install(*source.image()));
  replica.storage->on_call({});
  replica.log.reset();
  std::size_t installed = 0;
  for (const auto& state : states) {
    const Log log = open_log(state, replica.options());
    const bool is_new = log.end_offset().value == 100;
    installed += is_new ? 1 : 0;
    CHECK((checkpoint_text(log) == (is_new ? "60:" + three_blocks : "10:10")));
    CHECK(log.start_offset().value == (is_new ? 60 : 0));
    CHECK(checkpoint_files(*state).size() == 1);
  }
  CHECK(installed > 0);
  CHECK(installed < states.size());
}

TEST_CASE("replica: an image that lacks or repeats a checkpoint part is refused", "[checkpoint]") {
  const CheckpointedReplica source;
  std::vector<std::vector<std::byte>> parts;
  for (const auto image = source.image(); !image->done();)
    parts.push_back(image->next(3000).value());
  const std::ptrdiff_t at = GENERATE(0, 1, 2);
  SECTION("missing") { parts.erase(parts.begin() + at); }
  SECTION("changed") { flip_bit(parts[static_cast<std::size_t>(at)], 8000); }
  SECTION("late") { parts.insert(parts.begin() + at + 2, std::vector(parts[1])); }
  const CompactedReplica replica;
  Result<void> received;
  for (const auto& part : parts)
    if (received) received = replica.entries().receive_image(part);
  CHECK(fails_with(received, Errc::corrupt));
  CHECK(checkpoint_files(*replica.storage).empty());
}

TEST_CASE("replica: an image repairs a damaged checkpoint while a replay waits", "[checkpoint]") {
  const CheckpointedReplica source;
  CheckpointedReplica replica;
  const std::uint64_t byte = GENERATE(20u, 100'000u);  // in the header, or in a block
  REQUIRE(replica.storage->flip_bit(checkpoint_files(*replica.storage).at(0), 8 * byte));
  replica.open();
  CHECK(fails_with(replica.entries().verify_checkpoint(1u << 20), Errc::corrupt));
  const CountingMachine machine(*replica.log);
  REQUIRE(replica.install(*source.image()));
  CHECK(replica.entries().verify_checkpoint(1u << 20));
  CHECK(machine.reaches(100));
}

TEST_CASE("replica: skipping records without a checkpoint is a warning", "[checkpoint]") {
  const auto events = std::make_shared<EventNames>();
  const LoneReplica replica;
  Options options = replica.options();
  options.logger = events;
  Log log = open_log(make_memory_storage(), options);
  append_until(log, 10);
  REQUIRE(log.checkpoint({10}, bytes("10")));
  REQUIRE(replica.log().restart({500, {400}}));
  CHECK(events->count("records_skipped") == 1);
  CHECK(events->count("replica_rewritten") >= 1);
  CHECK(checkpoint_text(log) == "none");
}

TEST_CASE("replica: the image of a plain log has its checkpoint", "[checkpoint]") {
  const auto plain = make_memory_storage();
  Log log = open_log(plain);
  append_until(log, GENERATE(0u, 60u, 100u));
  REQUIRE(log.checkpoint({60}, bytes("state")));
  const Offset end = log.end_offset();
  REQUIRE(log.close());
  const CompactedReplica replica;
  REQUIRE(replica.install(*image_of_plain_log(plain).value()));
  CHECK(checkpoint_text(*replica.log) == "60:state");
  CHECK(read_values(*replica.log, {60}).size() == end.value - 60);
}

}  // namespace
}  // namespace varve
