// What a replica does besides guarding the engine.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "raft/node/idle.hpp"
#include "script.hpp"
#include "support/temp_dir.hpp"
#include "varve/raft/node.hpp"

namespace varve::test {
namespace {

TEST_CASE("replica: what it acknowledged stays when older entries are said to be missing",
          "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 5)});
  script.finish_storing();
  CHECK(script.last<AppendResult>(2)->last_index == 6);
  script.restart();  // and does not know any more what of it is agreed on
  CHECK(script.replica->applied() < 4);

  SECTION("which it has") {
    script.handle(3, InstallSnapshot{3, 4, 2, 1, script.founders});
    CHECK(script.last<AppendResult>(3)->last_index == 4);
  }
  SECTION("of which it gets only some, and those it has") {
    script.handle(3, InstallSnapshot{3, 20, 3, 1, script.founders});
    REQUIRE(script.replica->installing());
    const std::uint64_t from = script.last<Fetch>(3)->index;
    const std::vector<std::byte> body(16);
    const auto epoch = static_cast<std::uint32_t>(*script.replica->tail().term_of(from + 1));
    script.handle(3, Fetched{from, 0, {{epoch, 0, 0, body}, {2, 0, 0, body}}});
    script.finish_storing();
    CHECK(script.last<Fetch>(3)->index == from + 2);
    script.pass(1500);  // nothing else comes
    script.finish_storing();
    CHECK_FALSE(script.replica->installing());
  }
  CHECK(script.replica->tail().last_index() == 6);
}

TEST_CASE("replica: what is fetched takes the place of what no leader has", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 5)});
  script.finish_storing();
  script.handle(3, InstallSnapshot{3, 4, 3, 1, script.founders});
  REQUIRE(script.replica->installing());
  const std::vector<std::byte> body(16);
  script.handle(3, Fetched{1, 0, {{2, 0, 0, body}, {3, 0, 0, body}, {3, 0, 0, body}}});
  script.finish_storing();
  CHECK_FALSE(script.replica->installing());
  CHECK(script.replica->tail().last_index() == 4);
  CHECK(script.replica->applied() == 4);
  CHECK(script.last<AppendResult>(3)->last_index == 4);
}

// Else it would never catch up with large entries that keep coming.
TEST_CASE("replica: while a slow disk stores what was fetched, more is", "[raft][replica]") {
  Script script;
  script.handle(3, InstallSnapshot{3, 100, 3, 1, script.founders});
  REQUIRE(script.replica->installing());
  const std::vector<std::byte> body(16);
  const FetchedEntry entry{3, 0, 0, body};
  script.handle(3, Fetched{1, 0, {entry}});  // is being stored from here on
  script.pass(20);
  CHECK(script.last<Fetch>(3)->index == 2);
  script.handle(3, Fetched{2, 0, {entry, entry}});
  script.pass(20);
  CHECK(script.last<Fetch>(3)->index == 4);
  script.handle(3, Fetched{4, 0, {entry}});
  script.store_next();
  const std::uint64_t flushes = script.storage->calls(StorageOp::sync);
  script.store_next();
  CHECK(script.storage->calls(StorageOp::sync) == flushes + 1);
  CHECK(script.replicator->log().end().index == 5);
  CHECK(script.last<Fetch>(3)->index == 5);
  CHECK(script.replica->tail().first_index() == 5);  // memory for no more, however many come
}

// Anything else an earlier leader, which nobody else hears, might replace after a restart.
TEST_CASE("replica: who fetches shows readers what a restart knows to be agreed on",
          "[raft][replica]") {
  Script script;
  script.keeps_later = true;
  script.handle(3, InstallSnapshot{3, 3, 3, 1, script.founders});
  script.finish_storing();
  REQUIRE(script.replica->installing());
  const Record record{.value = bytes("x")};
  const detail::RecordSize size = detail::measure(record);
  detail::BatchPacker packer;
  packer.pack_stored({&record, 1}, {&size, 1}, size.total, 1000);
  const FetchedEntry entry{3, 1, packer.check(), packer.body()};
  script.handle(3, Fetched{1, 0, {entry}});
  script.store_next();
  CHECK(script.log->high_watermark() <= script.replica->restart_point().offset);
  script.finish_storing();
  script.handle(3, Fetched{2, 1, {entry}});
  script.finish_storing();
  CHECK(read_values(*script.log, {0}) == std::vector<std::string>{"x", "x"});
}

