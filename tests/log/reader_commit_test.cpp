// What a named reader's commit writes, and what is left of it after a crash.
#include <chrono>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/paths.hpp"
#include "support/storage_files.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test {
namespace reader_commit_tests {

using namespace std::chrono_literals;

constexpr const char* pin_file = "02628852356477027074.pin";  // of the name "a/b"

struct Rig {
  Rig() {
    fill_segments(writer, 4);
    REQUIRE(writer.roll());
  }
  Options options() const {
    Options made = small_log();
    made.environment = clock;
    made.epoch = CopyEpoch::next;  // the golden file has epoch 1
    made.delete_consumed = true;
    made.log_bytes_max = std::uint64_t{8} * small_segment;
    return made;
  }
  Reader open(const NamedReaderOptions& how = {}) { return writer.open_reader("a/b", how).value(); }
  Offset after_power_loss() const {
    const auto medium = make_memory_storage();
    REQUIRE(storage->copy_medium({.keep = 0}, *medium));
    return position(open_log(medium, read_only()));
  }
  static Offset position(const Log& log) { return log.find_pin("a/b").value().value().offset; }

  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<SettableEnvironment> clock = std::make_shared<SettableEnvironment>();
  Log writer = open_log(storage, options());
};

Result<void> finish_job(Reader& reader) {
  REQUIRE(reader.advance());
  return reader.commit();
}

TEST_CASE("reader commit: takes one sync or none, and uses no other file", "[log][named_reader]") {
  Rig rig;
  const Ack ack = GENERATE(Ack::disk, Ack::os);
  Log outside = open_log(rig.storage, read_only(rig.options()));
  Log& log = GENERATE(false, true) ? outside : rig.writer;
  if (GENERATE(false, true)) REQUIRE(rig.open().commit());
  Reader reader = log.open_reader("a/b", {.ack = ack}).value();
  while (reader.next_offset() < Offset{10}) REQUIRE(reader.advance());
  int syncs = 0;
  rig.storage->on_call([&](StorageOp op, std::string_view name) {
    CHECK(name == pin_file);
    syncs += op == StorageOp::sync ? 1 : 0;
  });
  for (std::uint64_t offset = 1; offset <= 10; ++offset) REQUIRE(reader.commit({offset}));
  rig.storage->on_call({});
  CHECK(syncs == (ack == Ack::os ? 0 : 10));
  CHECK(Rig::position(rig.writer) == Offset{10});
  CHECK(rig.after_power_loss() == Offset{ack == Ack::os ? 0U : 10U});
  const auto killed = rig.storage->copy_after_kill(make_memory_storage()).value();
  CHECK(open_log(killed).open_reader("a/b").value().next_offset() == Offset{10});
}

TEST_CASE("reader commit: a torn write leaves the last synced position", "[log][named_reader]") {
  Rig rig;
  const Ack ack = GENERATE(Ack::disk, Ack::os);
  Reader reader = rig.open({.ack = ack});
  for (int job = 0; job < 30; ++job) {
    const Offset synced = rig.after_power_loss();
    const Files before = copy_files(*rig.storage);
    // At the first sync, every sector that the commit has changed so far becomes garbage.
    std::shared_ptr<FaultyStorage> torn;
    rig.storage->on_call([&](StorageOp op, std::string_view) {
      if (op == StorageOp::sync && !torn)
        torn = rig.storage->copy_after_kill(make_memory_storage()).value();
    });
    REQUIRE(finish_job(reader));
    rig.storage->on_call({});
    if (!torn) continue;
    const Files after = copy_files(*torn);
    for (const std::size_t slot : {0U, 4096U})
      if (text(before.at(pin_file)).substr(slot, 512) != text(after.at(pin_file)).substr(slot, 512))
        REQUIRE(torn->flip_bit(pin_file, 8 * slot + 400));
    CHECK(Rig::position(open_log(torn, read_only())) == synced);
  }
}

TEST_CASE("reader commit: deletion follows only what is synced", "[log][named_reader]") {
  Rig rig;
  const Ack ack = GENERATE(Ack::disk, Ack::os);
  Reader reader = rig.open({.ack = ack});
  const Offset first_end = rig.writer.segments().front().offsets.end;
  while (reader.next_offset() + 1 < first_end) REQUIRE(finish_job(reader));
  rig.storage->inject({.ops = {StorageOp::sync}, .name = ".pin"});
  CHECK(fails_with(finish_job(reader), std::errc::io_error));
  REQUIRE(rig.writer.tick());
  CHECK(rig.writer.start_offset() == Offset{0});
  REQUIRE(reader.commit());
  while (rig.writer.tick() && reader.advance()) {
    CHECK(rig.after_power_loss() >= rig.writer.start_offset());
    const std::uint64_t syncs = rig.storage->calls(StorageOp::sync);
    REQUIRE(reader.commit());
    CHECK(rig.storage->calls(StorageOp::sync) - syncs <= 1);  // also at the end of a segment
  }
  CHECK(rig.writer.start_offset() == rig.writer.end_offset());
}

TEST_CASE("reader commit: frees segments after a truncation has lowered the position",
          "[log][named_reader]") {
  Rig rig;
  const Offset end = rig.writer.end_offset();
  {
    Reader reader = rig.open({.ack = Ack::os});
    reader.seek(end);
    REQUIRE(reader.commit());
  }
  REQUIRE(rig.writer.truncate_suffix(Offset{1}));
  while (rig.writer.end_offset() < end) REQUIRE(append_text(rig.writer, "refill"));
  REQUIRE(rig.writer.roll());

  // The file still has `end`, from an earlier epoch, so this commit seems to move nothing.
  Reader reader = rig.open({.ack = Ack::os});
  REQUIRE(reader.next_offset() == Offset{1});
  while (reader.next_offset() < end) REQUIRE(reader.advance());
  REQUIRE(reader.commit());
  REQUIRE(rig.writer.tick());
  CHECK(rig.writer.start_offset() == end);
}

TEST_CASE("reader commit: an unsynced one is synced when the reader rests", "[log][named_reader]") {
  Rig rig;
  const Offset start = rig.writer.end_offset();
  REQUIRE(append_text(rig.writer, "job", {.ack = Ack::disk}));
  std::optional<Reader> reader = rig.open({.start = start, .ack = Ack::os});
  REQUIRE(finish_job(*reader));
  REQUIRE(rig.after_power_loss() == start);
  SECTION("destroyed") { reader.reset(); }
  SECTION("waiting") {
    rig.clock->set(1'001'000);
    CHECK(!reader->wait(0ms).value());
  }
  SECTION("opened after a kill") {
    rig.storage = rig.storage->copy_after_kill(make_memory_storage()).value();
    CHECK(open_log(rig.storage, read_only()).open_reader("a/b"));
  }
  CHECK(rig.after_power_loss() == start + 1);
}

TEST_CASE("reader commit: survives a move back, a pin and a damaged copy", "[log][named_reader]") {
  Rig rig;
  Reader reader = rig.open();
  for (int job = 0; job < 5; ++job) REQUIRE(finish_job(reader));
  SECTION("a move back") {
    REQUIRE(reader.commit({2}));
    CHECK(rig.after_power_loss() == Offset{2});
  }
  SECTION("a pin of the writer") { REQUIRE(rig.writer.pin("a/b", {9})); }
  SECTION("a pin of another process") {
    REQUIRE(open_log(rig.storage, read_only()).pin("a/b", {9}));
  }
  SECTION("a damaged copy") {
    REQUIRE(rig.storage->flip_bit(pin_file, 8 * 4096 + 400));
    CHECK(Rig::position(rig.writer) == Offset{4});
  }
  REQUIRE(finish_job(reader));
  CHECK(rig.after_power_loss() == Offset{6});
}

TEST_CASE("reader commit: unsynced ones read the file once, and notice every change to it",
          "[log][named_reader]") {
  const TempDir directory;
  const std::filesystem::path path = directory.path() / pin_file;
  struct CountingFile final : ForwardingFile {
    CountingFile(std::unique_ptr<StorageFile> file, int& count)
        : ForwardingFile(std::move(file)), reads(count) {}
    Result<std::size_t> read_at(Position position, std::span<std::byte> out) const override {
      ++reads;
      return ForwardingFile::read_at(position, out);
    }
    int& reads;
  };
  struct CountingStorage final : ForwardingStorage {
    using ForwardingStorage::ForwardingStorage;
    Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
      ++opens;
      auto file = ForwardingStorage::open(name, mode);
      if (file && name == pin_file) *file = std::make_unique<CountingFile>(std::move(*file), reads);
      return file;
    }
    int opens = 0;
    int reads = 0;
  };
  const auto storage =
      std::make_shared<CountingStorage>(open_file_storage(directory.path(), true).value());
  Log log = open_log(storage);
  for (int job = 0; job < 10; ++job) REQUIRE(append_text(log, "job"));
  Reader reader = log.open_reader("a/b", {.ack = Ack::os}).value();
  storage->opens = storage->reads = 0;
  for (int job = 0; job < 5; ++job) REQUIRE(finish_job(reader));
  CHECK(storage->opens == 1);
  CHECK(storage->reads == 1);
  SECTION("a pin") { REQUIRE(open_log(directory.path(), read_only()).pin("a/b", {9})); }
  SECTION("its deletion") { std::filesystem::remove(path); }
  SECTION("its replacement by a copy") {
    const std::string content = read_file(path);
    std::filesystem::remove(path);
    write_file(path, content);
  }
  SECTION("the loss of its second page") { std::filesystem::resize_file(path, 4096); }
  SECTION("a change of one byte") {
    const auto file = open_file_storage(directory.path(), false).value();
    const std::uint64_t at = GENERATE(0U, 83U, 4096U, 4179U);  // the ends of both copies
    std::string byte = read_file(path).substr(at, 1);
    byte[0] ^= 1;
    REQUIRE(file->open(pin_file, OpenMode::write).value()->write_at({at}, bytes(byte)));
  }
  REQUIRE(finish_job(reader));
  CHECK(storage->opens > 1);
  CHECK(Rig::position(open_log(directory.path(), read_only())) == Offset{6});
}

