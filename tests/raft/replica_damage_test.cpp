// A replica whose log is damaged: what it asks others for, and what it does with their answers.
#include <cstddef>
#include <string>
#include <vector>

#include "script.hpp"
#include "support/log_files.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::test {
namespace {

TEST_CASE("replica: damage to what a restart reads is passed over where nobody can repair it",
          "[raft][replica]") {
  Script script;
  constexpr std::size_t entries = 150;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, entries)});
  script.finish_storing();
  REQUIRE(script.storage->flip_bit(detail::segment_name({0}), 10'000 * 8));
  script.restart();
  REQUIRE(script.replica->installing());
  const auto ends_at = [&] { return script.replica->tail().last_index(); };

  SECTION("it has lost") {
    const std::vector<std::byte> body(16);
    const std::vector<std::byte> members = encode_members(script.founders);
    std::vector<std::byte> founding(own_head_bytes);
    founding[0] = std::byte{entry_change};
    founding.insert(founding.end(), members.begin(), members.end());
    script.handle(3, Fetched{0, 0, {{1, 0, 0, founding}, {3, 0, 0, body}}});
    script.finish_storing();
    CHECK(ends_at() == 2);
  }
  SECTION("it is forgotten elsewhere, and what comes after is not") {
    Members members = script.founders;  // by now
    members.push_back({4, "fourth", MemberRole::voter});
    const Forgotten forgotten{120, 0, 2, 100, members};
    script.handle(3, forgotten);  // another may have it
    script.finish_storing();
    CHECK(script.replica->installing());
    script.pass(600);
    script.handle(3, forgotten);
    script.finish_storing();
    CHECK(ends_at() == 1 + entries);
    CHECK(script.replica->members().size() == 4);
    CHECK(script.replica->applied() == 120);
  }
  SECTION("it is forgotten elsewhere, and what comes after has lost") {
    script.pass(600);
    script.handle(3, Forgotten{120, 0, 3, 1, script.founders});
    script.finish_storing();
    CHECK(script.replica->applied() == 120);
    CHECK(ends_at() == 120);
  }
  SECTION("it is the first that is left elsewhere") {
    const ReplicaLog& log = script.replicator->log();
    std::uint64_t before = 1;
    while (log.read({before, {}}, 1)) ++before;
    script.pass(600);
    script.handle(3, Forgotten{before + 1, 0, 2, 1, script.founders, 0, {{2, 0}, {2, 0}}});
    script.finish_storing();
    CHECK_FALSE(script.replica->installing());
    CHECK(script.replica->applied() == before + 2);
    CHECK(ends_at() == 1 + entries);
  }
  CHECK_FALSE(script.replica->failure());
}

// Up to the first damage, as another replica sends them. They borrow from `bodies`.
std::vector<FetchedEntry> readable_entries(const Script& script,
                                           std::vector<std::vector<std::byte>>& bodies) {
  std::vector<FetchedEntry> entries;
  for (ReplicaPoint at{};;) {
    const auto read = script.replicator->log().read(at, 1);
    if (!read) return entries;
    const ReplicaEntry& entry = read->entries.front();
    bodies.emplace_back(entry.body.begin(), entry.body.end());
    entries.push_back({entry.epoch.value, entry.records, entry.check, bodies.back()});
    at = read->end;
  }
}

TEST_CASE("replica: what lost is taken back before others replace damage in it",
          "[raft][replica]") {
  Script script;
  static constexpr std::byte large[208]{};
  script.handle(2,
                AppendEntries{2, 1, 1, 1, std::vector<WireEntry>(20, {2, entry_barrier, large})});
  script.finish_storing();
  constexpr std::uint64_t entry_bytes = 56 + 8 + sizeof large;
  const std::uint64_t end = script.log->segments().front().bytes;
  const auto damage = [&](std::uint64_t from_end, std::uint64_t byte) {
    REQUIRE(script.storage->flip_bit(detail::segment_name({0}),
                                     8 * (end - from_end * entry_bytes + byte)));
  };
  for (const std::uint64_t from_end : {10u, 9u, 8u}) damage(from_end, 20);  // entries 12 to 14
  if (GENERATE(false, true))  // of the others only the headers are left
    for (std::uint64_t from_end = 1; from_end < 8; ++from_end) damage(from_end, 60);
  script.restart();
  REQUIRE(script.replica->installing());

  // The others agreed on those that are here, and on smaller ones since.
  std::vector<std::vector<std::byte>> bodies;
  std::vector<FetchedEntry> agreed = readable_entries(script, bodies);
  REQUIRE(agreed.size() == 11);
  const std::vector<std::byte> small(16);
  const std::size_t more = GENERATE(1u, 2u, 8u);
  CAPTURE(more);
  for (std::size_t i = 0; i < more; ++i) agreed.push_back({3, 0, 0, small});
  script.handle(3, Fetched{0, 0, agreed});
  script.store_next();
  CHECK(script.replicator->log().end().index == agreed.size());
  script.finish_storing();
  CHECK_FALSE(script.replica->failure());
}

TEST_CASE("replica: what lost is taken back also where a whole end of a segment is damaged",
          "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  for (int i = 0; i < 120; ++i) {
    (void)script.append(std::string(500, 'x'));
    script.finish_storing();
  }
  REQUIRE(script.log->tick());
  const auto segments = script.log->segments();
  REQUIRE(segments.size() > 1);
  const auto frames = record_frames_of(copy_files(*script.storage).at(segments[0].file));
  for (std::uint64_t at = frames.at(5).position.value; at < segments[0].bytes; at += 32)
    REQUIRE(script.storage->flip_bit(segments[0].file, 8 * at));
  script.restart();
  REQUIRE(script.replica->installing());
  std::vector<std::vector<std::byte>> bodies;
  std::vector<FetchedEntry> agreed = readable_entries(script, bodies);
  const std::vector<std::byte> small(16);
  agreed.push_back({static_cast<std::uint32_t>(term) + 1, 0, 0, small});
  script.handle(3, Fetched{0, 0, agreed});
  script.store_next();
  CHECK(script.replicator->log().end().index == agreed.size());
}

