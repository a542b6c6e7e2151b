// Named readers at a scripted replica, and their formats.
#include <fstream>
#include <iterator>
#include <string>

#include "outcome.hpp"
#include "raft/protocol/envelope.hpp"
#include "script.hpp"
#include "support/paths.hpp"

namespace varve::test::reader_protocol {
namespace {

using Verb = ChangeReader::Kind;

const ReaderTable example{4, 3, {{"w", 1, 2, 5, 6, 7}}, 8, 9};

ChangeReader commit_by(std::uint64_t owner, std::uint64_t sequence, std::uint64_t offset) {
  return {
      .kind = Verb::commit, .name = "w", .owner = owner, .offset = offset, .sequence = sequence};
}

struct Leading {
  Leading() { commit(); }
  void commit() {
    script.finish_storing();
    for (const std::uint64_t member : {2u, 3u})
      script.handle(member, AppendResult{term, 0, script.replica->tail().last_index()});
  }
  void pass(int milliseconds) {
    for (; milliseconds > 0; milliseconds -= 20) {
      script.pass(20);
      commit();
    }
  }
  void reply(std::uint64_t member, bool in_use = false) {
    script.handle(member, ReaderReport{script.last<AskReader>(member).value().nonce, in_use});
    commit();
  }
  // Member 2 opens "w" as owner 5.
  void open_elsewhere() {
    script.handle(2, ChangeReader{.name = "w", .owner = 5});
    commit();
  }
  Outcome<Offset> open() {
    const Outcome<Offset> opened;
    script.replica->open_reader("w", Offset{0}, opened.done());
    return opened;
  }
  std::uint64_t entries() const { return script.replica->tail().last_index(); }
  std::uint64_t position() const { return script.log->readers().value().at(0).offset.value; }