TEST_CASE("reader commit: notices a deletion on a storage without is_named",
          "[log][named_reader]") {
  Rig rig;
  Reader reader = rig.open({.ack = Ack::os});
  for (int job = 0; job < 5; ++job) REQUIRE(finish_job(reader));
  REQUIRE(rig.storage->remove(pin_file));
  REQUIRE(finish_job(reader));
  CHECK(Rig::position(rig.writer) == Offset{6});
}

TEST_CASE("reader commit: revision 1 of the file is written byte for byte", "[log][golden]") {
  Rig rig;
  Reader reader = rig.open();
  for (int job = 0; job < 2; ++job) REQUIRE(finish_job(reader));
  const Files files = copy_files(*rig.storage);
  CHECK(std::string(text(files.at(pin_file))) ==
        read_file(tests_dir / "golden" / "pins-v1" / "committed.pin"));
  CHECK(verify(*rig.storage).value().damage.empty());
}

TEST_CASE("named reader: a refused append reads one reader's file", "[log][named_reader]") {
  Rig rig;
  Reader slow = rig.open();
  for (int i = 0; i < 20; ++i)
    REQUIRE(rig.writer.open_reader("fast" + std::to_string(i), {.start = rig.writer.end_offset()}));
  const std::string job(1000, 'x');
  while (append_text(rig.writer, job)) {
  }
  REQUIRE(finish_job(slow));
  rig.storage->on_call([&](StorageOp, std::string_view name) {
    if (name.ends_with(".pin")) CHECK(name == pin_file);
  });
  CHECK(fails_with(append_text(rig.writer, job), Errc::full, {"'a/b'", "offset 1;"}));
  rig.storage->on_call({});
  while (slow.next_offset() < Offset{40}) REQUIRE(finish_job(slow));
  CHECK(append_text(rig.writer, job));
}

