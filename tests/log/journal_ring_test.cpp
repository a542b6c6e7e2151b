#include <atomic>
#include <string>
#include <thread>

#include "journal_machine.hpp"
#include "support/comes_true.hpp"

namespace varve::test::shared_journal {
namespace {

constexpr std::size_t ring_block = 4096;

Values append_numbered(Log& log, const std::string& prefix, int count) {
  Values values;
  for (int i = 0; i < count; ++i)
    REQUIRE(append_text(log, values.emplace_back(prefix + std::to_string(i) + "."), {}));
  return values;
}

std::string ring_bytes(const Machine& machine) {
  return read_file(machine.path("journal") / "0.ring") +
         read_file(machine.path("journal") / "1.ring");
}

// Changes the round that has `text`.
template <class Change>
void change_round(const Machine& machine, const std::string& text, const Change& change) {
  for (const char* name : {"0.ring", "1.ring"}) {
    std::string file = read_file(machine.path("journal") / name);
    if (const std::size_t at = file.find(text); at != std::string::npos) {
      change(file, at);
      return write_file(machine.path("journal") / name, file);
    }
  }
  FAIL("no round has " << text);
}

TEST_CASE("journal ring: damage is told from a torn end, also in a reused file", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  std::size_t written_back = 0;
  for (int laps = GENERATE(0, 2, 3); laps > 0; --laps) {
    written_back += append_numbered(log, "stale", 12).size();
    REQUIRE(machine.journal->write_back());
  }
  append_numbered(log, "new", 4);
  const std::string proof = read_file(machine.path("journal") / "PROOF");
  machine.cut_power();
  const bool has_proof = GENERATE(false, true);
  write_file(machine.path("journal") / "PROOF", has_proof ? proof : "");
  const int damaged = GENERATE(0, 2, 3);
  const int kind = GENERATE(0, 1, 2);
  change_round(machine, "new" + std::to_string(damaged), [&](std::string& file, std::size_t at) {
    const std::size_t round = at / ring_block * ring_block;
    if (kind == 0) file[at] ^= 1;
    if (kind == 1) file[round + 8] ^= 1;
    if (kind == 2) file.replace(round, ring_block, ring_block, '\0');
  });
  const bool is_torn = damaged == 3 && !has_proof;
  CHECK(verify(machine.path("journal")).value().intact() == is_torn);
  if (!is_torn) {
    CHECK(fails_with(varve::Journal::open(machine.path("journal")), Errc::corrupt, {".ring"}));
    CHECK(Log::open(machine.path("a")).error() == Errc::corrupt);
    return;
  }
  machine.start();
  fs::copy(machine.path("journal"), machine.path("copy"));  // beside a writer, nothing is torn
  CHECK(verify(machine.path("copy")).value().torn.empty());
  append_numbered(machine.join("b"), "later", 2);
  machine.cut_power();
  CHECK(read_values(machine.open("a").value(), {3 + written_back}) ==
        Values{"new0.", "new1.", "new2."});
  CHECK(journaled(machine.open("b").value()) == Values{"later0.", "later1."});
}

TEST_CASE("journal ring: a reused file without its first round is reported", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  append_numbered(log, "stale", 12);
  REQUIRE(machine.journal->write_back());
  append_numbered(log, "new", 2);
  machine.cut_power();
  fs::remove(machine.path("journal") / "PROOF");
  change_round(machine, "new0", [](std::string& file, std::size_t) { file[0] ^= 1; });
  CHECK(varve::Journal::open(machine.path("journal")).error() == Errc::corrupt);
}

TEST_CASE("journal ring: the loss of its active file is reported after a power loss", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  for (int lap = 0; lap < 2; ++lap) {  // only the first counts a renewal
    append_numbered(log, "stale", 12);
    REQUIRE(machine.journal->write_back());
  }
  append_numbered(log, "new", 2);
  machine.cut_power();
  change_round(machine, "new0", [](std::string& file, std::size_t) { file.clear(); });
  CHECK(varve::Journal::open(machine.path("journal")).error() == Errc::corrupt);
}

TEST_CASE("journal ring: deleted records stay for at most two more write-backs", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  append_numbered(log, "filler", 14);
  REQUIRE(append_text(log, "secret", {}));
  REQUIRE(machine.journal->write_back());
  REQUIRE(ring_bytes(machine).find("secret") != std::string::npos);  // its file is kept for reuse
  SECTION("while it stays busy") {
    for (int i = 0; i < 2; ++i) {
      append_numbered(log, "filler", 3);
      REQUIRE(machine.journal->write_back());
    }
  }
  SECTION("when it is idle, which also frees the space") {
    REQUIRE(machine.journal->write_back());
    CHECK(ring_bytes(machine).size() <= 32u << 10);
    const std::uint64_t calls = machine.disk("journal")->calls();
    REQUIRE(machine.journal->write_back());
    CHECK(machine.disk("journal")->calls() == calls);
  }
  SECTION("after a release") {
    append_numbered(log, "filler", 3);
    REQUIRE(log.close());
    REQUIRE(machine.journal->release(*machine.disk("a")));
    REQUIRE(machine.journal->write_back());
  }
  CHECK(ring_bytes(machine).find("secret") == std::string::npos);
}

TEST_CASE("journal ring: a round that a failed sync left in the cache is not built on",
          "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  REQUIRE(append_text(log, "one", {}));
  const Disk disk = machine.disk("journal");
  disk->inject({.ops = {StorageOp::sync}, .error = make_error_code(Errc::no_space)});
  const std::uint64_t syncs = disk->calls(StorageOp::sync);
  for (const char* value : {"two", "three"}) REQUIRE(append_text(log, value, {}));
  CHECK(machine.journal->write_back().error() == Errc::failed);
  CHECK(machine.journal->close().error() == Errc::failed);
  CHECK(disk->calls(StorageOp::sync) == syncs + 1);
  machine.start();
  const Values later = append_numbered(machine.join("b"), "later", 2);
  machine.cut_power();
  CHECK(journaled(machine.open("a").value()) == Values{"one", "two", "three"});
  CHECK(journaled(machine.open("b").value()) == later);
}

TEST_CASE("journal ring: a full disk does not prevent a write-back", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  machine.disk("journal")->inject(
      {.ops = {StorageOp::allocate}, .times = 1000, .error = make_error_code(Errc::no_space)});
  for (int lap = 0; lap < 3; ++lap) {
    append_numbered(log, "x", 10);
    REQUIRE(machine.journal->write_back());
    CHECK(machine.journal->metrics().bytes <= 3 * ring_block);
  }
}

TEST_CASE("journal ring: on a full disk a release is durable, or it is refused", "[journal]") {
  Machine machine;
  machine.crash_with_records();
  machine.start();
  const bool can_write = GENERATE(true, false);
  machine.disk("journal")->inject({.ops = {can_write ? StorageOp::allocate : StorageOp::write},
                                   .times = 1000,
                                   .error = make_error_code(Errc::no_space)});
  if (!can_write) {
    CHECK(machine.journal->release(*machine.disk("a")).error() == Errc::no_space);
    machine.disk("journal")->clear_faults();
  }
  REQUIRE(machine.journal->release(*machine.disk("a")));
  machine.cut_power();
  fs::remove_all(machine.path("a"));
  machine.start();
  CHECK(machine.journal->missing_logs().value().empty());
}

TEST_CASE("journal ring: it opens on a full disk without its proof", "[journal]") {
  Machine machine;
  machine.crash_with_records();
  fs::remove(machine.path("journal") / "PROOF");
  machine.disk("journal")->inject(
      {.ops = {StorageOp::allocate}, .times = 1000, .error = make_error_code(Errc::no_space)});
  machine.start();
  CHECK(machine.journal_has_records());
  machine.disk("journal")->clear_faults();
  CHECK(journaled(machine.open("a").value()) == Values{"one", "two"});
  REQUIRE(machine.journal->write_back());
  CHECK(fs::file_size(machine.path("journal") / "PROOF") == ring_block);
}

TEST_CASE("journal ring: a write-back that waits for a reader does not delay appends",
          "[journal]") {
  Machine machine;
  machine.crash_with_records();
  std::atomic<bool> holds_next_read{false};
  std::atomic<bool> is_held{false};
  machine.disk("journal")->on_call([&](StorageOp op, std::string_view) {
    if (op != StorageOp::read || !holds_next_read.exchange(false)) return;
    is_held = true;
    is_held.wait(true);
  });
  Log& log = machine.join("b");
  Options options = read_only();
  options.journal = machine.journal;
  Values read;
  holds_next_read = true;
  std::jthread reader([&] { read = journaled(Log::open(machine.path("a"), options).value()); });
  CHECK(comes_true([&] { return is_held.load(); }));
  std::jthread writer([&] { machine.journal->write_back().value(); });
  CHECK(comes_true([&] { return machine.journal->metrics().segments_removed == 1; }));
  CHECK(append_text(log, "meanwhile", {}));
  is_held = false;
  is_held.notify_all();
  reader.join();
  writer.join();
  CHECK(read == Values{"one", "two"});
  machine.disk("journal")->on_call({});
}

TEST_CASE("journal ring: a release survives the end of the process", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  REQUIRE(append_text(log, "one", {}));
  REQUIRE(log.close());
  fs::remove_all(machine.path("a"));
  fs::copy(machine.path("journal"), machine.path("killed"));
  CHECK(varve::Journal::open(machine.path("killed")).value()->missing_logs().value().empty());
}

TEST_CASE("journal ring: logs sync their own files once it is deleted", "[journal]") {
  const TempDir root;
  Options options = small_log();
  options.journal = varve::Journal::open(root.path() / "journal").value();
  Log log = open_log(root.path() / "a", options);
  append_numbered(log, "x", 4);
  fs::remove(root.path() / "journal" / "0.ring");
  CHECK(comes_true([&] {
    return append_text(log, "x", {}) &&
           !has_lease(*open_file_storage(root.path() / "a", false).value());
  }));
}

// A backend that knows only write_at(), and must see every byte.
class WatchedRing final : public ForwardingStorage {
 public:
  using ForwardingStorage::ForwardingStorage;
  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = ForwardingStorage::open(name, mode);
    if (!file || !name.ends_with(".ring")) return file;
    return std::unique_ptr<StorageFile>(std::make_unique<File>(*std::move(file), writes));
  }

