// Compacted and imported logs on real nodes.
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "raft/trio.hpp"
#include "support/compacting.hpp"
#include "varve/inspect.hpp"
#include "varve/raft/import.hpp"

namespace varve {
namespace {

using namespace test;

// Passes run only when a test asks for one, and tombstones expire at once.
Options keyed_options() {
  Options options;
  options.segment_bytes = 64u << 10;
  options.compaction = Compaction{.min_lag = std::chrono::hours(1), .delete_retention = {}};
  return options;
}

void open_keyed(Machine& machine, raft::Origin origin) {
  Options options = keyed_options();
  options.replicator = machine.node->replicator("test", std::move(origin));
  machine.log = open_log(machine.directory.path() / "log", options);
}

// Every record, as "offset key=value".
std::vector<std::string> keyed_content(const Log& log) {
  std::vector<std::string> content;
  Reader reader = log.reader(log.start_offset());
  for (const RecordView& record : reader)
    content.push_back(std::to_string(record.offset.value) + " " + std::string(text(*record.key)) +
                      "=" + owned_text(record.value).value_or("(deleted)"));
  if (!reader.status()) content.emplace_back("unreadable");
  return content;
}

// Appends at whichever machine leads. A retry may repeat the record.
Offset put_at_leader(std::vector<Machine>& machines, const std::string& key,
                     const std::optional<std::string>& value) {
  const test::OwnedRecord record{.key = key, .value = value};
  std::optional<Offset> offset;
  REQUIRE(comes_true([&] {
    for (Machine& machine : machines) {
      if (!machine.log || offset) continue;
      if (const auto appended = machine.log->append(test::Batch(record).front()))
        offset = *appended;
    }
    return offset.has_value();
  }));
  return *offset;
}

// Returns a closed log of 300 records that starts at offset 25, with the pin "reader".
std::vector<std::string> make_plain_log(const std::filesystem::path& directory, bool compacted) {
  Log log = open_log(directory, keyed_options());
  for (int i = 0; i < 300; ++i) {
    REQUIRE(put(log, "key " + std::to_string(i % 40), std::to_string(i) + std::string(500, '.')));
    if (i == 250 && compacted) REQUIRE((log.roll() && log.compact()));
  }
  REQUIRE(log.truncate_prefix({25}));
  REQUIRE(log.pin("reader", {280}));
  std::vector<std::string> content = keyed_content(log);
  REQUIRE(log.close());
  return content;
}

// Imports a log on the first machine and lets the others join.
std::vector<std::string> found_by_import(std::vector<Machine>& machines, bool compacted) {
  const TempDir source;
  std::vector<std::string> content = make_plain_log(source.path(), compacted);
  REQUIRE(raft::import_log(source.path(), machines[0].directory.path() / "log", keyed_options()));
  CHECK(keyed_content(open_log(source.path(), read_only())) == content);
  for (Machine& machine : machines) {
    machine.start();
    open_keyed(machine, {.seeds = {machines[0].address}});
  }
  for (Machine& machine : machines) REQUIRE(comes_true([&] { return has(machine, {299}); }));
  REQUIRE(comes_true([&] {
    const auto members = machines[0].log->replication().members;
    return std::count_if(members.begin(), members.end(),
                         [](const auto& one) { return one.votes; }) == std::ssize(machines);
  }));
  return content;
}

TEST_CASE("compaction: a follower that was away does not keep a deleted key", "[raft][compact]") {
  std::vector<Machine> machines(3);
  std::vector<std::string> founders;
  for (Machine& machine : machines) {
    machine.start();
    founders.push_back(machine.address);
  }
  for (Machine& machine : machines) open_keyed(machine, {.founders = founders});
  const Offset doomed = put_at_leader(machines, "doomed", "value");
  REQUIRE(comes_true([&] { return has(machines[2], doomed); }));
  machines[2].stop();

  put_at_leader(machines, "doomed", std::nullopt);
  Offset last{};
  for (int i = 0; i < 20; ++i) last = put_at_leader(machines, "kept", std::to_string(i));
  const std::vector<std::string> compacted{std::to_string(last.value) + " kept=19"};
  for (Machine* machine : {&machines[0], &machines[1]}) {
    REQUIRE(comes_true([&] { return has(*machine, last); }));
    REQUIRE(machine->log->roll());
  }
  // Compaction waits for the replica's next restart point.
  for (Machine* machine : {&machines[0], &machines[1]})
    REQUIRE(comes_true(
        [&] { return machine->log->compact() && keyed_content(*machine->log) == compacted; },
        std::chrono::seconds(120)));

  for (Machine& machine : machines) machine.stop();  // the leader had the entries in memory
  for (Machine& machine : machines) {
    machine.start();
    open_keyed(machine, {.founders = founders});
  }
  REQUIRE(comes_true([&] { return has(machines[2], last); }));
  CHECK(keyed_content(*machines[2].log) == compacted);

  machines[0].stop();  // a commit now needs the replica that was away
  const Offset next = put_at_leader(machines, "next", "value");
  CHECK(next > last);
  REQUIRE(comes_true([&] { return has(machines[2], next); }));
  CHECK(machines[2].log->replication().differences == 0);
}

TEST_CASE("import: a plain log founds a group that others join", "[raft][compact]") {
  const bool compacted = GENERATE(false, true);
  std::vector<Machine> machines(3);
  const std::vector<std::string> content = found_by_import(machines, compacted);
  CHECK(machines[0].log->start_offset().value == 25);
  CHECK(machines[0].log->find_pin("reader").value().value().offset.value == 280);
  for (Machine& machine : machines) {
    // A replica that fetches entries starts where its source's first batch does.
    std::vector<std::string> own = keyed_content(*machine.log);
    REQUIRE(own.size() >= content.size());
    own.erase(own.begin(), own.end() - std::ssize(content));
    CHECK(own == content);
  }
  machines[0].stop();
  CHECK(put_at_leader(machines, "next", "value").value >= 300);
}

TEST_CASE("compaction: damage in a compacted prefix is repaired", "[raft][compact]") {
  std::vector<Machine> machines(3);
  const std::vector<std::string> content = found_by_import(machines, true);
  Machine& victim = machines.at(GENERATE(0u, 2u));  // the leader, or a follower
  const std::filesystem::path directory = victim.directory.path() / "log";
  const SegmentInfo segment = victim.log->segments().front();
  {
    std::fstream file(directory / segment.file, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(static_cast<std::streamoff>(segment.bytes / 2));
    REQUIRE(file.write("damage", 6).flush());
  }
  REQUIRE(comes_true([&] { return victim.log->replication().repaired > 0; },
                     std::chrono::seconds(120)));
  CHECK(keyed_content(*victim.log) == content);
  const Offset next = put_at_leader(machines, "next", "value");
  REQUIRE(comes_true([&] { return has(victim, next); }));
  victim.stop();
  CHECK(verify(directory).value().intact());
}

TEST_CASE("import: refusals change nothing, and an interrupted one is repeated",
          "[raft][compact]") {
  const TempDir root;
  const std::filesystem::path source = root.path() / "source";
  const std::filesystem::path replica = root.path() / "replica";
  const std::vector<std::string> content = make_plain_log(source, true);
  CHECK(fails_with(raft::import_log(source, source), std::errc::file_exists));
  CHECK(fails_with(raft::import_log(root.path(), replica), Errc::not_a_log));
  {
    const Log writer = open_log(source, keyed_options());
    CHECK(fails_with(raft::import_log(source, replica), Errc::locked));
  }
  CHECK(!std::filesystem::exists(replica));

  std::filesystem::create_directory(root.path() / "replica.importing");
  write_file(root.path() / "replica.importing" / "00000000000000000000.compact", "torn");
  REQUIRE(raft::import_log(source, replica / ""));
  CHECK(!std::filesystem::exists(root.path() / "replica.importing"));
  CHECK(keyed_content(open_log(replica, read_only())) == content);
  CHECK(fails_with(raft::import_log(replica, root.path() / "again"), Errc::invalid_argument,
                   {"already a replica"}));
}

}  // namespace
}  // namespace varve