TEST_CASE("replica: a log that is to begin anew does, or holds nothing", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 12)});  // which no later leader has
  script.finish_storing();
  script.handle(3, InstallSnapshot{3, 20, 3, 1, script.founders});
  script.finish_storing();
  REQUIRE(script.last<Fetch>(3));
  const std::vector<std::byte> body(16);
  const auto ends_at = [&] { return script.replica->tail().last_index(); };

  script.storage->inject({.ops = {StorageOp::write},
                          .name = "MANIFEST",
                          .times = 1'000'000,
                          .error = std::make_error_code(std::errc::no_space_on_device)});
  constexpr Timestamp time(std::chrono::seconds(9));
  script.handle(3, Forgotten{10, 30, 3, 1, script.founders, time.time_since_epoch().count()});
  script.finish_storing();
  script.handle(3, Fetched{9, 0, {{3, 0, 0, body}}});  // the first entry that replica 3 has
  script.finish_storing();

  SECTION("as soon as the disk has room") {
    const std::size_t asked = script.sent.size();
    script.handle(3, Fetched{10, 30, {{3, 0, 0, body}}});  // too early
    script.pass(1000);
    script.finish_storing();
    CHECK_FALSE(script.replica->failure());
    CHECK(script.sent.size() == asked);
    script.storage->clear_faults();
    script.pass(300);
    script.finish_storing();
    CHECK(script.last<Fetch>(3)->index == 10);
    script.handle(3, Fetched{10, 30, {{3, 0, 0, body}}});
    script.finish_storing();
    CHECK(ends_at() == 11);
    CHECK(script.last<Fetch>(3)->index == 11);
  }
  SECTION("after the power went") {
    (void)script.storage->cut_power({.seed = 1, .keep = 1});
    script.storage->clear_faults();
    script.restart();
    CHECK(ends_at() == 10);
    CHECK(script.replica->applied() == 10);
  }
  CHECK(script.replicator->log().end().time == time);
}