  Script script;
  std::uint64_t term = script.be_elected();
};

TEST_CASE("readers: the first name needs only a majority", "[raft][readers]") {
  Leading leader;
  const auto opened = leader.open();
  leader.script.finish_storing();
  leader.script.handle(2, AppendResult{leader.term, 0, leader.entries()});
  CHECK(opened.get().value() == Offset{0});
}

TEST_CASE("readers: a node joins a log that has some without being asked", "[raft][readers]") {
  Leading leader;
  leader.open_elsewhere();
  const Outcome<void> added;
  leader.script.replica->add({4, "fourth", MemberRole::standby}, added.done());
  CHECK(leader.script.replica->members().size() == 4);
}

TEST_CASE("readers: a message may end with an unknown field", "[raft][readers]") {
  std::vector<std::byte> sent = encode_message(AskReader{1, "w"});
  sent.push_back(std::byte{7});
  CHECK(decode_message(sent).value().get<AskReader>().name == "w");
  CHECK_FALSE(decode_message(sent, UnknownFields::refuse));

  sent = encode(ReadReceipt{.bytes = 5});
  sent.push_back(std::byte{7});
  CHECK(decode_known<ReadReceipt>(sent).value().bytes == 5);
  CHECK_FALSE(decode_known<ReadReceipt>(Bytes(sent).first(sent.size() - 2)));
}

TEST_CASE("readers: late and repeated changes do nothing", "[raft][readers]") {
  Leading leader;
  Script& script = leader.script;
  const auto changes = [&](const ChangeReader& change) {
    const std::uint64_t before = leader.entries();
    script.handle(2, change);
    leader.commit();
    return leader.entries() != before;
  };
  leader.open_elsewhere();
  CHECK(changes(commit_by(5, 2, 20)));
  CHECK_FALSE(changes(commit_by(5, 2, 20)));
  CHECK_FALSE(changes(commit_by(5, 1, 10)));
  ChangeReader reopened = commit_by(6, 1, 15);
  reopened.replaces = 5;
  reopened.resumed_at = 10;
  CHECK_FALSE(changes(reopened));
  const ChangeReader takeover{.name = "w", .owner = 7, .generation = 1};
  CHECK(changes(takeover));
  CHECK_FALSE(changes(commit_by(5, 3, 30)));
  CHECK_FALSE(changes({.kind = Verb::remove, .name = "w", .generation = 1}));
  CHECK(leader.position() == 20);
  CHECK(changes({.kind = Verb::remove, .name = "w", .generation = 2}));
  CHECK_FALSE(changes(takeover));
  CHECK(script.log->readers().value().empty());
  CHECK(script.log->end_offset() == Offset{0});
}

TEST_CASE("readers: a live user keeps its name, and a silent one loses it", "[raft][readers]") {
  Leading leader;
  leader.open_elsewhere();
  const auto opened = leader.open();
  SECTION("live") {
    leader.reply(2, true);
    CHECK(fails_with(opened.get(), Errc::locked, {"second"}));
  }
  SECTION("silent") {
    leader.pass(300);
    CHECK(opened.get().value() == Offset{0});
  }
}

TEST_CASE("readers: of two opens at the same time, one gets the name", "[raft][readers]") {
  Leading leader;
  Script& script = leader.script;
  SECTION("this one") {
    const auto opened = leader.open();
    script.handle(2, AskReader{9, "w"});
    CHECK(opened.calls() == 0);
    CHECK(script.last<ReaderReport>(2).value().in_use);
  }
  SECTION("the other, whose entry is not committed yet") {
    script.handle(2, ChangeReader{.name = "w", .owner = 5});
    const auto opened = leader.open();
    leader.commit();
    leader.reply(2, true);
    CHECK(fails_with(opened.get(), Errc::locked));
  }
}

TEST_CASE("readers: a user whose replica gets no records loses its name", "[raft][readers]") {
  Script script;
  script.forwards = true;
  script.restart();
  const auto follow = [&](int milliseconds) {
    for (; milliseconds > 0; milliseconds -= 20) {
      script.handle(2, AppendEntries{2, 1, 1, 1});
      script.pass(20);
    }
  };
  const auto is_in_use = [&] {
    script.handle(3, AskReader{9, "w"});
    return script.last<ReaderReport>(3).value().in_use;
  };
  follow(20);
  script.finish_storing();
  const Outcome<Offset> opened;
  script.replica->open_reader("w", Offset{0}, opened.done());
  script.handle(2, ReaderReport{script.last<AskReader>(2).value().nonce,
                                false,
                                true,
                                {1, 1, {{"w", 1, script.self, 5, 0, 0}}}});
  REQUIRE(opened.get());
  follow(1100);
  CHECK(is_in_use());
  SECTION("its disk hangs") {
    script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 1)});
    follow(1100);
  }
  SECTION("it does not hear the leader") { script.pass(1100); }
  CHECK_FALSE(is_in_use());
}

TEST_CASE("readers: only a forwarding user keeps its name through an election", "[raft][readers]") {
  Script script;
  script.forwards = GENERATE(false, true);
  script.restart();
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  script.handle(2, AppendResult{term, 0, script.replica->tail().last_index()});
  script.handle(2, ReaderReport{.table = {1, 1, {{"w", 1, script.self, 5, 0, 0}}}});
  REQUIRE(result_of_call<Offset>(
      [&](const auto& done) { script.replica->open_reader("w", {}, done); }));
  const auto is_in_use = [&] {
    script.handle(3, AskReader{9, "w"});
    return script.last<ReaderReport>(3).value().in_use;
  };
  CHECK(is_in_use());
  CHECK(fails_with(
      result_of_call<Offset>([&](const auto& done) { script.replica->remove_reader("w", done); }),
      Errc::locked, {"self"}));
  const std::uint64_t last = script.replica->tail().last_index();
  script.handle(2, RequestVote{term + 1, last, term, true, false});
  REQUIRE(script.replica->leader_id() == 0);
  CHECK(is_in_use() == script.forwards);
  script.handle(2, AppendEntries{term + 1, last, term, last});
  CHECK(is_in_use() == script.forwards);
}

TEST_CASE("readers: the leader chooses where a new name starts", "[raft][readers]") {
  Leading leader;
  for (int i = 0; i < 5; ++i) leader.script.append("job");
  leader.commit();
  REQUIRE(leader.script.log->truncate_prefix(Offset{3}));
  const std::uint64_t at_start = GENERATE(0u, 1u);
  leader.script.handle(2, ChangeReader{.name = "w", .owner = 5, .offset = 1, .sequence = at_start});
  leader.commit();
  CHECK(leader.position() == (at_start == 1 ? 3 : 1));
}

