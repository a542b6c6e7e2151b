// A replica that has lost entries stays out, and one whose group has lost them keeps its own.
#include <fstream>
#include <string>

#include "raft/consensus/loss_watch.hpp"
#include "script.hpp"
#include "support/paths.hpp"
#include "support/storage_files.hpp"
#include "trio.hpp"
#include "varve/detail/manifest/sync_marks.hpp"

namespace varve::test {
namespace {

const std::error_code diverged = std::make_error_code(std::errc::protocol_error);

// Replica 3 leads in term 2, and this one has stored its entries 2 to 6.
void follow(Script& script, std::uint64_t commit) {
  const Replica::Proposal batch = script.proposal("value", Ack::quorum, nullptr);
  const WireEntry entry{2, entry_command, batch.batch.bytes()};
  script.handle(3, AppendEntries{2, 1, 1, commit, std::vector<WireEntry>(5, entry)});
  script.finish_storing();
  REQUIRE(script.last<AppendResult>(3)->last_index == 6);
}

// Opens the replica as a restart would, without requiring success.
Result<void> reopen(Script& script) {
  script.replica.reset();
  script.log.reset();
  script.options.replicator = script.replicator = std::make_shared<LoneReplicator>();
  script.log = open_log(script.storage, script.options);
  script.replica =
      std::make_unique<Replica>(script, script.replicator->log(), ReplicaSettings{"self"});
  return script.replica->open();
}

void replace_files(Script& script, const Files& files) {
  script.replica.reset();
  script.log.reset();
  script.storage = std::make_shared<FaultyStorage>(make_memory_storage());
  write_files(*script.storage, files);
}

std::size_t position_of_last(const Script& script, std::uint64_t to, std::size_t kind) {
  std::size_t position = script.sent.size();
  while (position-- > 0) {
    const auto& [member, message] = script.sent[position];
    if (member == to && decode_message(message)->index() == kind) return position;
  }
  FAIL("no such message was sent");
  return 0;
}

}  // namespace

TEST_CASE("raft: a replica whose synced entries are gone does not open", "[raft][loss]") {
  Script script;
  const std::uint64_t founded = script.log->segments().back().bytes;
  follow(script, 1);  // it does not know that they are committed
  Files files = copy_files(*script.storage);
  std::vector<std::byte>& segment = files.at(script.log->segments().back().file);
  const std::size_t size = segment.size();
  segment.resize(founded + 100);
  if (GENERATE(false, true)) segment.resize(size);
  replace_files(script, files);

  for (int attempt = 0; attempt < 2; ++attempt)
    CHECK(fails_with(reopen(script), Errc::corrupt, {"entry 6 was durable"}));
}

TEST_CASE("raft: entries that a leader has overwritten do not count as lost", "[raft][loss]") {
  Script script;
  follow(script, 1);
  script.handle(2, AppendEntries{3, 1, 1, 1, Script::entries(3, 1)});
  script.finish_storing();
  REQUIRE(script.storage->cut_power({.keep = 0}));
  REQUIRE(reopen(script));
  CHECK(script.replicator->log().end().index == 2);
}

TEST_CASE("raft: an old copy that is reminded of later entries stays out", "[raft][loss]") {
  Script script;
  follow(script, 6);
  script.handle(3, Holdings{{{script.self, 6, 2}, {script.self, 3, 2}}});
  REQUIRE_FALSE(script.replica->failure());

  script.handle(2, Holdings{{{script.self, 7, 2}}});
  REQUIRE(script.replica->failure() == Errc::corrupt);
  script.handle(2, RequestVote{3, 6, 2, true, false});
  CHECK_FALSE(script.last<VoteResult>(2));
  CHECK(fails_with(reopen(script), Errc::corrupt, {"second knows that this replica had stored"}));
}

TEST_CASE("raft: an old copy with other entries in that place stays out", "[raft][loss]") {
  Script script;
  follow(script, 1);
  script.handle(2, Holdings{{{script.self, 5, 3}}});
  CHECK(script.replica->failure() == Errc::corrupt);
}

TEST_CASE("raft: an old copy keeps the records that it has committed since", "[raft][loss]") {
  Script script;
  follow(script, 4);
  script.replica->remind("another", {script.self + 1, 7, 1});
  REQUIRE_FALSE(script.replica->failure());

  script.replica->remind("another", {script.self, 7, 1});
  REQUIRE(script.replica->failure());
  CHECK(script.replica->failure()->code() == diverged);
  CHECK(script.replica->failure()->context().find("offsets [0, 3)") != std::string::npos);
}

TEST_CASE("raft: a leader passes a term that only a failed replica has had", "[raft][loss]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  script.replica->observe_term(term);
  CHECK(script.replica->leads());
  script.replica->observe_term(term + 50);
  CHECK_FALSE(script.replica->leads());
  CHECK(script.replica->term() == term + 50);
}

TEST_CASE("raft: a member is reminded before votes are exchanged", "[raft][loss]") {
  Script script;
  follow(script, 6);
  script.handle(3, Holdings{{{2, 5, 2}, {3, 6, 2}}});
  script.restart();
  const std::size_t reminder = Message(Holdings{}).index();

  script.pass(500);
  CHECK(position_of_last(script, 2, reminder) + 1 ==
        position_of_last(script, 2, Message(RequestVote{}).index()));
  script.handle(2, RequestVote{3, 6, 2, true, true});
  CHECK(position_of_last(script, 2, reminder) + 1 ==
        position_of_last(script, 2, Message(VoteResult{}).index()));
  CHECK(script.last<Holdings>(2)->all.at(0).index == 5);
}

TEST_CASE("raft: a leader announces what members hold, and reminds one that rejects",
          "[raft][loss]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  script.handle(3, AppendResult{term, 0, 2});
  const std::vector<Holding> all = script.last<Holdings>(2)->all;
  CHECK(std::ranges::find(all, 3u, &Holding::member)->index == 2);

  script.sent.clear();
  script.handle(3, AppendResult{term, 2, 1});
  CHECK(script.last<Holdings>(3)->all.at(0).index == 2);
}

TEST_CASE("raft: a leader announces its own first entry, also if it stores it last",
          "[raft][loss]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  for (const std::uint64_t member : {2u, 3u}) script.handle(member, AppendResult{term, 0, 2});
  script.finish_storing();
  const std::vector<Holding> all = script.last<Holdings>(2)->all;
  const auto own = std::ranges::find(all, script.self, &Holding::member);
  REQUIRE(own != all.end());
  CHECK(own->index == 2);
}

TEST_CASE("raft: committed entries are kept when a leader contradicts them", "[raft][loss]") {
  Script script;
  follow(script, 6);
  if (GENERATE(false, true)) script.restart();
  SECTION("with its own entries") {
    script.handle(2, AppendEntries{3, 3, 2, 3, Script::entries(3, 1)});
  }
  SECTION("with a probe") { script.handle(2, AppendEntries{3, 5, 3, 5, {}}); }
  SECTION("with an offer to catch up") {
    script.handle(2, InstallSnapshot{3, 5, 3, 1, script.founders});
  }
  script.finish_storing();

  REQUIRE(script.replica->failure());
  CHECK(script.replica->failure()->code() == diverged);
  CHECK(reopen(script).error().code() == diverged);
  CHECK(script.replicator->log().end().index == 6);
}

TEST_CASE("raft: a contradicted replica names the offsets that may differ", "[raft][loss]") {
  Script script;
  follow(script, 6);
  std::string offsets;
  SECTION("from the first entry after one that matches") {
    script.handle(2, AppendEntries{3, 3, 2, 3, Script::entries(3, 1)});
    offsets = "[2, 5)";
  }
  SECTION("all, if no entry is known to match") {
    // The leader may lack the records of term 2, too.
    script.handle(3, AppendEntries{3, 6, 2, 7, Script::entries(3, 1)});
    script.finish_storing();
    script.handle(2, AppendEntries{4, 7, 4, 7, {}});
    offsets = "[0, ";
  }
  REQUIRE(script.replica->failure());
  CHECK(script.replica->failure()->code() == diverged);
  CHECK_THAT(script.replica->failure()->context(), Catch::Contains(offsets));
}

TEST_CASE("raft: a follower stops if its committed records differ from the leader's",
          "[raft][loss]") {
  Script script;
  follow(script, 6);
  script.pass(10);
  script.finish_storing();
  const auto compared = script.last<Compare>(3);
  REQUIRE(compared);
  script.handle(3, Differs{compared->index, compared->end});
  REQUIRE(script.replica->failure());
  CHECK(script.replica->failure()->code() == diverged);
}

TEST_CASE("raft: the first election after a start takes its term from the floor", "[raft][loss]") {
  Script script;
  script.floor = 50'000'000;
  SECTION("not in a new group") { CHECK(script.be_elected() == 2); }
  SECTION("not after a leader was known") {
    follow(script, 6);
    CHECK(script.be_elected() == 3);
  }
  SECTION("after a restart") {
    follow(script, 6);
    script.restart();
    script.pass(500);
    CHECK(script.replica->term() == 2);  // it may be cut off from a working leader
    CHECK(script.be_elected() == 50'000'001);
  }
}

TEST_CASE("raft: notes keep their version 1 encoding", "[raft][loss][formats]") {
  const LossNotes notes{1, 2, 3, LossNotes::Verdict::lost, "why", {{4, 5, 6}}};
  Script script;
  ReplicaLog& log = script.replicator->log();
  log.set_notes(encode(notes));
  std::vector<std::byte> file = copy_files(*script.storage).at("REPLICA");
  // The sync marks depend on the log's random id and on its directory.
  std::fill_n(&file.at(detail::SyncMarks::state_at), 16, std::byte{0});
  std::string hex;
  for (std::size_t at = 0; at < 208; ++at) {
    constexpr std::string_view digits = "0123456789abcdef";
    const auto byte = std::to_integer<std::size_t>(file[at]);
    hex += {digits[byte / 16], digits[byte % 16]};
    if (at % 16 == 15) hex += '\n';
  }
  std::ifstream golden(tests_dir / "raft/golden/replica_page_v1.txt");
  CHECK(hex == std::string(std::istreambuf_iterator<char>(golden), {}));
}

TEST_CASE("raft: a segment with a damaged header is replaced from another replica",
          "[raft][loss]") {
  Trio trio;
  Offset last;
  for (int i = 0; i < 30; ++i) last = trio.append(std::string(100'000, 'x'));
  Machine& damaged = trio.members[0];
  REQUIRE(comes_true([&] { return has(damaged, last) && damaged.log->segments()[1].sealed; }));
  const auto path = damaged.directory.path() / damaged.log->segments()[1].file;
  // After the next restart point the replica does not need that segment to start.
  std::this_thread::sleep_for(
      std::chrono::milliseconds(ReplicaSettings{}.restart_point_every_ms + 1000));
  damaged.log.reset();
  std::fstream(path, std::ios::in | std::ios::out | std::ios::binary).seekp(100).put(4);

  damaged.open({.founders = trio.founders});
  REQUIRE(comes_true([&] {
    Reader reader = damaged.log->reader({0});
    std::uint64_t count = 0;
    for ([[maybe_unused]] const RecordView& record : reader) ++count;
    return reader.status() && count > last.value;
  }));
  CHECK(comes_true([&] { return damaged.log->replication().repaired > 0; }));
}

}  // namespace varve::test
