// What a replica writes and syncs when it is opened after a kill, and that it skips nothing needed.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "support/log_files.hpp"
#include "support/lone_replica.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/forwarding_storage.hpp"

namespace varve::test {
namespace {

// A process that is killed just before one of its syncs. Unlike after a failed sync, the cache
// still has the changes to write.
class DoomedProcess final : public ForwardingStorage {
 public:
  explicit DoomedProcess(std::shared_ptr<FaultyStorage> disk)
      : ForwardingStorage(disk), disk_(std::move(disk)) {}

  void kill_after(std::uint64_t syncs) { syncs_left_ = syncs; }
  bool is_dead() const { return is_dead_; }

  void kill() {
    is_dead_ = true;
    disk_->inject({.ops = {StorageOp::open, StorageOp::write, StorageOp::allocate,
                           StorageOp::resize, StorageOp::map, StorageOp::rename, StorageOp::remove},
                   .times = 1'000'000});
  }

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = disk_->open(name, mode);
    if (!file) return file;
    return std::unique_ptr<StorageFile>(std::make_unique<File>(*std::move(file), *this));
  }
  Result<void> sync_names() override { return may_sync() ? disk_->sync_names() : killed(); }

 private:
  struct File final : ForwardingFile {
    File(std::unique_ptr<StorageFile> file, DoomedProcess& owner)
        : ForwardingFile(std::move(file)), process(owner) {}
    Result<void> sync() override { return process.may_sync() ? ForwardingFile::sync() : killed(); }
    DoomedProcess& process;
  };

  static Result<void> killed() { return Error(std::make_error_code(std::errc::io_error)); }
  bool may_sync() {
    if (!is_dead_ && syncs_left_-- == 0) kill();
    return !is_dead_;
  }

  std::shared_ptr<FaultyStorage> disk_;
  std::uint64_t syncs_left_ = ~std::uint64_t{0};
  bool is_dead_ = false;
};

struct RestartedReplica : LoneReplica {
  RestartedReplica() { start(); }

  void start() {
    process = std::make_shared<DoomedProcess>(disk);
    opened = open_log(process, options());
  }

  // Returns the number of calls that changed or synced a file while the log was opened again.
  std::uint64_t restart() {
    process->kill();
    opened.reset();
    disk->clear_faults();
    const std::uint64_t before = changes();
    start();
    return changes() - before;
  }

  std::uint64_t syncs() const {
    return disk->calls(StorageOp::sync) + disk->calls(StorageOp::sync_names);
  }
  std::uint64_t changes() const {
    return syncs() + disk->calls(StorageOp::write) + disk->calls(StorageOp::allocate) +
           disk->calls(StorageOp::resize) + disk->calls(StorageOp::rename);
  }

  bool append(std::size_t bytes) {
    return append_text(*opened, std::string(bytes, 'x'), {.ack = Ack::disk}).has_value();
  }

  // Changes each kind of file. Stops at the first error.
  bool work() {
    bool good = log().save(bytes("first vote")).has_value();
    for (int i = 0; i < 5; ++i) good = good && append(6000) && opened->tick();
    good = good && opened->pin("archive", opened->start_offset(), {.this_replica_only = true}) &&
           opened->unpin("archive");
    good = good && opened->truncate_prefix({3});  // only requested, because it is not released
    if (good) log().release(log().end());
    good = good && opened->tick() && log().append(std::vector{control("overwritten")});
    good = good && log().sync() && log().truncate(log().end().index - 1);
    return good && log().save(bytes("second vote")) && append(10);
  }

  // What opening shows that must be durable.
  static auto durable_part(const StorageBackend& files, const ReplicaLog& log) {
    std::vector<std::string> segments;
    const std::vector<FileEntry> entries = files.list().value();
    for (const FileEntry& entry : entries)
      if (entry.name.ends_with(".log") && entry.name != "spare.log") segments.push_back(entry.name);
    std::ranges::sort(segments);
    return std::tuple(std::string(text(log.saved())), log.start().value().index, entries_of(log),
                      segments);
  }

  void check_power_cuts() const {
    for (const double keep : {0.0, 0.5, 1.0}) {
      const auto left = make_memory_storage();
      REQUIRE(disk->copy_medium({.seed = disk->calls(), .keep = keep}, *left));
      const LoneReplica again;
      const Log after_cut = open_log(left, again.options());
      REQUIRE((durable_part(*left, again.log()) == durable_part(*disk, log())));
      REQUIRE(after_cut.pins().value().size() == opened->pins().value().size());
      REQUIRE(again.log().synced_index() <= again.log().end().index);
    }
  }