TEST_CASE("replica: where all is forgotten others can still begin", "[raft][replica]") {
  Script script;
  const auto clock = std::make_shared<SettableEnvironment>();
  script.options.environment = clock;
  script.options.retention.age = std::chrono::hours(1);
  script.restart();
  const std::uint64_t term = script.be_elected();
  const auto live = [&](int rest_ms) {
    for (int passed = 0; passed < rest_ms; passed += 50) {
      script.pass(50);
      script.finish_storing();
      script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
    }
  };
  script.append("old");
  live(11'000);  // until retention may have it
  const ReplicaPoint end = script.replicator->log().end();
  REQUIRE(script.replica->restart_point() == end);
  clock->set(100'000'000);
  REQUIRE(script.log->tick());
  REQUIRE(script.log->tick());
  REQUIRE(script.log->start_offset() == end.offset);
  if (GENERATE(false, true)) script.append("not agreed on yet");
  script.finish_storing();

  script.handle(2, Fetch{1, 0});
  script.finish_storing();
  const auto told = script.last<Forgotten>(2);
  REQUIRE(told);
  CHECK(ReplicaPoint{told->index, {told->offset}} == end);
  CHECK(told->epoch == term);
  CHECK(told->members == script.founders);
  CHECK(told->time_ms == end.time.time_since_epoch().count());
}

TEST_CASE("replica: who fetches a log that it joined is none of its founders", "[raft][replica]") {
  Script script;
  const Members founders = script.founders;
  script.lose_disk();
  script.handle(2, InstallSnapshot{2, 10, 2, 1, founders});
  script.finish_storing();
  REQUIRE(script.replica->installing());
  const std::vector<std::byte> body(16);
  script.handle(2, Fetched{0, 0, {{1, 0, 0, body}, {2, 0, 0, body}}});
  script.finish_storing();
  REQUIRE(script.replica->tail().last_index() == 2);
  CHECK_FALSE(script.replica->is_founding());
}

TEST_CASE("replica: who fetches a log knows its members as the leader does", "[raft][replica]") {
  Script script;
  const std::vector<std::byte> members = encode_members(script.founders);
  std::vector<std::byte> founding(own_head_bytes);
  founding[0] = std::byte{entry_change};
  founding.insert(founding.end(), members.begin(), members.end());
  script.lose_disk();
  const Members moved{{2, "moved", MemberRole::voter}};  // alone, which no entry says
  script.handle(2, InstallSnapshot{2, 2, 2, 2, moved});
  script.finish_storing();
  const std::vector<std::byte> body(16);
  script.handle(2, Fetched{0, 0, {{1, 0, 0, founding}, {2, 0, 0, body}}});
  script.finish_storing();
  REQUIRE_FALSE(script.replica->installing());
  REQUIRE(script.replica->members().size() == 1);
  CHECK(script.replica->members()[0].address == "moved");
}

TEST_CASE("replica: the only voter has nobody wait for what was before it led", "[raft][replica]") {
  Script script({}, ReplicaSettings{}.window_entries, MemberRole::standby);
  for (int i = 0; i < 110; ++i) {  // until a restart reads nothing
    script.pass(100);
    script.finish_storing();
  }
  script.now += 1'000'000;
  script.restart();
  REQUIRE(script.replica->leads());
  const auto answer = script.append("x");
  script.pass(10);
  script.finish_storing();
  REQUIRE(*answer);
  CHECK(**answer);
}

TEST_CASE("replica: a change of members waits for the leader's first entry", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  std::optional<Result<void>> removed;
  script.replica->remove(2, [&](const Result<void>& done) { removed = done; });
  CHECK_FALSE(removed);
  for (int i = 0; i < 2; ++i) {
    script.finish_storing();
    script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
  }
  REQUIRE(removed);
  CHECK(*removed);
}

TEST_CASE("replica: an append is answered though followers live and store nothing",
          "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  const std::uint64_t had = script.replica->tail().last_index();
  script.finish_storing();
  const auto answer = script.append("x");
  for (int i = 0; i < 1100 && !*answer; ++i) {
    script.handle(3, AppendResult{term, 0, had - 1});
    script.pass(10);
    script.finish_storing();
  }
  REQUIRE(*answer);
  CHECK(fails_with(**answer, Errc::indeterminate, {"majority"}));
}

TEST_CASE("replica: retention need not wait long for what is agreed on", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 10)});
  script.finish_storing();
  script.handle(2, AppendEntries{2, 11, 2, 11, {}});
  REQUIRE(script.replica->applied() == 11);
  CHECK(script.replica->restart_point().index < 11);
  for (int i = 0; i < 110; ++i) {
    script.pass(100);
    script.handle(2, AppendEntries{2, 11, 2, 11, {}});
  }
  CHECK(script.replica->restart_point().index == 11);
}

