// Power fails before every storage operation of upload, local trim and expiry, on the log's disk
// and on the directory store's.
#include <mutex>

#include "archive_rig.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

constexpr std::uint64_t crash_records = 40;
constexpr Offset crash_expiry{15};

struct CrashState {
  std::shared_ptr<StorageBackend> disk = make_memory_storage();
  std::shared_ptr<StorageBackend> bucket = make_memory_storage();
  bool expiring = false;
};

Options trimming() {
  Options options = tiny_segments();
  options.retention.bytes = 1;
  return options;
}

std::vector<CrashState> collect_crash_states() {
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto bucket = std::make_shared<FaultyStorage>(make_memory_storage());
  std::vector<CrashState> states;
  std::mutex mutex;
  bool armed = false;
  bool expiring = false;
  const auto crash = [&](StorageOp op, std::string_view /*name*/) {
    const std::lock_guard lock(mutex);
    if (!armed || op == StorageOp::read || op == StorageOp::list || op == StorageOp::map) return;
    for (const double keep : {0.0, 0.5, 1.0}) {
      const PowerCut cut{states.size(), keep};
      CrashState& state = states.emplace_back(CrashState{.expiring = expiring});
      disk->copy_medium(cut, *state.disk).value();
      bucket->copy_medium(cut, *state.bucket).value();
    }
  };
  disk->on_call(crash);
  bucket->on_call(crash);
  Log log = Log::open(disk, trimming()).value();
  auto archive = tier::Archive::open(store_on(bucket)).value();
  log.pin(tier::default_pin_name, {0}).value();
  append_archived(log, crash_records);
  armed = true;
  // One segment at a time, so that one thread makes every step.
  for (const SegmentInfo& segment : log.segments()) {
    archive.push(log, {.until = segment.offsets.end}).value();
    log.tick().value();
  }
  REQUIRE(log.start_offset() > Offset{30});
  expiring = true;
  archive.truncate_prefix(crash_expiry).value();
  crash(StorageOp::sync, "");
  armed = false;
  return states;
}

TEST_CASE("archive: no crash during upload or trim loses a record", "[tier][crash]") {
  const std::vector<CrashState> states = collect_crash_states();
  REQUIRE(states.size() > 150);
  for (std::size_t i = 0; i < states.size(); ++i) {
    CAPTURE(i);
    Log log = Log::open(states[i].disk, trimming()).value();
    log.tick().value();
    const auto store = store_on(states[i].bucket);
    auto archive = tier::Archive::open(store, {.read_ahead = 0}).value();
    const Offset start = archive.offsets().begin;
    REQUIRE((start == Offset{0} || (states[i].expiring && start == crash_expiry)));
    auto reader = archive.reader(start, &log);
    REQUIRE(read_archived(reader) == crash_records);

    // The next run finishes the work and leaves nothing extra.
    log.roll().value();
    archive.push(log).value();
    archive.truncate_prefix(crash_expiry).value();
    const VerifyReport report = archive.verify().value();
    REQUIRE(report.intact());
    REQUIRE(report.offsets == OffsetRange{crash_expiry, {crash_records}});
    REQUIRE(store->list("", {}).value().size() == report.segments + 1);
  }
}

}  // namespace
}  // namespace varve::test