  std::shared_ptr<FaultyStorage> disk = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<DoomedProcess> process;
  std::optional<Log> opened;
};

TEST_CASE("replica: an idle one writes and syncs nothing after a kill", "[log][replica]") {
  RestartedReplica replica;
  REQUIRE(replica.append(10));
  SECTION("a new one") {}
  SECTION("after rolls, deletions and a truncation") { REQUIRE(replica.work()); }
  SECTION("directly after a deletion") {
    REQUIRE(replica.work());
    for (int i = 0; i < 3; ++i) REQUIRE(replica.append(6000));
    replica.log().release(replica.log().end());
    REQUIRE(replica.opened->truncate_prefix(replica.opened->end_offset()));
    REQUIRE(replica.opened->tick());
  }
  SECTION("after it was closed once") {
    REQUIRE(replica.opened->close());
    replica.start();
    REQUIRE(replica.append(10));
  }
  SECTION("after a recovery that had to sync") {
    REQUIRE(replica.log().append(std::vector{control("unsynced")}));
    CHECK(replica.restart() > 0);
  }
  for (int life = 0; life < 3; ++life) {
    const auto entries = entries_of(replica.log());
    CHECK(replica.restart() == 0);
    CHECK_FALSE(replica.opened->recovery().clean);
    CHECK(entries_of(replica.log()) == entries);
    CHECK(replica.opened->durable_offset() == replica.opened->end_offset());
    replica.check_power_cuts();
    if (life == 1) REQUIRE(replica.append(10));
  }
  REQUIRE(replica.opened->close());
  replica.start();
  CHECK(replica.opened->recovery().clean);
}

TEST_CASE("replica: what it finds after a kill before any sync survives a power loss",
          "[log][replica][crash]") {
  bool finished = false;
  for (std::uint64_t syncs = 0; !finished; ++syncs) {
    CAPTURE(syncs);
    RestartedReplica replica;
    REQUIRE(replica.append(10));
    replica.process->kill_after(syncs);
    finished = replica.work();
    REQUIRE((finished || replica.process->is_dead()));
    for (int life = 0; life < 2; ++life) {
      replica.restart();
      replica.check_power_cuts();
    }
    REQUIRE(replica.append(10));
    replica.check_power_cuts();
  }
}

TEST_CASE("replica: a failed sync is not taken for a successful one after a kill",
          "[log][replica][crash]") {
  bool finished = false;
  for (std::uint64_t syncs = 0; !finished; ++syncs) {
    CAPTURE(syncs);
    RestartedReplica replica;
    REQUIRE(replica.append(10));
    replica.disk->inject({.ops = {StorageOp::sync, StorageOp::sync_names}, .after = syncs});
    const std::uint64_t before = replica.syncs();
    finished = replica.work() && replica.syncs() <= before + syncs;
    replica.restart();
    replica.check_power_cuts();
  }
}

TEST_CASE("replica: a segment that was enlarged before a kill keeps its name",
          "[log][replica][crash]") {
  const std::string large(40'000, 'x');
  bool finished = false;
  for (std::uint64_t calls = 0; !finished; ++calls) {
    CAPTURE(calls);
    RestartedReplica replica;
    const auto store = [&](std::string_view body) {
      return replica.log().append(std::vector{control(body)}) && replica.log().sync();
    };
    REQUIRE(store("first"));
    replica.disk->inject({.after = calls, .times = 1'000'000});
    finished = store(large);
    replica.restart();
    REQUIRE(store("acknowledged"));
    replica.check_power_cuts();
  }
}

TEST_CASE("replica: a copy of an idle one is synced when it is opened", "[log][replica]") {
  struct Elsewhere final : ForwardingStorage {
    using ForwardingStorage::ForwardingStorage;
    std::string describe() const override { return "elsewhere"; }
  };
  RestartedReplica replica;
  REQUIRE(replica.work());
  const auto copy = std::make_shared<FaultyStorage>(memory_with(copy_files(*replica.disk)));
  bool synced_state = false;
  copy->on_call([&](StorageOp op, std::string_view name) {
    synced_state = synced_state || (op == StorageOp::sync && name == "REPLICA");
  });
  const LoneReplica moved;
  const Log log = open_log(std::make_shared<Elsewhere>(copy), moved.options());
  CHECK(synced_state);
  CHECK(copy->calls(StorageOp::sync) >= 3);  // the segment, MANIFEST and REPLICA
  CHECK(copy->calls(StorageOp::sync_names) >= 1);
}

}  // namespace
}  // namespace varve::test
