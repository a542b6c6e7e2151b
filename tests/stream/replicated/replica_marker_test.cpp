// Replicas that get a copy of a log from which compaction has removed markers.
#include "stream/cleanup_suite.hpp"
#include "stream/format/stored_batch.hpp"
#include "stream/replicated/replicas.hpp"
#include "varve/stream/codec.hpp"

namespace varve::stream {
namespace {

TEST_CASE("replica: one that has missed a removed marker has no open transaction", "[stream]") {
  Replicas group(TopicConfig{{"cleanup.policy", "compact"},
                             {"min.cleanable.dirty.ratio", "0"},
                             {"delete.retention.ms", "0"}});
  group.produce(in_transaction("aborted", {1, 0}, 0));
  const std::size_t absent = group.follower();
  group.await_applied(absent, 1);
  group.stop(absent);
  group.mark({1, 0}, false);
  const Buffer later = batch_of({"f", "kept"}, {{compress::lz4()}, {1, 0}, 1});
  REQUIRE(group.produce(later).base_offset == 2);
  const std::int64_t end = group.fill(12);
  const std::size_t others[] = {(absent + 1) % 3, (absent + 2) % 3};
  for (const std::size_t other : others) {
    group.make_leader(other);
    REQUIRE(comes_true([&] { return suite::markers_in(group.fetch(0)) == 0; }));
  }
  // After a restart they no longer have the entries in memory.
  for (const std::size_t other : others) group.stop(other);
  for (const std::size_t other : others) group.start(other);
  group.leader();

  group.start(absent);
  group.await_applied(absent, end);
  group.make_leader(absent);
  CHECK(group.offset(ListOffset::latest, Isolation::read_committed).offset == end);
  CHECK(group.read().at(0) == "kept");
}

TEST_CASE("replica: an image that brings aborted records back does not show them", "[stream]") {
  Context context{{}, make_memory_volume(), {}, {}, {}, {}};
  const auto log = std::make_shared<PartitionLog>(std::make_shared<Log>(
      Log::open(make_memory_storage(), {.segment_bytes = 65536, .codecs = {batch_codec()}})
          .value()));
  std::vector<RecordError> errors;
  const Buffer aborted = in_transaction("aborted", {1, 0}, 0);
  for (const StoredBatch& batch :
       {accept_batch(aborted, {}, 0, errors).value(), make_stored_marker({1, 0}, false, 0)}) {
    const EncodedBatch encoded = batch.encoded();
    log->core().submit({&encoded, 1}, log->core().end_offset(), Ack::os).value();
  }
  PartitionState state(context, {"t", 0}, "t-0", true);
  state.replace_log(log);
  state.replay(2).value();
  state.note_compacted(2);
  state.store_snapshot().value();  // a transaction is forgotten only after a snapshot
  state.expire_producers(0);
  state.store_snapshot().value();
  REQUIRE_FALSE(state.producers().is_aborted(1, 0));

  state.install_image([] { return Result<void>(); }).value();
  CHECK(state.view(true).stable == 0);
  CHECK(permitted(Deletion::compaction, state.list_holds(), 2) == 0);
  PartitionState after_crash(context, {"t", 0}, "t-0", true);
  after_crash.restore(log.get()).value();
  after_crash.replace_log(log);
  for (PartitionState* one : {&state, &after_crash}) {
    one->replay(2).value();
    one->expire_producers(0);
    CHECK(one->producers().is_aborted(1, 0));
    CHECK(one->view(true).stable == 2);
  }
}

TEST_CASE("replica: records that the log does not show yet are not taken for a gap", "[stream]") {
  PartitionView view;
  view.log = std::make_shared<PartitionLog>(
      std::make_shared<Log>(Log::open(make_memory_storage(), {.segment_bytes = 65536}).value()));
  view.stable = view.high_watermark = view.end = 2;
  view.replicated = true;
  std::int64_t offset = 0;
  FetchedPartition fetched;
  CHECK(read_batches(view, offset, {.end = 2, .bytes_max = 1000}, fetched).status.ok());
  CHECK(fetched.batches.empty());
  CHECK(offset == 0);
}

}  // namespace
}  // namespace varve::stream