TEST_CASE("replica: what two others send of the same entries is stored once", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 20)});
  script.finish_storing();
  REQUIRE(script.storage->flip_bit(detail::segment_name({0}),
                                   8 * script.log->segments().front().bytes - 400));
  script.restart();
  REQUIRE(script.replica->installing());
  std::vector<std::vector<std::byte>> bodies;
  const std::vector<FetchedEntry> agreed = readable_entries(script, bodies);
  REQUIRE(agreed.size() > 10);
  script.handle(3, Fetched{0, 0, {agreed[0]}});
  script.handle(2, Fetched{0, 0, agreed});  // while the first is being stored
  script.store_next();
  CHECK(script.last<Fetch>(3)->index == 1);
  script.finish_storing();
  CHECK(script.replicator->log().end().index == 21);
}

TEST_CASE("replica: damage where the others have nothing is taken back", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 20)});
  script.finish_storing();
  constexpr std::uint64_t entry_bytes = 56 + 8 + 8;
  const std::uint64_t end = script.log->segments().front().bytes;
  for (const std::uint64_t from_end : {3u, 2u, 1u})  // the entries 19, 20 and 21
    REQUIRE(script.storage->flip_bit(detail::segment_name({0}),
                                     8 * (end - from_end * entry_bytes + 20)));
  std::vector<std::vector<std::byte>> bodies;
  const std::vector<FetchedEntry> agreed = readable_entries(script, bodies);
  REQUIRE(agreed.size() == 18);
  script.restart();
  REQUIRE(script.replica->installing());
  script.handle(3, Fetched{0, 0, agreed});
  script.finish_storing();
  REQUIRE(script.replica->installing());

  script.handle(3, Ended{1, 18});  // it led earlier
  script.finish_storing();
  CHECK(script.replica->installing());
  script.handle(3, Ended{3, 18});
  script.finish_storing();
  CHECK_FALSE(script.replica->installing());
  CHECK(script.replicator->log().end().index == 18);
  CHECK_FALSE(script.replica->failure());
}

TEST_CASE("replica: a leader says where its log ends", "[raft][replica]") {
  Script script;
  script.handle(3, Fetch{1, 0});
  script.finish_storing();
  CHECK_FALSE(script.last<Ended>(3));  // it does not lead
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  const std::uint64_t last = script.replica->tail().last_index();
  script.handle(3, Fetch{last, 0});
  script.finish_storing();
  REQUIRE(script.last<Ended>(3));
  CHECK(script.last<Ended>(3)->term == term);
  CHECK(script.last<Ended>(3)->index == last);
}

