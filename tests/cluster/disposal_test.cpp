#include "cluster/planning/disposal.hpp"

#include "cluster/golden_samples.hpp"
#include "cluster/metadata/record_format.hpp"

namespace varve::cluster {
namespace {

// The leader has the offsets from 20 on, and the archive all others.
DisposalEvidence evidence_of_redundancy() {
  return {DisposalEvidence::Partition{.is_tiered = true}, OffsetRange{{0}, {40}},
          DisposalEvidence::Leader{{20}}, stream::ArchiveEvidence()};
}

TEST_CASE("disposal: a copy waits while any evidence is missing", "[cluster]") {
  using enum RetireReason;
  const RetireReason reason = GENERATE(moved, rebuilt, restored, skipped, unarchived);
  DisposalEvidence evidence = evidence_of_redundancy();
  CHECK(judge_copy(reason, evidence).fate == Disposal::Fate::remove);
  SECTION("the metadata") { evidence.partition.reset(); }
  SECTION("its offsets") { evidence.offsets.reset(); }
  SECTION("the leader") { evidence.leader.reset(); }
  SECTION("the archive") { evidence.archive.reset(); }
  SECTION("only the leader's disk has them too") { evidence.archive->missing = {{20}, {30}}; }
  SECTION("they may be uploaded again") { evidence.archive = {{{5}, {10}}, true}; }
  CHECK(judge_copy(reason, evidence).fate == Disposal::Fate::wait);
}

TEST_CASE("disposal: a restore keeps the other copies until the group has regrown", "[cluster]") {
  DisposalEvidence evidence{DisposalEvidence::Partition{.is_moving = true}};
  CHECK(judge_copy(RetireReason::restored, evidence).fate == Disposal::Fate::wait);
  evidence.partition->is_moving = false;
  CHECK(judge_copy(RetireReason::restored, evidence).fate == Disposal::Fate::remove);
}

TEST_CASE("disposal: contrary evidence keeps a copy", "[cluster]") {
  using enum RetireReason;
  DisposalEvidence evidence = evidence_of_redundancy();
  RetireReason reason = moved;
  SECTION("its reason") { reason = GENERATE(diverged, not_chosen, unlisted); }
  SECTION("a forced recovery") { evidence.partition->was_recovered = true; }
  SECTION("damage") { evidence.offsets = Error(varve::Errc::corrupt); }
  SECTION("another history") { evidence.leader->has_last_commit = false; }
  SECTION("a lost object") { evidence.archive->missing = {{19}, {30}}; }
  CHECK(judge_copy(reason, evidence).fate == Disposal::Fate::keep);
}

TEST_CASE("disposal: deleted records need no other copy", "[cluster]") {
  DisposalEvidence evidence = evidence_of_redundancy();
  evidence.archive->missing = {{0}, {10}};
  SECTION("those that are missing") { evidence.partition->start = {10}; }
  SECTION("the topic") { evidence.partition->exists = false; }
  SECTION("all of them, without a leader") {
    evidence.partition->start = {40};
    evidence.leader.reset();
  }
  CHECK(judge_copy(RetireReason::skipped, evidence).fate == Disposal::Fate::remove);
}

TEST_CASE("disposal: the record of a retired replica keeps its encoding", "[formats]") {
  const RetiredReplica copy{"f", {{{}, 1}, "t", 2, 3, true}, RetireReason::skipped, 4, 5};
  check_golden({{"retired", encode_record(copy)}}, "retired_v1.txt");
}

}  // namespace
}  // namespace varve::cluster
