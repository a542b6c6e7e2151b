// Entries without records that belong to the log's owner.
#include "script.hpp"

namespace varve::test {
namespace {

struct NoteScript {
  Script::Answer append_note(std::string_view content, std::uint64_t epoch) {
    const auto answer = std::make_shared<std::optional<Result<OffsetRange>>>();
    std::vector<Replica::Proposal> alone;
    alone.push_back({EntryBuffer::note(bytes(content)),
                     Ack::quorum,
                     [answer](Result<OffsetRange> range) { answer->emplace(std::move(range)); },
                     {},
                     Epoch{static_cast<std::uint32_t>(epoch)}});
    script.replica->append(std::move(alone));
    script.finish_storing();
    return answer;
  }
  void commit() {
    script.finish_storing();
    script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
    REQUIRE(script.replica->applied() == script.replica->tail().last_index());
  }
  Note find() {
    std::optional<Result<Note>> found;
    script.replica->find_note([&](Result<Note> note) { found.emplace(std::move(note)); });
    script.finish_storing();
    return found.value().value();
  }

  Script script;
  std::uint64_t term = script.be_elected();
};

TEST_CASE("note: the last committed one is found, also after a restart", "[raft][replica]") {
  NoteScript leader;
  leader.commit();
  CHECK(leader.find().content.empty());
  leader.append_note("first", leader.term);
  leader.append_note("second", leader.term);
  const unsigned records = GENERATE(0u, 15u, 16u, 300u);
  for (unsigned i = 0; i < records; ++i) leader.script.append("value");
  leader.commit();
  CHECK(leader.find().content == "second");
  CHECK(leader.script.log->end_offset() == Offset{records});

  leader.append_note("third", leader.term);
  CHECK(leader.find().content == "second");
  leader.script.restart();
  const std::uint64_t earlier = std::exchange(leader.term, leader.script.be_elected());
  leader.commit();
  CHECK(leader.find().content == "third");
  CHECK(leader.find().epoch.value == earlier);
}

TEST_CASE("note: it needs its epoch, but not the write quorum", "[raft][replica]") {
  NoteScript leader;
  leader.script.replica->set_write_quorum(3);
  CHECK(leader.append_note("late", leader.term - 1)->value().error() == Errc::not_leader);
  const Script::Answer answer = leader.append_note("current", leader.term);
  leader.commit();
  CHECK(answer->value().value().empty());
}

TEST_CASE("note: none is known after a reset has skipped entries", "[raft][replica]") {
  NoteScript leader;
  leader.append_note("old", leader.term);
  leader.commit();
  REQUIRE(leader.find().content == "old");
  Script& script = leader.script;
  script.handle(3, InstallSnapshot{leader.term + 1, 10, leader.term + 1, 1, script.founders});
  script.finish_storing();
  script.handle(3, Forgotten{10, 0, leader.term + 1, 1, script.founders});
  script.finish_storing();
  REQUIRE(script.replica->applied() == 10);
  CHECK(leader.find().content.empty());
}

TEST_CASE("note: it keeps its stored form", "[raft][golden]") {
  using namespace std::string_literals;
  const EntryBuffer note = EntryBuffer::note(bytes("x"));
  const WireEntry entry{2, entry_command, note.bytes()};
  CHECK(is_valid(entry));
  const auto body = own_body(entry);
  CHECK(text(body) == "\1\0\0\0\0\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\0\0\0\0x"s);
}

}  // namespace
}  // namespace varve::test