TEST_CASE("replica: damage before what a restart reads is repaired first, or passed over",
          "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 150)});
  script.finish_storing();
  script.handle(2, AppendEntries{2, 151, 2, 151, {}});
  script.pass(11'000);  // until that is written down
  script.finish_storing();
  REQUIRE(script.replica->restart_point().index == 151);
  script.handle(2, AppendEntries{2, 151, 2, 151, Script::entries(2, 5)});
  script.finish_storing();
  constexpr std::uint64_t entry_bytes = 56 + 8 + 8;
  const std::uint64_t end = script.log->segments().front().bytes;
  for (const std::uint64_t from_end : {6u, 5u})  // the last that is agreed on, and the next
    REQUIRE(script.storage->flip_bit(detail::segment_name({0}),
                                     8 * (end - from_end * entry_bytes + 60)));
  script.restart();
  script.pass(1100);
  REQUIRE(script.last<Fetch>(3));
  CHECK(script.last<Fetch>(3)->index == 150);
  const std::vector<std::byte> body(16);

  SECTION("by who has it") {
    script.handle(3, Fetched{150, 0, {{2, 0, 0, body}}});
    script.finish_storing();
    REQUIRE(script.replica->installing());
    script.handle(3, Fetched{151, 0, {{2, 0, 0, body}}});
    script.finish_storing();
    CHECK(script.replica->tail().last_index() == 156);
  }
  SECTION("by a member that is not in its saved list") {
    script.handle(7, AppendEntries{3, 160, 3, 160, {}});
    script.pass(1100);
    REQUIRE(script.last<Fetch>(7));
    CHECK(script.last<Fetch>(7)->index == 150);
    for (const std::uint64_t index : {150u, 151u}) {
      script.handle(7, Fetched{index, 0, {{2, 0, 0, body}}});
      script.finish_storing();
    }
    CHECK(script.replica->tail().last_index() == 156);
  }
  SECTION("as all have forgotten it") {
    for (int i = 0; i < 10; ++i) {
      script.handle(3, Forgotten{200, 0, 3, 1, script.founders});
      script.finish_storing();
      script.pass(1100);
    }
    CHECK(script.replica->applied() == 200);
  }
  CHECK_FALSE(script.replica->failure());
}

TEST_CASE("replica: a segment without its header block, which a restart needs, is a failure",
          "[raft][replica]") {
  Script script;
  for (const int records : {10, 50}) {
    const std::uint64_t term = script.be_elected();
    for (int i = 0; i < records; ++i) {
      script.append(std::string(500, 'x'));
      script.finish_storing();
      script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
    }
    if (records == 10) script.pass(11'000);  // a restart reads what comes after these
    script.finish_storing();
  }
  REQUIRE(script.log->tick());
  REQUIRE(script.log->segments().size() > 1);
  for (const std::uint64_t at : {20u, 41u, 42u})
    REQUIRE(script.storage->flip_bit(detail::segment_name({0}), 8 * at));
  script.restart();
  const std::vector<std::byte> body(16);
  for (int i = 0; i < 20 && !script.replica->failure(); ++i) {
    script.pass(1100);
    if (const auto fetch = script.last<Fetch>(3))
      script.handle(3, Fetched{fetch->index, fetch->offset, {{2, 0, 0, body}}});
    script.finish_storing();
  }
  REQUIRE(script.replica->failure());
  CHECK(script.replica->failure()->context().find("delete this replica's directory") !=
        std::string::npos);
}

TEST_CASE("replica: if the repair of a first frame is not durable, its next write stops it",
          "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  while (script.log->segments().size() < 3) {
    script.append(std::string(500, 'x'));
    script.finish_storing();
    script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
  }
  REQUIRE(script.log->tick());
  const SegmentInfo damaged = script.log->segments()[1];
  REQUIRE(script.storage->flip_bit(damaged.file, std::uint64_t{8} * (4096 + 20)));
  script.storage->inject({{StorageOp::sync}, damaged.file});
  auto read = script.replicator->log().read({}, 1);
  while (read && !read->entries.empty()) read = script.replicator->log().read(read->end, 1);
  REQUIRE_FALSE(read);
  REQUIRE(read.error() == Errc::failed);

  const Script::Answer answer = script.append("late");
  script.finish_storing();
  script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
  CHECK(script.replica->failure());
  REQUIRE(answer->has_value());
  CHECK_FALSE(**answer);
}

TEST_CASE("replica: damage is found and repaired beyond a segment that cannot be read",
          "[raft][replica]") {
  Script script;
  const std::uint64_t term = script.be_elected();
  for (int i = 0; i < 120; ++i) {
    script.append(std::string(500, 'x'));
    script.finish_storing();
    script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
  }
  const std::uint64_t last = script.replica->tail().last_index();
  const auto follow = [&] {
    script.handle(2, AppendEntries{term + 1, last, term, last, {}});
    script.pass(1100);
    script.finish_storing();
  };
  for (int i = 0; i < 12; ++i) follow();
  REQUIRE(script.replica->restart_point().index == last);
  REQUIRE(script.log->tick());
  const auto segments = script.log->segments();
  REQUIRE(segments.size() > 3);
  std::vector<ReplicaEntry> entries;
  std::vector<std::vector<std::byte>> bodies;
  for (ReplicaPoint at{}; at.index < last;) {
    const auto read = script.replicator->log().read(at, 1u << 20);
    REQUIRE(read);
    for (const ReplicaEntry& entry : read->entries) {
      entries.push_back(entry);
      bodies.emplace_back(entry.body.begin(), entry.body.end());
    }
    at = read->end;
  }

  for (const std::uint64_t at : {20u, 41u, 42u})
    REQUIRE(script.storage->flip_bit(segments[0].file, 8 * at));
  REQUIRE(script.storage->flip_bit(segments[2].file, 8 * 10'000));
  script.restart();
  for (int i = 0; i < 60 && script.replica->repaired() == 0; ++i) {
    follow();
    const auto fetch = script.last<Fetch>(3);
    if (!fetch || fetch->index >= entries.size()) continue;
    const ReplicaEntry& entry = entries[fetch->index];
    script.handle(3,
                  Fetched{fetch->index,
                          fetch->offset,
                          {{entry.epoch.value, entry.records, entry.check, bodies[fetch->index]}}});
    script.finish_storing();
  }
  CHECK(script.replica->repaired() == 1);
  CHECK_FALSE(script.replica->failure());
}

// Two of 151 that are agreed on.
void damage_two_entries(Script& script) {
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 150)});
  script.finish_storing();
  script.handle(2, AppendEntries{2, 151, 2, 151, {}});
  REQUIRE(script.replica->applied() == 151);
  for (const std::uint64_t position : {10'000u, 13'600u})
    REQUIRE(script.storage->flip_bit(detail::segment_name({0}), position * 8));
}

