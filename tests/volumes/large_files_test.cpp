// Each kind of log on a real file system whose free space is less than its files have.
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "support/child.hpp"
#include "support/lone_replicator.hpp"
#include "support/workload.hpp"
#include "varve/log_store.hpp"
#include "varve/varve.hpp"
#include "volumes/volume.hpp"

namespace varve::test::large_files {
namespace {

constexpr std::uint64_t volume_bytes = 64u << 20;  // so a segment has about 15 MiB
constexpr std::uint64_t left_bytes = 3u << 20;
constexpr std::uint64_t records = 2500;  // 10 MB

enum class Kind : std::uint8_t { alone, journaled, replicated };
enum class Restart : std::uint8_t { none, closed, killed };

// A program with one log.
class Service {
 public:
  Service(const Volume& volume, Kind kind, Options options = {})
      : volume_(volume), kind_(kind), options_(std::move(options)) {}

  // Runs `work`, and then `then`, after which the log is open again.
  template <class Work, class Then>
  void run(Restart restart, const Work& work, const Then& then) {
    if (restart == Restart::killed) {
      Child child([&](const PipeEnd& to_parent, const PipeEnd& from_parent) {
        open();
        work();
        to_parent.send(true);
        return from_parent.receive<int>().value_or(1);
      });
      REQUIRE(child.output().receive<bool>().has_value());
      child.kill();
    } else {
      open();
      work();
      if (restart == Restart::closed) close();
    }
    then();
    if (!log_) open();
  }

  Log& log() { return *log_; }

  // The last ones are small syncs, which a journal keeps.
  void append(std::uint64_t count) {
    for (; count != 0; --count) append_next(*log_, count > 20 ? Ack::os : Ack::disk).value();
    release();
  }

  // Replication needs no entry any more.
  void release() const {
    if (!replicator_) return;
    replicator_->log().commit(replicator_->log().end().offset);
    replicator_->log().release(replicator_->log().end());
  }

 private:
  void open() {
    Options options = options_;
    if (kind_ == Kind::journaled)
      options.journal = journal_ = varve::Journal::open(volume_.path("journal")).value();
    if (kind_ == Kind::replicated)
      options.replicator = replicator_ = std::make_shared<LoneReplicator>();
    log_ = Log::open(volume_.path("log"), options).value();
    release();
  }

  void close() {
    log_->close().value();
    log_.reset();
    if (journal_) journal_->close().value();
  }