TEST_CASE("replica: an idle log takes little memory where it leads", "[raft][replica]") {
  Script script({}, ReplicaSettings{}.window_entries, MemberRole::standby);
  std::uint64_t third_has = 1;  // of all entries; 0: it does not answer
  const auto rest = [&](std::uint64_t rest_ms) {
    for (std::uint64_t passed = 0; passed < rest_ms; passed += 100) {
      script.pass(100);
      script.finish_storing();
      const std::uint64_t last = script.replica->tail().last_index();
      script.handle(2, AppendResult{script.replica->term(), 0, last});
      if (third_has > 0)
        script.handle(3, AppendResult{script.replica->term(), 0, std::min(third_has, last)});
    }
  };
  script.pass(1000);
  script.finish_storing();
  REQUIRE(script.replica->leads());
  script.append(std::string(100'000, 'x'));
  rest(30'000);
  const std::uint64_t last = script.replica->applied();
  CHECK(script.replica->tail().bytes() > 100'000);  // one follower lacks it
  third_has = GENERATE(std::uint64_t{0}, ~std::uint64_t{0});
  rest(15'000);
  CHECK(script.replica->tail().bytes() < 1000);
  CHECK(script.replica->applied() == last + 1);
  rest(60'000);
  CHECK(script.replica->applied() == last + 1);  // once is enough
  const auto answer = script.append("x");
  rest(100);
  REQUIRE(*answer);
  CHECK(**answer);
}

TEST_CASE("replica: an idle log takes little memory where it follows", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 1000)});
  script.finish_storing();
  const auto live = [&](std::uint64_t rest_ms, std::uint64_t last) {
    for (std::uint64_t passed = 0; passed < rest_ms; passed += 100) {
      script.pass(100);
      script.handle(2, AppendEntries{2, last, 2, last, {}});
      script.finish_storing();
    }
  };
  live(6000, 1001);
  CHECK(script.replica->tail().bytes() > 100'000);
  script.handle(2, AppendEntries{2, 1001, 2, 1001, Script::entries(2, 1)});
  script.finish_storing();
  live(100, 1002);
  CHECK(script.replica->tail().bytes() < 1000);
  script.handle(2, AppendEntries{2, 1002, 2, 1002, Script::entries(2, 10)});  // goes on as before
  script.finish_storing();
  live(100, 1012);
  CHECK(script.replica->applied() == 1012);
}

// The directory of a replica that takes part in nothing, and what it remembers.
struct Stopped {
  Stopped() {
    Options options;
    options.replicator = idle;
    log = open_log(directory.path(), options);
    state.id = 1;
    state.members = {{1, "self", MemberRole::voter}};
  }

  TempDir directory{};
  std::shared_ptr<Idle> idle = std::make_shared<Idle>();
  std::optional<Log> log{};
  PersistentState state{};
};

TEST_CASE("replica: a log that lacks what was agreed on cannot be made all of its group",
          "[raft][replica]") {
  Stopped replica;
  PersistentState& state = replica.state;
  const auto recover = [&] {
    REQUIRE(replica.idle->log().save(encode(state)));
    REQUIRE(replica.log->close());
    return recover_alone(replica.directory.path());
  };
  SECTION("as it was to begin anew") {
    state.begins = true;
    CHECK(fails_with(recover(), Errc::invalid_argument, {"resynchronizing"}));
  }
  SECTION("whatever became of it") {
    state.index = 10;
    CHECK(fails_with(recover(), Errc::corrupt, {"entry 0", "up to entry 10"}));
  }
}

TEST_CASE("replica: to ask an empty log how far it goes makes no replica of it",
          "[raft][replica]") {
  const TempDir directory;
  REQUIRE(open_log(directory.path()).close());
  CHECK(fails_with(raft::last_entry(directory.path()), Errc::invalid_argument, {"not a replica"}));
  Log log = open_log(directory.path());
  CHECK(append_text(log, "alone"));
}

TEST_CASE("replica: how far it goes is known though it has forgotten everything",
          "[raft][replica]") {
  Stopped replica;
  ReplicaLog& log = replica.idle->log();
  replica.state.index = 10;
  replica.state.index_term = 5;
  replica.state.offset = 7;
  REQUIRE(log.save(encode(replica.state)));
  REQUIRE(log.restart(replica.state.point()));
  raft::LastEntry expected{{5}, 10};
  SECTION("and has got nothing since") {}
  SECTION("and has got more since") {
    const std::vector<std::byte> body(16);
    REQUIRE(log.append(std::vector<ReplicaEntry>{{{6}, 0, 0, body}}));
    expected = {{6}, 11};
  }
  CHECK(fails_with(raft::last_entry(replica.directory.path()), Errc::locked));
  REQUIRE(replica.log->close());
  const auto last = raft::last_entry(replica.directory.path());
  INFO((last ? std::string() : last.error().message()));
  REQUIRE(last);
  CHECK(*last == expected);
  CHECK(*last > raft::LastEntry{{4}, 100});
}

TEST_CASE("replica: what makes no sense is not heard", "[raft][replica]") {
  Script script;
  const std::vector<std::byte> bytes(40);
  std::vector<std::byte> records = bytes;
  records[0] = std::byte{1};
  const auto takes = [&](std::uint8_t type, Bytes data) {
    script.handle(2, AppendEntries{2, 1, 1, 1, {{2, type, data}}});
    script.finish_storing();
    CHECK_FALSE(script.replica->failure());
    return script.replica->tail().last_index() > 1;
  };
  CHECK_FALSE(takes(entry_command, {}));
  CHECK_FALSE(takes(entry_command, Bytes(records).first(3)));
  CHECK_FALSE(takes(entry_command, bytes));  // no records
  CHECK_FALSE(takes(entry_change, bytes));
  CHECK_FALSE(takes(77, bytes));

  SECTION("nor a term that no epoch can be") {
    script.handle(2, AppendEntries{std::uint64_t{1} << 32, 1, 1, 1, {}});
    script.handle(3, RequestVote{~std::uint64_t{0}, 9, 9, true, false});
    CHECK(script.replica->term() == 1);
  }
  SECTION("nor who asks for votes and is no member") {
    const auto asks = [&](std::uint64_t last_index) {
      const RequestVote message{2, last_index, 1, true, false};
      script.replica->receive(4, "fourth", script.group, encode_message(message));
      return script.replica->term() == 2;
    };
    CHECK_FALSE(asks(1));
    CHECK(asks(2));  // it may have joined with an entry that is missing here
  }
  SECTION("nor who says to be a member that is elsewhere") {
    const auto message = encode_message(AppendEntries{2, 1, 1, 1, Script::entries(2, 1)});
    script.replica->receive(2, "third", script.group, message);
    script.finish_storing();
    CHECK(script.replica->tail().last_index() == 1);
    script.replica->receive(2, "second", script.group, message);
    script.finish_storing();
    CHECK(script.replica->tail().last_index() == 2);
  }
  SECTION("nor another leader in the term that this one leads in") {
    const std::uint64_t term = script.be_elected();
    script.finish_storing();
    script.handle(2, AppendEntries{term, 2, term, 2, Script::entries(term, 1)});
    CHECK(script.replica->leads());
    CHECK(script.replica->tail().last_index() == 2);
  }
}

TEST_CASE("replica: who its members are counts once it is agreed on", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{1, 1, 1, 1, {}});
  REQUIRE(script.replica->committed_members() == script.founders);
  Members changed = script.founders;
  changed[0].role = MemberRole::standby;
  const std::vector<std::byte> body = encode_members(changed);
  script.handle(2, AppendEntries{1, 1, 1, 1, {{1, entry_change, body}}});
  script.finish_storing();
  REQUIRE(script.replica->members() == changed);
  CHECK(script.replica->committed_members() == script.founders);
  script.handle(2, AppendEntries{1, 2, 1, 2, {}});
  CHECK(script.replica->committed_members() == changed);
}

TEST_CASE("replica: nobody waits for a full disk where no other can lead", "[raft][replica]") {
  Script script({}, ReplicaSettings{}.window_entries, MemberRole::standby);
  script.storage->inject({.ops = {StorageOp::allocate, StorageOp::write},
                          .times = 1'000'000,
                          .error = std::make_error_code(std::errc::no_space_on_device)});
  const std::string large(5000, 'x');
  const auto first = script.append(large);
  script.finish_storing();
  REQUIRE(*first);
  CHECK(fails_with(**first, Errc::indeterminate));
  const auto second = script.append(large);
  REQUIRE(*second);
  CHECK(fails_with(**second, Errc::no_space));
  script.pass(300);
  const auto meanwhile = script.append(large);  // it is being tried again
  script.finish_storing();
  REQUIRE(*meanwhile);
  CHECK(fails_with(**meanwhile, Errc::no_space));
  script.storage->clear_faults();
  script.pass(300);
  script.finish_storing();
  const auto third = script.append(large);
  CHECK_FALSE(script.replica->failure());
  script.finish_storing();
  REQUIRE(*third);
  REQUIRE(**third);
  CHECK((*third)->value().begin == Offset{1});  // after the first one, which came to be there
}

TEST_CASE("replica: what a full disk still took is agreed on, so that it can make room",
          "[raft][replica]") {
  Script script({}, ReplicaSettings{}.window_entries, MemberRole::standby);
  script.storage->inject({.ops = {StorageOp::allocate},
                          .after = 800,
                          .times = 1'000'000,
                          .error = std::make_error_code(std::errc::no_space_on_device)});
  std::vector<Script::Answer> answers;
  for (int i = 0; i < 3000; ++i) answers.push_back(script.append(std::string(5000, 'x')));
  script.finish_storing();
  REQUIRE(*answers[700]);
  CHECK(**answers[700]);
  CHECK(!(*answers.back() && **answers.back()));
}

TEST_CASE("replica: who lacks what the leader has had for long is not in sync", "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  const auto in_sync = [&](std::uint64_t member, std::uint64_t has) {
    for (int i = 0; i < 200; ++i) {
      script.handle(member, AppendResult{term, 0, has});
      script.handle(5 - member, AppendResult{term, 0, has});
      script.pass(10);
    }
    for (const auto& one : script.replica->status().members)
      if (one.id == std::to_string(member)) return one.in_sync;
    return false;
  };
  std::uint64_t last = 2;
  CHECK(in_sync(2, last));
  for (int i = 0; i < 10; ++i) script.append("x", Ack::os);
  script.finish_storing();
  CHECK(!in_sync(2, last));
  CHECK(in_sync(2, last + 10));
}

}  // namespace
}  // namespace varve::test
