// Archives that a restored log has forked.
#include <algorithm>
#include <fstream>

#include "archive_rig.hpp"
#include "support/paths.hpp"
#include "support/temp_dir.hpp"
#include "varve/file_storage.hpp"

namespace varve::test {
namespace {

// An archive with 100 records, and a copy of its log from when it had 30.
struct RestoredRig : ArchiveRig {
  std::shared_ptr<StorageBackend> backup = make_memory_storage();
  Offset pinned{};

  RestoredRig() {
    fill(30);
    pinned = archive.offsets().end;
    log.snapshot(*backup).value();
    fill(70);
    log = Log::open(backup, tiny_segments()).value();
  }

  void append_new(int count) {
    const std::string value(1000, 'n');
    for (int i = 0; i < count; ++i) log.append({.value = bytes(value)}, {Ack::os}).value();
    log.roll().value();
    log.tick().value();
  }
};

// One letter for each record: 'o' for the old history, 'n' for the new one.
std::string letters_of(tier::ArchiveReader reader) {
  std::string letters;
  while (const auto record = reader.next().value())
    letters += text(*record->value) == archived_value(record->offset.value) ? 'o' : 'n';
  return letters;
}

TEST_CASE("archive: an old copy reads none of the records that it never had", "[tier]") {
  RestoredRig rig;
  rig.log.truncate_prefix({28}).value();
  rig.append_new(10);
  const std::string expected = std::string(30, 'o') + std::string(10, 'n');
  CHECK(letters_of(rig.archive.reader({0}, &rig.log)) == expected);
  CHECK(rig.archive.find(archived_time(31), &rig.log).value() == Offset{30});
  CHECK(error_of(rig.archive.push(rig.log)) == Errc::invalid_argument);
}

TEST_CASE("archive: a fork shares the objects before it and keeps those after it", "[tier]") {
  RestoredRig rig;
  const OffsetRange old = rig.archive.offsets();
  CHECK(error_of(rig.archive.fork(old.end + 1)) == Errc::offset_out_of_range);
  tier::Archive forked = rig.archive.fork(rig.pinned).value();
  CHECK(forked.offsets() == OffsetRange{{0}, rig.pinned});
  rig.append_new(20);
  forked.push(rig.log).value();

  const tier::Archive newest = rig.open();
  CHECK(newest.history() == forked.history());
  CHECK(letters_of(newest.reader({0})) == std::string(30, 'o') + std::string(20, 'n'));
  CHECK(newest.verify().value().intact());
  const TempDir dir;
  CHECK(newest.restore(dir.path()).value().offsets == OffsetRange{{0}, {50}});
  CHECK(tier::find_archives(*rig.store).value() == std::vector<std::string>{""});

  const auto histories = newest.histories();
  REQUIRE(histories.size() == 2);
  CHECK(histories[0].offsets == old);
  CHECK(histories[0].shared_end == rig.pinned);
  CHECK(histories[0].abandoned_bytes == newest.abandoned_bytes());
  CHECK(newest.abandoned_bytes() > 60'000);
  rig.archive.refresh().value();
  for (const tier::Archive& first :
       {rig.archive, newest.select(0).value(), rig.open({.history = 0})})
    CHECK(letters_of(first.reader({0})) == std::string(old.size(), 'o'));
  CHECK(error_of(newest.select(7)) == Errc::invalid_argument);
  CHECK(error_of(tier::Archive::open(rig.store, {.history = 7})) == Errc::invalid_argument);
}

TEST_CASE("archive: retention spares abandoned objects, and only prune deletes them", "[tier]") {
  RestoredRig rig;
  const OffsetRange old = rig.archive.offsets();
  tier::Archive forked = rig.archive.fork(rig.pinned).value();
  rig.append_new(100);
  forked.push(rig.log).value();
  forked.truncate_prefix({120}).value();
  const tier::Archive first = rig.open({.history = 0});
  CHECK(first.offsets() == OffsetRange{rig.pinned, old.end});
  CHECK(first.verify().value().intact());
  CHECK(error_of(rig.archive.prune()) == Errc::invalid_argument);

  // A third history, which goes back to the first. The second is not its ancestor.
  tier::Archive third = first.fork(old.end).value();
  const std::uint64_t abandoned = third.abandoned_bytes();
  CHECK(abandoned == forked.bytes());
  third.push(rig.log, {.until = Offset{}, .pin = "", .compare = false}).value();
  CHECK(third.prune().value() == abandoned);
  CHECK(rig.open().histories().size() == 2);
  CHECK(rig.open().abandoned_bytes() == 0);
  CHECK(rig.open().offsets() == first.offsets());
  CHECK(rig.open().verify().value().intact());
}

TEST_CASE("archive: a fork is pending until its first push, and holds up a prune", "[tier]") {
  RestoredRig rig;
  const OffsetRange old = rig.archive.offsets();
  tier::Archive unused = rig.archive.fork(rig.pinned).value();
  CHECK(rig.open().offsets() == old);
  CHECK(rig.open().histories().front().pending);
  CHECK(error_of(unused.prune()) == Errc::invalid_argument);
  CHECK(rig.open().prune().value() == 0);
  CHECK(rig.open().histories().size() == 2);

  tier::Archive forked = rig.open().fork(rig.pinned).value();
  CHECK(forked.history() >> 32 == 2);
  CHECK(forked.push(rig.log, {.until = rig.pinned}).value().segments == 0);
  CHECK(rig.open().history() == forked.history());
  CHECK(std::ranges::none_of(rig.open().histories(), &tier::ArchiveHistory::pending));

  // It needs the objects that the newest history has abandoned.
  const tier::Archive back = rig.open({.history = 0}).fork(old.end).value();
  CHECK(error_of(forked.prune()) == Errc::invalid_argument);
  CHECK(letters_of(back.reader({0})) == std::string(old.size(), 'o'));
}

TEST_CASE("archive: a fork that has lost its record shares nothing", "[tier]") {
  RestoredRig rig;
  rig.append_new(20);
  rig.archive.fork(rig.pinned).value().push(rig.log).value();
  const auto objects = rig.store->list("history_", {}).value();
  const auto record = std::ranges::find_if(
      objects, [](const auto& object) { return object.key.find("/fork_") != std::string::npos; });
  REQUIRE(record != objects.end());
  rig.store->remove(record->key, {}).value();
  CHECK(rig.open().verify().value().damage.at(0).offsets == OffsetRange{{0}, rig.pinned});
}

TEST_CASE("archive: the keys of format version 2 select a history", "[tier][golden]") {
  ArchiveRig rig;
  std::ifstream listing(tests_dir / "tier/golden/v2.txt");
  for (std::string key; std::getline(listing, key);) put_text(*rig.store, key, "").value();
  std::string shown;
  const tier::Archive newest = rig.open();
  for (const tier::ArchiveHistory& one : newest.histories()) {
    shown += fmt::format("{:x} from {}:", one.id, one.offsets.begin.value);
    for (const tier::ArchivedSegment& segment : newest.select(one.id).value().segments())
      shown += fmt::format(" {}", segment.offsets.end.value);
    shown += "\n";
  }
  CHECK(shown == "0 from 12: 20 30\n1000000aa from 12: 20 25 40\n2000000bb from 12: 20 25 33\n");
  const std::uint64_t id = newest.fork({25}).value().history();
  CHECK(id >> 32 == 3);
  const std::string folder = fmt::format("history_{:016x}/", id);
  CHECK(rig.store->list(folder, {}).value().at(0).key ==
        folder + "fork_00000002000000bb_00000000000000000025");
}

}  // namespace
}  // namespace varve::test