  std::vector<std::pair<std::uint64_t, std::string>> writes;

 private:
  struct File final : ForwardingFile {
    File(std::unique_ptr<StorageFile> file, decltype(writes)& to)
        : ForwardingFile(std::move(file)), seen(to) {}
    Result<void> write_at(Position position, Bytes data) override {
      seen.emplace_back(position.value, text(data));
      return ForwardingFile::write_at(position, data);
    }
    decltype(writes)& seen;
  };
};

TEST_CASE("journal ring: each round is one write to new blocks, which a wrapper sees",
          "[journal]") {
  Machine machine;
  const auto watched =
      std::make_shared<WatchedRing>(open_file_storage(machine.path("journal"), true).value());
  machine.journal = varve::Journal::open(watched, machine.settings).value();
  Log& log = machine.join("a");
  watched->writes.clear();
  const Metrics before = machine.journal->metrics();
  const Values values = append_numbered(log, "seen", 8);
  REQUIRE(watched->writes.size() == values.size());
  for (std::size_t i = 0; i < values.size(); ++i) {
    CHECK(watched->writes[i].first == before.bytes + i * ring_block);
    CHECK(watched->writes[i].second.find(values[i]) < ring_block);
  }
  const Metrics after = machine.journal->metrics();
  CHECK(after.records_appended == before.records_appended + 8);
  CHECK(after.sync_time.count() == before.sync_time.count() + 8);
  CHECK(after.durable_offset == before.end_offset + 8);
}

TEST_CASE("journal ring: a sync of more than one round covers all logs", "[journal]") {
  Machine machine;
  machine.settings.write_back_bytes = 64u << 20;
  machine.settings.flush_bytes_max = 1u << 20;
  const Options options{.segment_bytes = 2u << 20, .background = Background::manual};
  const Values names{"a", "b", "c", "d", "e", "f"};
  for (const auto& name : names) machine.join(name, options);
  for (auto& [name, log] : machine.logs) REQUIRE(append_text(log, std::string(1'000'000, name[0])));
  const std::uint64_t rounds = machine.journal->metrics().batches_appended;
  machine.journal->flush();
  CHECK(machine.journal->metrics().batches_appended == rounds + 2);
  machine.cut_power();
  for (const auto& name : names)
    CHECK((journaled(machine.open(name, options).value()) ==
           Values{std::string(1'000'000, name[0])}));
}

TEST_CASE("journal ring: a crashed log can be read while the ring is overwritten", "[journal]") {
  Machine machine;
  machine.crash_with_records();
  Options options = small_log();
  options.journal = varve::Journal::open(machine.path("journal"), machine.settings).value();
  Log busy = open_log(make_memory_storage(), options);
  std::atomic<bool> done{false};
  const std::jthread writer([&] {
    for (int i = 1; i <= 200; ++i) {
      append_text(busy, "x", {}).value();
      if (i % 20 == 0) options.journal->write_back().value();
    }
    done = true;
  });
  do {
    CHECK(journaled(open_log(machine.path("a"), read_only())) == Values{"one", "two"});
    CHECK(verify(machine.path("journal")).value().intact());
  } while (!done);
}

}  // namespace
}  // namespace varve::test::shared_journal