// A leader of release 0.4 stores the offset that it is sent.
TEST_CASE("readers: a follower catches up before it adds a name", "[raft][readers]") {
  Script script;
  script.forwards = true;
  script.restart();
  script.handle(2, AppendEntries{2, 1, 1, 1});
  script.finish_storing();
  script.replica->open_reader_at_start("new", [](const Result<OpenedReader>&) {});
  const auto reply = [&] {
    script.handle(2, ReaderReport{script.last<AskReader>(2).value().nonce, false, true, example});
  };
  const auto confirm = [&] {
    reply();
    script.handle(2, ForwardingOpened{2, script.last<OpenForwarding>(2).value().nonce, 1});
    const std::uint64_t sequence = script.last<Forward>(2).value().sequence;
    script.handle(2, Forwarded{2, 1, sequence, ForwardOutcome::done, 7, 7});
    reply();
  };
  confirm();
  CHECK_FALSE(script.last<ChangeReader>(2));

  script.handle(2, InstallSnapshot{2, 10, 2, 1, script.founders});
  script.finish_storing();
  for (int i = 0; i < 9; ++i) {  // a source without entries repeats its reply
    script.handle(2, Forgotten{10, 7, 2, 1, script.founders, 0, {}, example});
    script.finish_storing();
  }
  script.handle(2, AppendEntries{2, 10, 2, 10});
  confirm();
  CHECK(script.last<ChangeReader>(2).value().offset == 7);
}

