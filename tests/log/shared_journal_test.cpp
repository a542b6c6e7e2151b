#include <algorithm>
#include <filesystem>
#include <future>
#include <string>
#include <vector>

#include "journal_machine.hpp"
#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/lost_manifest.hpp"
#include "support/plain_manifest.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/varve.hpp"

namespace varve::test::shared_journal {
namespace {

TEST_CASE("journal: one sync makes all logs durable", "[journal]") {
  Machine machine;
  const Values names{"a", "b", "c"};
  const auto syncs = [&] {
    std::uint64_t all = 0;
    for (const auto& one : machine.disks) all += one.second->calls(StorageOp::sync);
    return all;
  };
  for (const auto& name : names) machine.join(name);
  const std::uint64_t before = syncs();
  for (auto& one : machine.logs) REQUIRE(append_text(one.second, one.first));
  for (auto& one : machine.logs) REQUIRE(one.second.sync());
  CHECK(syncs() == before + 1);
  machine.cut_power();
  for (const auto& name : names) {
    CHECK(journaled(machine.open(name).value()) == Values{name});
    CHECK_FALSE(has_lease(*machine.disk(name)));
  }
}

TEST_CASE("journal: a log syncs its own file if the journal cannot help", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  std::string value = "small";
  SECTION("a large write") { value.assign(6000, 'x'); }
  SECTION("a new segment") { REQUIRE(log.roll()); }
  SECTION("a failed journal") { machine.disk("journal")->inject({.ops = {StorageOp::sync}}); }
  SECTION("a closed journal") {
    REQUIRE(machine.journal->close());
    CHECK_FALSE(has_lease(*machine.disk("a")));
  }
  const std::uint64_t before = machine.disk("a")->calls(StorageOp::sync);
  REQUIRE(append_text(log, value, {}));
  CHECK(machine.disk("a")->calls(StorageOp::sync) == before + 1);
  machine.cut_power();
  CHECK(journaled(machine.open("a").value()) == Values{value});
}

TEST_CASE("journal: its size is bounded, and a full disk loses nothing", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  if (GENERATE(false, true)) {
    machine.disk("journal")->inject(
        {.ops = {StorageOp::allocate}, .times = 1000, .error = make_error_code(Errc::no_space)});
  }
  const Values values(200, std::string(1500, 'x'));
  for (const auto& value : values) REQUIRE(append_text(log, value, {}));
  CHECK(machine.journal->metrics().bytes < 160u << 10);
  machine.cut_power();
  CHECK(journaled(machine.open("a").value()) == values);
  REQUIRE(machine.journal->write_back());
  CHECK(machine.journal->metrics().bytes <= 8u << 10);  // the write-back's own two rounds
}

TEST_CASE("journal: entries of mixed sizes survive in pages that are prepared on demand",
          "[journal]") {
  const LoneReplica before;
  Machine machine;
  machine.settings.flush_bytes_max = 64u << 10;
  Options options = before.options();
  options.segment_bytes = 1u << 20;
  options.reserve_bytes = small_segment;
  const Log& log = machine.logs.emplace("a", machine.open("a", options).value()).first->second;
  Random random(1);
  Values expected;
  int refused = 0;
  for (int i = 0; i < 80; ++i) {
    const std::string body(random.between(1, i < 4 ? 10 : 9000), static_cast<char>('a' + i % 26));
    const ReplicaEntry entry = control(body, 1);
    if (i % 4 == 3 && i > 4) {
      machine.disk("a")->inject(
          {.ops = {StorageOp::write}, .error = make_error_code(Errc::no_space), .half_done = true});
    }
    if (before.log().append({&entry, 1}))
      expected.push_back("1:" + body);
    else
      ++refused;
    machine.disk("a")->clear_faults();
    REQUIRE(before.log().sync());
    if (i % 20 == 10) REQUIRE(machine.journal->write_back());
  }
  CHECK(refused > 0);
  CHECK(expected.size() > 60);
  CHECK(log.metrics().populate_stalls == 0);  // although nothing has prepared pages ahead
  machine.cut_power();
  const LoneReplica after;
  const Log reopened = machine.open("a", after.options()).value();
  CHECK(entries_of(after.log()) == expected);
}

TEST_CASE("journal: closed and idle logs do not need it", "[journal]") {
  Machine machine;
  machine.settings.write_back_age = std::chrono::milliseconds(1);
  Log& log = machine.join("a");
  REQUIRE(append_text(log, "one", {}));
  SECTION("closed") { REQUIRE(log.close()); }
  SECTION("idle") {
    REQUIRE(comes_true(
        [&] { return machine.journal->write_back() && !has_lease(*machine.disk("a")); }));
  }
  machine.cut_power();
  fs::remove_all(machine.path("journal"));
  CHECK(!has_lease(*machine.disk("a")));
  CHECK(journaled(Log::open(machine.path("a")).value()) == Values{"one"});
}

TEST_CASE("journal: it keeps a lease until the manifest without it is durable", "[journal]") {
  Machine machine;
  for (const char* name : {"a", "journal"})
    machine.disks[name] = std::make_shared<FaultyStorage>(make_memory_storage());
  REQUIRE(append_text(machine.join("a"), "one", {}));
  const detail::Manifest leased = detail::load_manifest(*machine.disk("a")).value().value();
  // Kills the process while it closes the log, before the sync of its last manifest.
  std::map<std::string, Disk> killed;
  machine.disk("a")->on_call([&](StorageOp op, std::string_view file) {
    if (op != StorageOp::sync || !file.starts_with("MANIFEST") || !killed.empty()) return;
    for (const auto& [name, disk] : machine.disks)
      killed[name] = disk->copy_after_kill(make_memory_storage()).value();
  });
  machine.logs.clear();
  machine.disk("a")->on_call({});
  machine.journal.reset();
  REQUIRE(!has_lease(*killed.at("a")));
  if (GENERATE(false, true)) rename_manifest_over(*killed.at("a"), leased);

  machine.disks = killed;
  if (GENERATE(false, true)) {
    machine.start();
    REQUIRE(machine.journal->release(*killed.at("a")));
  } else {
    machine.logs.emplace("a", machine.open("a").value());
  }
  REQUIRE(machine.journal->write_back());
  machine.cut_power();
  machine.disks = killed;
  CHECK(journaled(machine.open("a").value()) == Values{"one"});
}

TEST_CASE("journal: no log depends on it before it is enabled", "[journal]") {
  bool enabled = false;
  Machine machine;
  machine.settings.enabled = [&] { return enabled; };
  Log log = machine.open("a").value();
  for (const bool now : {false, true}) {
    enabled = now;
    for (int i = 0; i < 6; ++i) REQUIRE(append_text(log, "x", {}));
    CHECK(has_lease(*machine.disk("a")) == now);
  }
}

TEST_CASE("journal: a write-back keeps the records of a log whose sync fails", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  REQUIRE(append_text(log, "one", {}));
  REQUIRE(append_text(machine.join("b"), "other", {}));
  machine.disk("a")->inject({.ops = {StorageOp::sync}});
  REQUIRE(machine.journal->write_back());
  CHECK(append_text(log, "refused", {}).error() == Errc::failed);
  if (GENERATE(false, true)) REQUIRE(machine.journal->write_back());  // finds it failed already
  if (GENERATE(false, true)) {
    machine.logs.erase("a");
    REQUIRE(machine.open("a"));
  }
  machine.cut_power();
  CHECK(journaled(machine.open("a").value()) == Values{"one"});
  CHECK(journaled(machine.open("b").value()) == Values{"other"});
}

TEST_CASE("journal: it keeps the records of a log that is unopened or missing", "[journal]") {
  const std::string name = GENERATE("a", "renamed", "far/away");
  Machine machine;
  machine.crash_with_records();
  fs::create_directory(machine.path("far"));
  fs::rename(machine.path("a"), machine.path(name));
  for (const int day : {0, 8, 4000}) {
    machine.clock->set(1 + day * std::int64_t{86'400'000});
    machine.start();
    REQUIRE(machine.journal->write_back());
    machine.cut_power();
  }
  CHECK(journaled(machine.open(name).value()) == Values{"one", "two"});
}

TEST_CASE("journal: it releases a log when told to, but not the original of a copy", "[journal]") {
  Machine machine;
  machine.crash_with_records();
  fs::copy(machine.path("a"), machine.path("copy"));
  machine.start();
  const std::string name = GENERATE("a", "copy");
  REQUIRE(machine.journal->release(*open_file_storage(machine.path(name), false).value()));
  REQUIRE(machine.journal->write_back());
  const auto log = machine.open("a");
  if (name == "a")
    CHECK(log.error() == Errc::corrupt);
  else
    CHECK(journaled(log.value()) == Values{"one", "two"});
}

TEST_CASE("journal: it drops the records of a log that no longer needs them", "[journal]") {
  Machine machine;
  machine.crash_with_records();
  machine.start();
  REQUIRE(machine.journal_has_records());
  SECTION("renamed and opened") {
    fs::rename(machine.path("a"), machine.path("b"));
    if (GENERATE(false, true)) REQUIRE(machine.open("a"));  // another log takes the name
    CHECK(journaled(machine.open("b").value()) == Values{"one", "two"});
  }
  SECTION("renamed and released") {
    fs::rename(machine.path("a"), machine.path("b"));
    REQUIRE(machine.journal->release(*machine.disk("b")));
    REQUIRE(machine.journal_has_records());  // "b" could be a copy of a log that is elsewhere
    REQUIRE(machine.journal->release_missing(machine.path("a")));
  }
  SECTION("recovered without the journal") {
    REQUIRE(Log::open(machine.path("a")));
    if (GENERATE(false, true))
      REQUIRE(machine.open("a"));
    else
      REQUIRE(machine.journal->release(*machine.disk("a")));
  }
  SECTION("released with a damaged manifest") {
    for (const char* name : {"MANIFEST", "MANIFEST.2"})
      write_file(machine.path("a") / name, "damaged");
    CHECK(machine.journal->release(*machine.disk("a")).error() == Errc::corrupt);
  }
  SECTION("released before a power loss") {
    REQUIRE(machine.open("a"));
    REQUIRE(machine.journal->release(*machine.disk("a")));
    machine.cut_power();
    machine.start();
  }
  CHECK_FALSE(machine.journal_has_records());
}

TEST_CASE("journal: another log at its path does not release a moved log", "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  REQUIRE(snapshot(machine.path("a"), machine.path("backup")));
  REQUIRE(append_text(log, "one", {}));
  machine.cut_power();
  fs::rename(machine.path("a"), machine.path("moved"));
  SECTION("its older backup") {
    fs::rename(machine.path("backup"), machine.path("a"));
    REQUIRE(machine.open("a"));
    REQUIRE(machine.journal->release(*machine.disk("a")));
  }
  SECTION("a new log that is deleted") {
    REQUIRE(machine.join("a").close());
    REQUIRE(machine.journal->release(*machine.disk("a")));
  }
  REQUIRE(machine.journal->write_back());
  CHECK(journaled(machine.open("moved").value()) == Values{"one"});
}

TEST_CASE("journal: it reports a deleted log, and releases it by its path", "[journal]") {
  struct Warnings final : Logger {
    void log(const LogEvent& event) override { count += event.name == "journal_keeps_records"; }
    int count = 0;
  };
  const auto warnings = std::make_shared<Warnings>();
  Machine machine;
  machine.settings.logger = warnings;
  machine.crash_with_records();
  machine.start();
  const fs::path log = fs::canonical(machine.path("a"));
  CHECK(machine.journal->missing_logs().value().empty());
  CHECK(machine.journal->release_missing(log).error() == Errc::invalid_argument);
  fs::remove_all(log);
  for (int i = 0; i < 2; ++i) CHECK(machine.journal_has_records());
  CHECK(warnings->count == 1);
  CHECK(machine.journal->missing_logs().value() == std::vector{log});
  REQUIRE(machine.journal->release_missing(log / ""));
  CHECK_FALSE(machine.journal_has_records());
}

// The log as a container sees it that has mounted it elsewhere.
class Sidecar final : public ForwardingStorage {
 public:
  Sidecar(const fs::path& log, fs::path mount)
      : ForwardingStorage(open_file_storage(log, false).value()), mount_(std::move(mount)) {}
  std::string describe() const override { return mount_; }