  const Volume& volume_;
  const Kind kind_;
  const Options options_;
  decltype(Options::journal) journal_;
  std::shared_ptr<LoneReplicator> replicator_;
  std::optional<Log> log_;
};

// Runs `test(volume, kind, restart)` for each kind of log and restart, on an empty volume.
template <class FileSystem, class Test>
void for_each_kind(const Test& test) {
  const Volume volume(FileSystem{}, volume_bytes);
  if (!volume.is_mounted()) return;
  for (const Kind kind : {Kind::alone, Kind::journaled, Kind::replicated})
    for (const Restart restart : {Restart::none, Restart::closed, Restart::killed}) {
      CAPTURE(kind, restart);
      test(volume, kind, restart);
      for (const char* folder : {"log", "journal"})
        std::filesystem::remove_all(volume.path(folder));
      volume.empty();
    }
}

void require_takes_appends(Log& log) {
  REQUIRE(comes_true([&] { return append_next(log, Ack::disk).has_value(); }));
  require_intact(log);
}

void require_stores(Log& log, const std::string& state) {
  log.checkpoint(log.end_offset(), bytes(state)).value();
  REQUIRE((log.last_checkpoint().value()->read_all().value() == state));
}

TEMPLATE_TEST_CASE("large files: a segment grows into the free space", "[no_space][linux]", OnExt4,
                   OnXfs) {
  for_each_kind<TestType>([](const Volume& volume, Kind kind, Restart restart) {
    Service service(volume, kind);
    service.run(
        restart, [&] { service.append(records); }, [&] { volume.leave(left_bytes); });
    Log& log = service.log();
    REQUIRE(log.end_offset() == Offset{records});
    append_until_full(log, left_bytes / 3);
    require_intact(log);
    service.release();
    log.truncate_prefix(log.end_offset()).value();
    require_takes_appends(log);
  });
}

TEMPLATE_TEST_CASE("large files: a reserve stays complete, and takes its checkpoint",
                   "[no_space][linux]", OnExt4, OnXfs) {
  for_each_kind<TestType>([](const Volume& volume, Kind kind, Restart restart) {
    Service service(volume, kind, {.checkpoint_reserve_bytes = 1u << 20});
    const auto work = [&] {
      service.append(10);
      service.log().checkpoint({10}, bytes(std::string(6'000'000, 'a'))).value();
    };
    service.run(restart, work, [&] { volume.leave(left_bytes); });
    service.append(100);
    volume.fill();
    require_stores(service.log(), std::string(6'000'000, 'b'));
    volume.leave(left_bytes);
    require_takes_appends(service.log());
  });
}

TEMPLATE_TEST_CASE("large files: a log that has no checkpoint stores its first on a full disk",
                   "[no_space][linux]", OnExt4, OnXfs) {
  for_each_kind<TestType>([](const Volume& volume, Kind kind, Restart restart) {
    Service service(volume, kind);
    service.run(
        restart, [&] { service.append(records); }, [&] { volume.fill(); });
    require_stores(service.log(), std::string(500'000, 's'));
    require_takes_appends(service.log());
  });
}

TEMPLATE_TEST_CASE("large files: a truncation needs no room for a copy", "[no_space][linux]",
                   OnExt4, OnXfs) {
  const std::uint64_t count = GENERATE(2500U, 5000U);  // one segment or two
  for_each_kind<TestType>([&](const Volume& volume, Kind kind, Restart restart) {
    if (kind == Kind::replicated) return;  // its replicator decides where it ends
    Service service(volume, kind);
    const auto work = [&] {
      service.append(500);
      std::vector<OwnedRecord> batch;
      batch.reserve(10);
      for (std::uint64_t i = 0; i < 10; ++i) batch.push_back({.value = value_at({500 + i})});
      service.log().append(Batch(batch).records()).value();
      service.append(count - 510);
    };
    service.run(restart, work, [&] { volume.fill(); });
    REQUIRE(truncate_and_erase(service.log(), {505}).value());
    REQUIRE(service.log().end_offset() == Offset{505});
    REQUIRE(volume.used_bytes("log") < 7'000'000);
    require_takes_appends(service.log());
  });
}

TEMPLATE_TEST_CASE("large files: a trim inside the only segment frees space", "[no_space][linux]",
                   OnExt4, OnXfs) {
  const bool by_checkpoint = GENERATE(false, true);
  for_each_kind<TestType>([&](const Volume& volume, Kind kind, Restart restart) {
    if (kind == Kind::replicated) return;  // it frees only whole segments
    Service service(volume, kind);
    service.run(
        restart, [&] { service.append(records); }, [&] { volume.fill(); });
    // The first trim frees more than root's reserve on ext4, so that appends get some of it.
    for (const std::uint64_t start : {1750U, 2450U}) {
      volume.fill();
      const std::uint64_t before = volume.used_bytes("log");
      if (by_checkpoint)
        service.log().checkpoint({start}, bytes("state")).value();
      else
        service.log().truncate_prefix({start}).value();
      REQUIRE(volume.used_bytes("log") + 2'000'000 < before);
      REQUIRE(verify(volume.path("log")).value().intact());
      require_intact(service.log());
      if (start != 1750) continue;
      REQUIRE(std::filesystem::file_size(volume.path("log/CHECKPOINT.spare")) != 0);
      require_takes_appends(service.log());
    }
  });
}

// Up to about ten names are in the inode on XFS, and about a hundred in one block.
TEMPLATE_TEST_CASE("full volume: a reserved checkpoint fits a directory of any size",
                   "[no_space][linux]", OnExt4, OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  for (int names = 0; names < 20; ++names) {
    CAPTURE(names);
    {
      Log log = open_log(volume.path("log"), Options{});
      for (int i = 0; i < names; ++i) std::ofstream(volume.path("log/." + std::to_string(i)));
      append_next(log).value();
      require_stores(log, std::string(200'000, 'a'));
      for (const char letter : {'b', 'c', 'd'}) {
        volume.fill();
        require_stores(log, std::string(200'000, letter));
      }
    }
    std::filesystem::remove_all(volume.path("log"));
    volume.empty();
  }
}

}  // namespace
}  // namespace varve::test::large_files
