#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "support/comes_true.hpp"
#include "support/fork.hpp"
#include "support/log_tools.hpp"
#include "support/paths.hpp"
#include "support/storage_files.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace reader_pin_tests {

using namespace std::chrono_literals;

Options queue_options() {
  Options options = small_log();
  options.retention.bytes = 1;
  options.reader_pins = true;
  return options;
}

Offset position(const Log& log) { return log.find_pin("a/b").value().value().offset; }

struct Shared {
  Shared() {
    fill_segments(writer, 6);
    REQUIRE(writer.roll());
  }
  Offset trimmed_start() {
    REQUIRE(writer.tick());
    return writer.start_offset();
  }
  std::string pin_file() const {
    for (const FileEntry& entry : storage->list().value())
      if (entry.name.ends_with(".pin")) return entry.name;
    return {};
  }

  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<SettableEnvironment> clock = std::make_shared<SettableEnvironment>();
  Log writer = open_log(storage, [this] {
    Options options = queue_options();
    options.environment = clock;
    options.epoch = CopyEpoch::next;  // the golden files have epoch 1
    return options;
  }());
  Log reader = open_log(storage, read_only({.environment = clock}));
};

TEST_CASE("reader pins: bind a later writer that omits the option", "[log][pin]") {
  Shared log;
  REQUIRE(log.writer.close());
  REQUIRE(log.reader.pin("a/b", {20}));
  Options options = queue_options();
  options.reader_pins = false;
  log.writer = open_log(log.storage, options);
  CHECK(log.writer.recovery().unknown_files.empty());
  CHECK(log.trimmed_start() <= Offset{20});
  CHECK(fails_with(log.reader.pin("a/b", {0}), Errc::offset_out_of_range));
  CHECK(fails_with(log.reader.pin("a/b", {999}), Errc::offset_out_of_range));
  CHECK(fails_with(log.reader.pin("", {20}), Errc::invalid_argument));
  CHECK(position(log.writer) == Offset{20});
  REQUIRE(log.reader.unpin("a/b"));
  CHECK(log.trimmed_start() > Offset{20});
}

TEST_CASE("reader pins: share their names and expiry with the writer's", "[log][pin]") {
  Shared log;
  REQUIRE(log.writer.pin("a/b", {0}, {.expire_after = 1s}));
  CHECK(log.reader.pin("a/b", {20}).value().expire_after == 1s);
  CHECK(log.writer.pins().value().size() == 1);
  CHECK(log.trimmed_start() > Offset{0});
  CHECK(fails_with(log.reader.unpin("a/b"), Errc::read_only, {"in the writer"}));
  REQUIRE(log.writer.pin("a/b", {21}));
  CHECK(position(log.reader) == Offset{21});
  REQUIRE(log.reader.pin("a/b", {22}));
  log.clock->set(2'000'000);
  CHECK(log.trimmed_start() > Offset{22});
  REQUIRE(log.writer.unpin("a/b"));
  CHECK(log.reader.pins().value().empty());
}

TEST_CASE("reader pins: hold back a checkpoint, and are in a snapshot", "[log][pin]") {
  Shared log;
  REQUIRE(log.reader.pin("a/b", {20}));
  REQUIRE(log.writer.checkpoint({40}, bytes("state")));
  CHECK(log.trimmed_start() <= Offset{20});
  const auto copy = make_memory_storage();
  REQUIRE(log.writer.snapshot(*copy));
  Log restored = open_log(copy, read_only());
  CHECK(position(restored) == Offset{20});
  CHECK(restored.pin("a/b", {30}));
}

TEST_CASE("reader pins: retention does not follow a move that is not durable", "[log][pin]") {
  Shared log;
  REQUIRE(log.reader.pin("a/b", {0}));
  log.storage->inject({.ops = {StorageOp::sync}, .name = ".pin"});
  REQUIRE(fails_with(log.reader.pin("a/b", {40}), std::errc::io_error));
  CHECK(log.trimmed_start() == Offset{0});
  CHECK(position(log.reader) == Offset{0});  // so the reader will move it again
}

TEST_CASE("reader pins: move back after a power loss, also before the writer restarts",
          "[log][pin]") {
  Shared log;
  const Offset durable = append_text(log.writer, "kept", {.ack = Ack::disk}).value() + 1;
  const Offset seen = append_text(log.writer, "lost", {.ack = Ack::os}).value() + 1;
  REQUIRE(log.reader.pin("a/b", seen));
  const auto storage = make_memory_storage();
  REQUIRE(log.storage->copy_medium({.keep = 0}, *storage));
  const Log reader = open_log(storage, read_only());
  REQUIRE(reader.end_offset() == durable);
  const Offset resumed = position(reader);
  CHECK(reader.pins().value().at(0).offset == durable);
  Log writer = open_log(storage, queue_options());
  for (const char* value : {"first", "second"}) REQUIRE(append_text(writer, value));
  REQUIRE(comes_true([&] { return reader.end_offset() == writer.end_offset(); }));
  CHECK(read_values(reader, resumed) == std::vector<std::string>{"first", "second"});
}

TEST_CASE("reader pins: a reader that lags behind shows the pins of others", "[log][pin]") {
  Shared log;
  const Offset end = append_text(log.writer, "new").value() + 1;
  REQUIRE(log.writer.pin("a/b", end));
  CHECK(position(log.reader) == end);
}