 private:
  const fs::path mount_;
};

TEST_CASE("journal: readers do not need it while the writer runs", "[journal]") {
  Machine machine;
  machine.start();
  Options options = small_log();
  options.journal = machine.journal;
  Log log = open_log(machine.path("a"), options);
  for (const char* value : {"x", "x", "x", "one"}) REQUIRE(append_text(log, value, {}));
  if (GENERATE(false, true)) {
    REQUIRE(machine.journal->write_back());
    for (int i = 0; i < 3; ++i) log.close_idle_files();
  }
  const auto sidecar = std::make_shared<Sidecar>(machine.path("a"), machine.path("mounts/a"));
  REQUIRE(has_lease(*sidecar));
  CHECK(verify(*sidecar).value().intact());
  const Log reader = open_log(sidecar, read_only());
  CHECK(reader.recovery().lost.empty());
  REQUIRE(reader.snapshot(machine.path("backup")));
  CHECK(journaled(Log::open(machine.path("backup")).value()) == Values{"one"});
  CHECK(Log::open(machine.path("a")).error() == Errc::locked);
}

TEST_CASE("journal: readers in memory do not need it while the writer runs", "[journal]") {
  Machine machine;
  for (const char* name : {"a", "journal"})
    machine.disks[name] = std::make_shared<FaultyStorage>(make_memory_storage());
  REQUIRE(append_text(machine.join("a"), "one", {}));
  REQUIRE(has_lease(*machine.disk("a")));
  CHECK(journaled(open_log(machine.disk("a"), read_only())) == Values{"one"});
}

TEST_CASE("journal: readers need it until a writer has replayed it", "[journal]") {
  Machine machine;
  machine.crash_with_records();
  Sidecar sidecar(machine.path("a"), machine.path("mounts/a"));
  const auto lock = open_file_storage(machine.path("a"), false).value()->lock().value();
  CHECK(fails_with(snapshot(sidecar, *make_memory_storage()), Errc::corrupt, {"mount it"}));
}

TEST_CASE("journal: file_mode lets other users read it", "[journal]") {
  const TempDir root;
  REQUIRE(varve::Journal::open(root.path() / "journal", {.file_mode = 0640}));
  const auto files = state_of(root.path() / "journal");
  REQUIRE_FALSE(files.empty());
  for (const auto& file : files) CHECK((file.second.mode & 0777) == 0640);
}

TEST_CASE("journal: readers and tools find it after a power loss", "[journal]") {
  Machine machine;
  machine.crash_with_records();
  const TempDir copy;
  fs::copy(machine.root.path(), copy.path(), fs::copy_options::recursive);
  fs::remove_all(machine.path("journal"));
  const fs::path log = copy.path() / "a";
  const auto before = state_of(log);
  const Values all{"one", "two"};

  const Log reader = Log::open(log, read_only()).value();
  CHECK(journaled(reader) == all);
  CHECK(verify(log).value().intact());
  CHECK(verify(log).value().records == 5);
  REQUIRE(snapshot(log, machine.path("backup")));
  CHECK(journaled(Log::open(machine.path("backup")).value()) == all);
  REQUIRE(restore(log, machine.path("restored")));
  CHECK(journaled(Log::open(machine.path("restored")).value()) == all);
  CHECK(state_of(log) == before);

  if (GENERATE(false, true)) CHECK(salvage(log).value().lost.empty());
  Log writer = Log::open(log).value();
  REQUIRE(append_text(writer, "three", {}));
  REQUIRE(reader.wait({5}, std::chrono::minutes(1)));
  CHECK(journaled(reader) == Values{"one", "two", "three"});
}

TEST_CASE("journal: opening a copy of a log leaves the original its records", "[journal]") {
  Machine machine;
  machine.crash_with_records();
  fs::copy(machine.path("a"), machine.path("copy"));
  CHECK(journaled(machine.open("copy").value()) == Values{"one", "two"});
  REQUIRE(machine.journal->write_back());
  CHECK(journaled(machine.open("a").value()) == Values{"one", "two"});
}

TEST_CASE("journal: a log reports a journal that it cannot trust", "[journal]") {
  Machine machine;
  machine.join("earlier");
  fs::copy(machine.path("journal"), machine.path("old"));
  machine.crash_with_records();
  const fs::path journal = machine.path("journal");
  const fs::path log = machine.path("a");
  std::uint64_t salvaged_end = 3;
  SECTION("missing") { fs::remove_all(journal); }
  SECTION("an old copy") {
    fs::remove_all(journal);
    fs::rename(machine.path("old"), journal);
    CHECK(machine.open("a").error() == Errc::corrupt);
  }
  SECTION("trimmed by hand") {
    CHECK(fails_with(Log::open(journal), Errc::unsupported_format, {"is a journal"}));
    fs::resize_file(journal / "0.ring", 4096);
  }
  SECTION("without one of its files") { fs::remove(journal / GENERATE("0.ring", "MANIFEST")); }
  SECTION("damaged") {
    std::string ring = read_file(journal / "0.ring");
    ring[ring.find("one")] = 'x';
    write_file(journal / "0.ring", ring);
    CHECK_FALSE(verify(journal).value().intact());
    CHECK(varve::Journal::open(journal).error() == Errc::corrupt);
    CHECK(salvage(journal).error() == Errc::invalid_argument);
    salvaged_end = 5;
  }
  const Error error = Log::open(log).error();
  CHECK(error == Errc::corrupt);
  CHECK(error.context().find("../journal") != std::string::npos);
  CHECK_FALSE(verify(log).value().intact());
  const Log tailer = Log::open(log, read_only()).value();
  CHECK_FALSE(tailer.recovery().lost.empty());
  Reader reader = tailer.reader(tailer.end_offset());
  CHECK(fails_with(reader.next(), Errc::corrupt, {"../journal"}));
  CHECK(snapshot(log, machine.path("backup")).error() == Errc::corrupt);
  CHECK_FALSE(salvage(log).value().lost.empty());
  CHECK(Log::open(log).value().end_offset().value == salvaged_end);
}

TEST_CASE("journal: without it, the end of a read-only log is an error until recovery",
          "[journal]") {
  Machine machine;
  machine.crash_with_records();
  fs::rename(machine.path("journal"), machine.path("away"));
  const Log log = open_log(machine.path("a"), read_only());
  const Offset end = log.end_offset();
  REQUIRE(end == Offset{3});
  CHECK(read_values(log, {0}, {.until = Offset{2}}).size() == 2);
  CHECK(log.wait({2}, std::chrono::minutes(1)));

  Reader reader = log.reader(end);
  CHECK(fails_with(reader.next(), Errc::corrupt, {"it is missing"}));
  CHECK(fails_with(reader.next(), Errc::failed, {"it is missing"}));
  CHECK(log.read({2}));
  CHECK(fails_with(log.read(end), Errc::corrupt));
  Reader bounded = log.reader(end, {.until = end});
  CHECK(fails_with(bounded.next(), Errc::corrupt));
  Reader waiting = log.reader(end);
  CHECK(fails_with(waiting.wait({}), Errc::corrupt));
  CHECK(fails_with(log.wait(end, std::chrono::milliseconds(1)), Errc::corrupt));
  std::promise<Result<void>> watched;
  const auto watch = log.watch(end, [&](const Result<void>& how) { watched.set_value(how); });
  auto answer = watched.get_future();
  REQUIRE(answer.wait_for(std::chrono::minutes(1)) == std::future_status::ready);
  CHECK(fails_with(answer.get(), Errc::corrupt));

  Values expected;
  if (GENERATE(false, true)) {
    fs::rename(machine.path("away"), machine.path("journal"));
    REQUIRE(Log::open(machine.path("a")));
    expected = {"one", "two"};
  } else {
    REQUIRE(salvage(machine.path("a")));
  }
  CHECK(comes_true([&] {
    Reader probe = log.reader(log.end_offset());
    return probe.next().has_value();
  }));
  CHECK(journaled(log) == expected);
}

TEST_CASE("journal: it closes as a ring, with the leases that remain", "[journal]") {
  Machine machine;
  machine.join("earlier");
  machine.crash_with_records();
  // As if the crash had come before its manifest had the lease.
  REQUIRE(Log::open(machine.path("earlier")));
  machine.start();
  REQUIRE(machine.open("earlier"));
  REQUIRE(machine.journal->close());
  CHECK(read_file(machine.path("journal") / "MANIFEST")[8] == 5);  // the version
  if (GENERATE(false, true)) {
    machine.cut_power();
    machine.start();
  }
  CHECK(journaled(machine.open("a").value()) == Values{"one", "two"});
}

TEST_CASE("journal: without leases it closes small and empty, and reserves again for the next",
          "[journal]") {
  Machine machine;
  const auto ring = [&](int file) {
    return read_file(machine.path("journal") / (std::to_string(file) + ".ring"));
  };
  for (const char* name : {"a", "b"}) {
    REQUIRE(append_text(machine.join(name), "a secret", {}));
    CHECK((ring(0) + ring(1)).find("a secret") != std::string::npos);
    CHECK(std::min(ring(0).size(), ring(1).size()) >= 16u << 10);
    REQUIRE(machine.journal->close());
    CHECK((ring(0) + ring(1)).find("a secret") == std::string::npos);
    CHECK(ring(0).size() + ring(1).size() <= 16u << 10);
    machine.logs.clear();
    machine.start();
    const std::string closed = ring(0) + ring(1);
    REQUIRE(machine.journal->write_back());
    CHECK((ring(0) + ring(1) == closed));  // so it needs no free space
  }
}

TEST_CASE("journal: a copy from before a write-back is refused, although it has the lease",
          "[journal]") {
  Machine machine;
  Log& log = machine.join("a");
  REQUIRE(append_text(log, "one", {}));
  fs::copy(machine.path("journal"), machine.path("old"));
  REQUIRE(machine.journal->write_back());
  REQUIRE(append_text(log, "two", {}));
  machine.cut_power();
  fs::remove_all(machine.path("journal"));
  fs::rename(machine.path("old"), machine.path("journal"));
  CHECK(Log::open(machine.path("a")).error() == Errc::corrupt);
  machine.start();
  REQUIRE(machine.journal->write_back());
  CHECK(machine.open("a").error() == Errc::corrupt);
}

TEST_CASE("journal: salvage finds it without a manifest, but not for another log", "[journal]") {
  Machine machine;
  machine.crash_with_records();
  Values expected{"one", "two"};
  if (GENERATE(false, true)) {
    fs::remove_all(machine.path("a"));
    Log other = Log::open(machine.path("a")).value();
    for (int i = 0; i < 4; ++i) REQUIRE(append_text(other, "another log", {}));
    expected = {"another log"};
  }
  lose_manifest(machine.path("a"));
  REQUIRE(salvage(machine.path("a")));
  CHECK(journaled(Log::open(machine.path("a")).value()) == expected);
}

TEST_CASE("journal: replay does not bring back a replica's truncated entries", "[journal]") {
  const LoneReplica before;
  Machine machine;
  machine.logs.emplace("a", machine.open("a", before.options()).value());
  const auto store = [&](std::string_view body, std::uint32_t epoch) {
    const ReplicaEntry entry = control(body, epoch);
    REQUIRE(before.log().append({&entry, 1}));
    REQUIRE(before.log().sync());
  };
  for (int i = 0; i < 12; ++i) store("old", 1);
  REQUIRE(has_lease(*machine.disk("a")));
  REQUIRE(before.log().truncate(4));
  Values expected(4, "1:old");
  for (int more = GENERATE(0, 1, 5); more > 0; --more) {
    store("new", 2);
    expected.emplace_back("2:new");
  }
  machine.cut_power();
  const LoneReplica after;
  const Log log = machine.open("a", after.options()).value();
  CHECK(entries_of(after.log()) == expected);
}

TEST_CASE("journal: an idle replica resumes its lease after a kill", "[journal]") {
  Machine machine;
  REQUIRE(append_text(machine.join("a", LoneReplica().options()), "one", {}));
  REQUIRE(machine.journal->write_back());
  machine.cut_power(1);
  const bool is_enabled = GENERATE(true, false);
  machine.settings.enabled = [=] { return is_enabled; };
  machine.start();
  const auto changes = [&] {
    std::uint64_t calls = 0;
    for (const char* name : {"a", "journal"})
      for (const StorageOp op : {StorageOp::write, StorageOp::sync, StorageOp::sync_names})
        calls += machine.disk(name)->calls(op);
    return calls;
  };
  const std::uint64_t before = changes();
  Log& log =
      machine.logs.emplace("a", machine.open("a", LoneReplica().options()).value()).first->second;
  CHECK((changes() == before) == is_enabled);
  CHECK(has_lease(*machine.disk("a")) == is_enabled);

  REQUIRE(append_text(log, "two", {}));
  REQUIRE(machine.journal->write_back());
  const std::uint64_t own_syncs = machine.disk("a")->calls(StorageOp::sync);
  REQUIRE(append_text(log, "three", {}));
  CHECK((machine.disk("a")->calls(StorageOp::sync) == own_syncs) == is_enabled);
  machine.cut_power();
  Log again = machine.open("a", LoneReplica().options()).value();
  REQUIRE(append_text(again, "four", {}));  // raises the high watermark, which is not durable
  CHECK(journaled(again) == Values{"one", "two", "three", "four"});
}

TEST_CASE("journal: replay does not hide that a replica's segment was truncated", "[journal]") {
  Machine machine;
  Log& log = machine.join("a", LoneReplica().options());
  for (const char* value : {"written back", "journaled"}) {
    REQUIRE(machine.journal->write_back());
    REQUIRE(append_text(log, value, {}));
  }
  machine.cut_power();
  const fs::path segment = machine.path("a") / detail::segment_name({0});
  const std::size_t size = read_file(segment).find("written back");
  fs::resize_file(segment, size);
  CHECK(fails_with(machine.open("a", LoneReplica().options()), Errc::corrupt, {"records need"}));
  CHECK(fs::file_size(segment) == size);
}

TEST_CASE("journal: replay leaves out a dropped segment whose file is left", "[journal]") {
  Machine machine;
  Options options = small_log();
  options.reuse_segments = true;
  Log& log = machine.join("a", options);
  for (const std::string& value : Values{"removed", std::string(6000, 'x'), "journaled"})
    REQUIRE(append_text(log, value, {}));
  for (const Offset end : {Offset{4}, Offset{3}}) REQUIRE(log.truncate_suffix(end));
  REQUIRE(append_text(log, "new", {}));
  const std::string first = detail::segment_name({0});
  machine.disk("a")->inject(
      {.ops = {StorageOp::remove, StorageOp::rename}, .name = first, .times = 100});
  REQUIRE(log.truncate_prefix({3}));
  machine.cut_power(1);
  REQUIRE(fs::exists(machine.path("a") / first));
  CHECK(journaled(machine.open("a").value()) == Values{"new"});
}

TEST_CASE("journal: bad options and the directory of a log are refused", "[journal]") {
  const auto storage = make_memory_storage();
  for (const JournalOptions& bad :
       {JournalOptions{.write_back_bytes = 1}, JournalOptions{.write_back_age = {}},
        JournalOptions{.flush_bytes_max = 2u << 20}})
    CHECK(varve::Journal::open(storage, bad).error() == Errc::invalid_argument);
  REQUIRE(Log::open(storage).value().append(Record{.value = bytes("kept")}));
  CHECK(varve::Journal::open(storage).error() == Errc::invalid_argument);
  CHECK(read_values(Log::open(storage).value(), {0}) == Values{"kept"});
}

}  // namespace
}  // namespace varve::test::shared_journal