TEST_CASE("readers: a table that cannot be persisted is ignored", "[raft][readers]") {
  CHECK(example.encoded_bytes() == encode(example).size());
  Script script;
  script.handle(3, ReaderReport{.table = {1, 1, {{std::string(100'000, 'w')}}}});
  CHECK_FALSE(script.replica->failure());
  CHECK_FALSE(script.replica->readers().is_used());
}

TEST_CASE("readers: reopening and idle commits add no entries", "[raft][readers]") {
  Leading leader;
  Script& script = leader.script;
  const auto first = leader.open();
  leader.commit();
  REQUIRE(first.get());
  script.append("a");
  const auto commit = [&] {
    const Outcome<Offset> stored;
    script.replica->commit_reader("w", Offset{1}, stored.done());
    leader.commit();
    return stored.get();
  };
  CHECK(commit());
  const std::uint64_t entries = leader.entries();
  CHECK(commit());
  script.replica->close_reader("w");
  CHECK(leader.open().get().value() == Offset{1});
  CHECK(commit());
  CHECK(leader.entries() == entries);
}

TEST_CASE("readers: a replica that skips or lacks entries gets the table", "[raft][readers]") {
  Script script;
  SECTION("with a reset") {
    script.handle(3, InstallSnapshot{2, 10, 2, 1, script.founders});
    script.finish_storing();
    script.handle(3, Forgotten{10, 0, 2, 1, script.founders, 0, {}, example});
  }
  SECTION("from the leader") { script.handle(3, ReaderReport{.table = example}); }
  script.finish_storing();
  script.handle(3, ReaderReport{.table = {3, 3}});
  script.restart();
  CHECK(script.log->readers().value() == std::vector<NamedPin>{{"w", Offset{7}}});
}

TEST_CASE("readers: only a full replica gives up finished records early", "[raft][readers]") {
  Script script;
  script.forwards = true;
  script.restart();
  const std::string value(3000, 'x');
  const Proposal record = script.proposal(value, Ack::quorum, {});
  const auto receive = [&](std::size_t count) {
    const Tail& tail = script.replica->tail();
    const std::vector<WireEntry> entries(count, {2, entry_command, record.batch.bytes()});
    script.handle(2, AppendEntries{2, tail.last_index(), tail.last().term, 11, entries});
    script.finish_storing();
  };
  const auto resumes_at = [&] {
    const Outcome<Offset> opened;
    script.replica->open_reader("w", Offset{0}, opened.done());
    script.handle(2,
                  ReaderReport{script.last<AskReader>(2).value_or(AskReader{}).nonce, false, true});
    return opened.get().value().value;
  };
  receive(10);
  script.handle(2, ReaderReport{.table = {1, 1, {{"w", 1, script.self, 5, 0, 0}}}});
  script.handle(3, commit_by(5, 1, 4));
  CHECK(resumes_at() == 0);
  script.storage->inject({.ops = {StorageOp::allocate},
                          .times = 1000,
                          .error = std::make_error_code(std::errc::no_space_on_device)});
  receive(20);
  script.handle(3, commit_by(6, 1, 9));
  CHECK(resumes_at() == 0);
  const Outcome<Offset> stored;
  script.replica->commit_reader("w", Offset{8}, stored.done());
  CHECK(script.last<ChangeReader>(3).value().offset == 8);
  script.pass(520);
  CHECK(fails_with(stored.get(), Errc::no_space, {"commit again"}));
  script.restart();
  receive(0);
  CHECK(resumes_at() == 8);
  CHECK(script.log->readers().value().at(0).offset == Offset{0});
}

TEST_CASE("readers: only a confirmed leader reports that a name is gone", "[raft][readers]") {
  Leading leader;
  Script& script = leader.script;
  const Outcome<Offset> removed;
  script.replica->remove_reader("w", removed.done());
  REQUIRE(removed.calls() == 0);
  SECTION("it still leads") {
    script.handle(2, Confirmed{leader.term, script.last<Confirm>(2).value().round});
    CHECK(removed.get());
  }
  SECTION("its successor has added the name") {
    script.handle(2, AppendEntries{leader.term + 1, leader.entries(), leader.term, 1});
    CHECK(fails_with(removed.get(), Errc::not_leader));
  }
}

TEST_CASE("readers: only a confirmed leader removes a known name", "[raft][readers]") {
  Leading leader;
  Script& script = leader.script;
  leader.open_elsewhere();
  const Outcome<Offset> removed;
  script.replica->remove_reader("w", removed.done());
  leader.reply(2);
  SECTION("it still leads") {
    script.handle(2, Confirmed{leader.term, script.last<Confirm>(2).value().round});
    leader.reply(2);
    leader.commit();
    CHECK(removed.get());
    CHECK(script.log->readers().value().empty());
  }
  SECTION("its successor had removed the name and added it again") {
    script.handle(3, ReaderReport{.table = {3, 3, {{"w", 3, 3, 7, 0, 0}}}});
    script.handle(3, AppendEntries{leader.term + 1, leader.entries(), leader.term, 1});
    CHECK(fails_with(removed.get(), Errc::not_leader));
  }
}

TEST_CASE("readers: only a confirmed leader vouches for its table", "[raft][readers]") {
  Leading leader;
  Script& script = leader.script;
  leader.open_elsewhere();
  script.handle(3, AskReader{9, "w"});
  CHECK_FALSE(script.last<ReaderReport>(3).value().is_current);
  script.handle(2, Confirmed{leader.term, script.last<Confirm>(2).value().round});
  CHECK(script.last<ReaderReport>(3).value().is_current);
}

TEST_CASE("readers: a follower removes a known name without a read barrier", "[raft][readers]") {
  Script script;
  script.forwards = true;
  script.restart();
  script.handle(2, AppendEntries{2, 1, 1, 1});
  script.finish_storing();
  const Outcome<Offset> removed;
  script.replica->remove_reader("w", removed.done());
  const ReaderTable known{1, 1, {{"w", 1, 2, 5, 0, 0}}};
  for (int i = 0; i < 2; ++i)  // the first reply makes the owner known
    script.handle(2, ReaderReport{script.last<AskReader>(2).value().nonce, false, true, known});
  CHECK(script.last<ChangeReader>(2).value().kind == Verb::remove);
  script.handle(2, ReaderReport{.table = {2, 2, {}}});
  CHECK(removed.get());
}

TEST_CASE("readers: a closing replica ends its requests", "[raft][readers]") {
  Leading leader;
  const auto opened = leader.open();
  leader.script.restart();
  CHECK(fails_with(opened.get(), Errc::closed));
}

TEST_CASE("readers: a leader sends its table to a member that lags", "[raft][readers]") {
  Leading leader;
  Script& script = leader.script;
  leader.open_elsewhere();
  const std::uint64_t stuck = leader.entries();
  script.handle(2, commit_by(5, 1, 9));
  for (int i = 0; i < 15; ++i) {
    script.finish_storing();
    script.handle(2, AppendResult{leader.term, 0, leader.entries()});
    script.handle(3, AppendResult{leader.term, 0, stuck});
    script.pass(20);
  }
  CHECK(script.last<ReaderReport>(3).value().table.rows.at(0).offset == 9);
  CHECK_FALSE(script.last<ReaderReport>(2));
}

TEST_CASE("readers: the table and a run of its entries are bounded", "[raft][readers]") {
  ReaderTable table;
  while (const auto next = changed_table(
             table, {.name = std::to_string(table.version), .generation = table.generation}, 1))
    table = *next;
  StoredReaders stored{table};
  for (const ReaderRow& row : table.rows) stored.note_finished(row, 1);
  CHECK(table.rows.size() > 150);
  CHECK(encode(stored).size() <= StoredReaders::bytes_max);

  table = example;
  table.run_offset = 107;
  table.run_bytes = 800u << 20;
  CHECK_FALSE(fits_in_segment(table, commit_by(5, 7, 8), 107));
  CHECK(fits_in_segment(table, commit_by(5, 7, 57), 107));
  CHECK(fits_in_segment(table, commit_by(5, 7, 8), 108));
  count_appended(table, 108);
  CHECK(table.run_bytes < 300);
}

std::string hex_line(const std::vector<std::byte>& encoded) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string hex;
  for (const std::byte one : encoded) {
    const auto byte = std::to_integer<std::size_t>(one);
    hex += {digits[byte / 16], digits[byte % 16]};
  }
  return hex + '\n';
}

TEST_CASE("readers: the requests of the command match their golden file", "[raft][golden]") {
  Answer answer;
  CHECK_FALSE(decode_whole<Answer>(encode(answer)).value().readers);
  answer.readers = {{{"w", Offset{1}, Offset{2}}}};
  CHECK(decode_whole<Answer>(encode(answer)).value().readers.value().at(0).needed == Offset{2});
  std::ifstream golden(tests_dir / "raft/golden/reader_requests_v1.txt");
  CHECK(hex_line(encode(Ask{Request::readers})) +
            hex_line(encode(Ask{.request = Request::remove_reader, .reader = "w"})) +
            hex_line(encode(answer)) ==
        std::string(std::istreambuf_iterator<char>(golden), {}));
  // Without more bytes, release 0.4 would transfer leadership.
  CHECK(encode(Ask{Request::readers}).size() > encode(Ask{Request::transfer}).size());
}

TEST_CASE("readers: the formats match their golden file", "[raft][golden]") {
  PersistentState state;
  const std::size_t released_bytes = encode(state).size();
  CHECK(released_bytes == 78);
  state.readers = {example, {{1, 10}}};
  const Forgotten start{1, 2, 3, 4, {}, 5, {}, example};
  const EntryBuffer entry = EntryBuffer::of_readers(example);
  std::string hex;
  for (const auto& encoded :
       {own_body({1, entry_command, entry.bytes()}), encode(state), encode_message(start),
        encode_message(ImagePart{1, 2, true, 3, start, bytes("x")}),
        encode_message(ChangeReader{Verb::commit, "w", 1, 2, 3, 4, 5, 6, {7}}),
        encode_message(AskReader{1, "w"}), encode_message(ReaderReport{1, true, false, example})})
    hex += hex_line(encoded);
  std::ifstream golden(tests_dir / "raft/golden/readers_v1.txt");
  CHECK(hex == std::string(std::istreambuf_iterator<char>(golden), {}));

  std::vector<std::byte> later = encode(state);
  CHECK(decode_whole<PersistentState>(later).value().readers.finished.at(0).offset == 10);
  later[released_bytes] = std::byte{2};
  CHECK_FALSE(decode_whole<PersistentState>(later));
}

}  // namespace
}  // namespace varve::test::reader_protocol