TEST_CASE("reader pins: a pin that retention has missed is refused", "[log][pin]") {
  struct WithWriter final : ForwardingStorage {
    using ForwardingStorage::ForwardingStorage;
    bool has_running_writer() const override { return asked = true; }
    mutable std::atomic<bool> asked{false};
  };
  Shared log;
  const auto storage = std::make_shared<WithWriter>(log.storage);
  Log reader = open_log(storage, read_only());
  storage->asked = false;
  std::future<Result<NamedPin>> pinned;
  log.storage->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::write || !name.starts_with("MANIFEST") || pinned.valid()) return;
    pinned = std::async(std::launch::async, [&] { return reader.pin("a/b", {0}); });
    CHECK(comes_true([&] { return storage->asked.load(); }));
  });
  CHECK(log.trimmed_start() > Offset{0});
  CHECK(fails_with(pinned.get(), Errc::offset_out_of_range));
  log.storage->on_call({});
  CHECK(reader.pins().value().empty());
}

TEST_CASE("reader pins: damage stops retention until it is repaired", "[log][pin]") {
  Shared log;
  REQUIRE(log.reader.pin("a/b", {20}));
  const std::string file = log.pin_file();
  REQUIRE(log.storage->flip_bit(file, 400));
  CHECK(position(log.reader) == Offset{20});
  REQUIRE(log.storage->flip_bit(file, 8 * 4096 + 400));
  CHECK(fails_with(log.writer.tick(), Errc::corrupt, {file}));
  CHECK(log.writer.start_offset() == Offset{0});
  REQUIRE(log.writer.close());
  CHECK(verify(*log.storage).value().damage.at(0).file == file);
  if (GENERATE(false, true))
    REQUIRE(log.reader.pin("a/b", {20}));
  else
    REQUIRE(salvage(*log.storage));
  CHECK(verify(*log.storage).value().damage.empty());
}

TEST_CASE("reader pins: version 1 of the file is written byte for byte", "[log][golden]") {
  Shared log;
  REQUIRE(log.reader.pin("a/b", {20}, {.expire_after = 24h}));
  const std::string file = log.pin_file();
  const Files files = copy_files(*log.storage);
  CHECK(std::string(text(files.at(file))) == read_file(tests_dir / "golden" / "pins-v1" / file));
}

TEST_CASE("reader pins: a removal is written byte for byte", "[log][golden]") {
  Shared log;
  REQUIRE(log.writer.pin("a/b", {20}));
  REQUIRE(log.reader.remove_reader("a/b"));
  const Files files = copy_files(*log.storage);
  CHECK(std::string(text(files.at(log.pin_file()))) ==
        read_file(tests_dir / "golden" / "pins-v1" / "removed.pin"));
}

// Reopens the log after each batch of records, as a restarted consumer does.
bool consume(const std::filesystem::path& path, Offset end) {
  for (Offset next; next < end;) {
    auto log = Log::open(path, read_only({.background = Background::manual, .open_timeout = 30s}));
    if (!log || !log->wait(next, 30s)) return false;
    Reader reader = log->reader(position(*log));
    for (const RecordView& record : reader)
      if (record.offset.value != next.value++) return false;
    if (!reader.status() || !log->pin("a/b", next)) return false;
  }
  return true;
}

TEST_CASE("reader pins: a process that starts first drains a bounded log", "[log][pin]") {
  const TempDir parent;
  const auto path = parent.path() / "queue";
  const pid_t child = fork_process();
  if (child == 0) ::_exit(consume(path, {200}) ? 0 : 1);
  CHECK(fails_with(Log::open(path, read_only({.open_timeout = 20ms})),
                   std::errc::no_such_file_or_directory));
  Options options = queue_options();
  options.log_bytes_max = std::uint64_t{3} * small_segment;
  Log log = open_log(path, options);
  REQUIRE(log.pin("a/b", {0}));
  for (int i = 0; i < 200; ++i)
    REQUIRE(append_text(log, std::string(1000, 'x'), {.ack = Ack::os, .room_timeout = 30s}));
  int status = -1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(status == 0);
  CHECK(position(log) == Offset{200});
}

TEST_CASE("reader pins: an offset from before a noticed truncation moves back", "[log][pin]") {
  Shared log;
  Reader reader = log.reader.reader({0});
  while (reader.advance()) {
  }
  const Offset old_end = reader.next_offset();
  REQUIRE(log.writer.truncate_suffix({5}));
  while (log.writer.end_offset() < old_end + 4) REQUIRE(append_text(log.writer, "new"));
  REQUIRE(comes_true([&] { return log.reader.end_offset() == old_end + 4; }));
  CHECK(log.reader.pin("a/b", old_end).value().offset == Offset{5});
  CHECK(log.reader.pin("a/b", old_end + 1).value().offset == old_end + 1);
  CHECK(!reader.advance());
  CHECK(log.reader.pin("a/b", old_end).value().offset == Offset{5});
  SECTION("until the reader seeks") { reader.seek({5}); }
  SECTION("until it is destroyed") { reader = log.reader.reader({5}); }
  CHECK(log.reader.pin("a/b", old_end).value().offset == old_end);
}

}  // namespace reader_pin_tests
}  // namespace varve::test