// The entry before that which it asks others for; 0: none.
std::uint64_t asked_for(Script& script) {
  for (int i = 0; i < 3; ++i) {
    script.handle(2, AppendEntries{2, 151, 2, 151, {}});
    script.pass(500);
    script.finish_storing();
  }
  const auto fetch = script.last<Fetch>(3);
  return fetch ? fetch->index : 0;
}

TEST_CASE("replica: one reply repairs a run of damaged entries", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 150)});
  script.finish_storing();
  script.handle(2, AppendEntries{2, 151, 2, 151, {}});
  script.pass(11'000);  // until the restart point is saved
  script.finish_storing();
  script.handle(2, AppendEntries{2, 151, 2, 151, Script::entries(2, 50)});
  script.finish_storing();
  // Entries 112 to 181, of which 40 are committed here.
  constexpr std::uint64_t entry_bytes = 56 + 8 + 8;
  const std::uint64_t end = script.log->segments().front().bytes;
  for (std::uint64_t from_end = 90; from_end > 20; --from_end)
    REQUIRE(script.storage->flip_bit(detail::segment_name({0}),
                                     8 * (end - from_end * entry_bytes + 60)));
  const std::vector<std::byte> body(16);
  const auto repaired_by_reply = [&](std::uint64_t index) {
    script.handle(3, Fetched{index, 0, std::vector<FetchedEntry>(201 - index, {2, 0, 0, body})});
    script.finish_storing();
    return script.replica->repaired();
  };

  SECTION("while the replica runs") {
    REQUIRE(asked_for(script) == 111);
    CHECK(repaired_by_reply(111) == 40);
  }
  SECTION("unless a sync fails") {
    const std::uint64_t synced = GENERATE(0U, 3U);
    const bool catches_up = GENERATE(false, true);
    CAPTURE(synced, catches_up);
    if (catches_up) {
      script.restart();
      script.pass(1100);
      REQUIRE(repaired_by_reply(111) == 40);
    } else {
      REQUIRE(asked_for(script) == 111);
    }
    script.storage->inject({{StorageOp::sync}, detail::segment_name({0}), synced});
    CHECK(repaired_by_reply(catches_up ? 151 : 111) == (catches_up ? 40 : 0));
    REQUIRE(script.replica->failure());
    CHECK(*script.replica->failure() == Errc::failed);
    return;
  }
  SECTION("on both sides of the restart point") {
    script.restart();
    script.pass(1100);
    CHECK(repaired_by_reply(111) == 40);
    REQUIRE(script.replica->installing());
    CHECK(repaired_by_reply(151) == 70);
    CHECK(script.replica->tail().last_index() == 201);
  }
  CHECK_FALSE(script.replica->failure());
}