TEST_CASE("named reader: a position does not expire while its reader waits",
          "[log][named_reader]") {
  Rig rig;
  Options options = read_only(rig.options());
  options.background = GENERATE(Background::manual, Background::thread);
  Log outside = open_log(rig.storage, options);
  Log& log = GENERATE(false, true) ? outside : rig.writer;
  const Offset end = log.end_offset();
  Reader reader = log.open_reader("a/b", {.start = end, .expire_after = 40ms}).value();
  const auto pass_time = [&] {
    for (const std::int64_t now : {1'000'015, 1'000'030, 1'000'100}) {
      rig.clock->set(now);
      CHECK(comes_true([&] { return log.readers().value().at(0).updated == rig.clock->now(); }));
    }
  };
  SECTION("in wait()") {
    auto waited = std::async(std::launch::async, [&] { return reader.wait(1min); });
    pass_time();
    REQUIRE(append_text(rig.writer, "job"));
    CHECK(waited.get().value());
  }
  SECTION("in watch()") {
    const Watch watch = reader.watch([](const Result<void>&) {}).value();
    pass_time();
  }
  SECTION("between reads that find nothing") {
    rig.clock->set(1'000'100);
    CHECK(!reader.advance());
    CHECK(comes_true([&] { return log.readers().value().at(0).updated == rig.clock->now(); }));
  }
  const NamedPin position = log.readers().value().at(0);
  CHECK(position.offset == end);
  CHECK(!position.expired_at(rig.clock->now()));
}

}  // namespace reader_commit_tests
}  // namespace varve::test
