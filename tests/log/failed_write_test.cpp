// What a log acknowledges after a failed write is on the disk, although the cache keeps the pages.
#include <cstdint>
#include <memory>
#include <string>

#include "support/catch.hpp"
#include "support/durable_service.hpp"
#include "support/lone_replicator.hpp"
#include "support/storage_files.hpp"
#include "varve/detail/recovery/survey_result.hpp"
#include "varve/detail/store/checked_write.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/memory_storage.hpp"
#include "varve/salvage.hpp"

namespace varve::test::failed_write {
namespace {

std::shared_ptr<FaultyStorage> new_disk() {
  return std::make_shared<FaultyStorage>(make_memory_storage());
}

// Returns false if the service makes fewer syncs on that disk.
bool survives_failed_sync(const ServiceKind& kind, bool of_journal, std::uint64_t sync,
                          int later_rounds) {
  CAPTURE(kind.name, of_journal, sync, later_rounds);
  const auto log = new_disk();
  const auto journal = new_disk();
  FaultyStorage& failing = of_journal ? *journal : *log;
  failing.inject({.ops = {StorageOp::sync}, .after = sync});
  Options options = small_log();
  options.environment = std::make_shared<SettableEnvironment>();
  DurableService service(kind, options, 1000);
  if (service.open(log, journal)) (void)service.run(10);
  if (failing.calls(StorageOp::sync) <= sync) return false;

  const auto mappings = map_segments(*log);
  if (!service.run(later_rounds)) {
    service.open(log, journal).value();
    service.run(later_rounds).value();
  }
  const auto log_after = make_memory_storage();
  const auto journal_after = make_memory_storage();
  log->copy_medium({.keep = 0}, *log_after).value();
  journal->copy_medium({.keep = 0}, *journal_after).value();
  service.open(log_after, journal_after).value();
  service.require_all_acknowledged();
  return true;
}

TEST_CASE("failed write: nothing is lost after any failed sync and a later power loss",
          "[recovery]") {
  const ServiceKind kind = GENERATE(from_range(service_kinds()));
  for (const bool of_journal : {false, true}) {
    if (of_journal && !kind.has_journal) continue;
    std::uint64_t sync = 0;
    while (survives_failed_sync(kind, of_journal, sync, 1 + static_cast<int>(sync % 4))) ++sync;
    CHECK(sync > 10);
  }
}

TEST_CASE("failed write: a log that ends before its replayed frames is damaged", "[recovery]") {
  detail::Survey found;
  detail::TailSegment& segment = found.tail.emplace_back();
  segment.meta.id = 7;
  segment.scan.end.position = {8192};
  segment.chained = GENERATE(true, false);
  const Position replayed{GENERATE(8192u, 8256u)};
  detail::require_replayed(found, {1, {{7, replayed}, {8, {1u << 20}}}});
  CHECK(found.lost.empty() == (segment.chained && replayed == Position{8192}));
}

// A file of two pages, of which the first was written, after a failed sync of both.
struct FailedFile {
  FailedFile() {
    file->allocate(8192).value();
    file->write_at({0}, bytes("old")).value();
    file->sync().value();
    disk->inject({.ops = {StorageOp::sync}});
    write();
    REQUIRE_FALSE(file->sync());
  }

  void write() const {
    for (const Position page : {Position{0}, Position{4096}})
      file->write_at(page, bytes("new")).value();
  }

  bool is_stored(Position page) const {
    return detail::check_pages(*file, page, bytes("new")).has_value();
  }

  std::shared_ptr<FaultyStorage> disk = new_disk();
  std::unique_ptr<StorageFile> file = disk->open("file", OpenMode::create).value();
};

TEST_CASE("failed write: a page that was never written stays blank until it leaves the cache",
          "[storage]") {
  const FailedFile failed;
  auto mapping = failed.file->map(8192, MapMode::read).value();
  failed.file->drop_cache();
  failed.write();
  failed.file->sync().value();
  CHECK(failed.is_stored({0}));
  CHECK_FALSE(failed.is_stored({4096}));

  SECTION("by a direct write") { detail::renew_pages(*failed.file, {0}, {8192}).value(); }
  SECTION("by a truncation") { failed.file->resize(4096).value(); }
  SECTION("without the mapping") {
    mapping.reset();
    failed.file->drop_cache();
  }
  failed.write();
  failed.file->sync().value();
  CHECK(failed.is_stored({4096}));
}

TEST_CASE("failed write: without direct I/O, a write that the disk lacks is an error",
          "[storage]") {
  const FailedFile failed;
  auto mapping = failed.file->map(8192, MapMode::read).value();
  ForwardingFile wrapped(failed.disk->open("file", OpenMode::write).value());
  CHECK(fails_with(detail::restore_range(wrapped, {4100}, bytes("more")), std::errc::io_error));
  mapping.reset();
  detail::restore_range(wrapped, {4100}, bytes("more")).value();
  CHECK(detail::check_pages(wrapped, {4096}, bytes(std::string(4, '\0') + "more")));
}

TEST_CASE("failed write: a log that is salvaged after a failed truncation can be read", "[log]") {
  const auto disk = new_disk();
  const auto replicator = std::make_shared<LoneReplicator>();
  replicator->agrees = false;
  Options options = small_log();
  options.replicator = replicator;
  Log log = Log::open(disk, options).value();
  const std::string value(800, 'x');
  for (int i = 0; i < 6; ++i) log.append({.value = bytes(value)}, {Ack::disk}).value();
  disk->inject({.ops = {StorageOp::sync}, .name = ".log"});
  REQUIRE_FALSE(replicator->log().truncate(2));

  const auto left = disk->copy_after_kill(make_memory_storage()).value();
  for (const char* name : {"MANIFEST", "MANIFEST.2"}) write_file(*left, name, bytes("damaged"));
  REQUIRE(salvage(*left));
  const Log salvaged = Log::open(left, {.access = Access::read_only}).value();
  Reader reader = salvaged.reader({0});
  std::uint64_t records = 0;
  while (reader.advance()) ++records;
  CHECK(reader.status());
  CHECK(records >= 2);
  CHECK(records == salvaged.end_offset().value);
}

}  // namespace
}  // namespace varve::test::failed_write