TEST_CASE("replica: damage that nobody else has does not hide what comes after",
          "[raft][replica]") {
  Script script;
  damage_two_entries(script);
  const std::uint64_t first = asked_for(script);
  CHECK(first > 0);
  CHECK(asked_for(script) == first);
  script.handle(3, Forgotten{110, 0, 2, 1, script.founders});
  CHECK(asked_for(script) > 110);
}

TEST_CASE("replica: what some have forgotten another may still have", "[raft][replica]") {
  Script script;
  damage_two_entries(script);
  const std::uint64_t first = asked_for(script);
  REQUIRE(first > 0);
  script.handle(3, Forgotten{first + 1, first, 2, 1, script.founders});
  script.handle(2, Forgotten{151, 150, 2, 1, script.founders});  // it has next to nothing
  const std::uint64_t second = asked_for(script);
  CHECK(second > first);
  CHECK(second < 151);
}

TEST_CASE("replica: damage is found also while entries keep coming", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 150)});
  script.finish_storing();
  std::uint64_t index = 151;
  const auto follow = [&](int seconds) {
    for (int i = 0; i < 4 * seconds; ++i, ++index) {
      script.handle(2, AppendEntries{2, index, 2, index, Script::entries(2, 1)});
      script.pass(250);
      script.finish_storing();
    }
  };
  follow(5);  // it has seen all that there is
  CHECK_FALSE(script.last<Fetch>(2));
  REQUIRE(script.storage->flip_bit(detail::segment_name({0}), 10'000 * 8));
  follow(10);
  CHECK(script.last<Fetch>(2));
}

TEST_CASE("replica: a leader gives up the lead for damage, and asks for it at once",
          "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 150)});
  script.finish_storing();
  const std::uint64_t term = script.be_elected();
  script.finish_storing();
  const auto keep_leading = [&](int seconds) {
    for (int i = 0; i < 20 * seconds; ++i) {
      for (const std::uint64_t id : {2u, 3u})
        script.handle(id, AppendResult{term, 0, script.replica->tail().last_index()});
      script.pass(50);
      script.finish_storing();
    }
  };
  keep_leading(1);
  REQUIRE(script.replica->leads());
  REQUIRE(script.storage->flip_bit(detail::segment_name({0}), 10'000 * 8));
  keep_leading(5);
  CHECK(script.last<Fetch>(2));
  CHECK((script.last<TimeoutNow>(2) || script.last<TimeoutNow>(3)));
}

TEST_CASE("replica: others get what stands before damage", "[raft][replica]") {
  Script script;
  damage_two_entries(script);
  script.handle(3, Fetch{1, 0});
  script.finish_storing();
  const auto fetched = script.last<Fetched>(3);
  REQUIRE(fetched);
  CHECK(fetched->index == 1);
  CHECK(fetched->entries.size() > 50);
}

TEST_CASE("replica: what is damaged is fetched from whoever leads by now", "[raft][replica]") {
  Script script;
  script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 150)});
  script.finish_storing();
  REQUIRE(script.storage->flip_bit(detail::segment_name({0}), 10'000 * 8));
  script.restart();
  REQUIRE(script.replica->installing());
  // Its members were replaced while it was away; one of the new ones speaks first, and dies.
  const auto handle = [&](std::uint64_t id, const std::string& address, std::uint64_t term) {
    script.replica->receive(id, address, script.group,
                            encode_message(AppendEntries{term, 500, term, 500, {}}));
    script.pass(10);
    script.finish_storing();
  };
  handle(4, "fourth", 7);
  REQUIRE(script.last<Fetch>(4));
  for (int i = 0; i < 300; ++i) handle(5, "fifth", 8);
  CHECK(script.last<Fetch>(5));
}

TEST_CASE("replica: the only voter is repaired by the copies of its log", "[raft][replica]") {
  Script script({}, ReplicaSettings{}.window_entries, MemberRole::standby);
  script.pass(1000);
  script.finish_storing();
  REQUIRE(script.replica->leads());
  for (int i = 0; i < 150; ++i) {
    (void)script.append(std::string(60, 'x'));
    script.finish_storing();
  }
  REQUIRE(script.storage->flip_bit(detail::segment_name({0}), 10'000 * 8));
  for (int i = 0; i < 10; ++i) {
    script.pass(500);
    script.finish_storing();
  }
  CHECK(script.replica->leads());
  CHECK(script.last<Fetch>(3));
}

}  // namespace
}  // namespace varve::test
