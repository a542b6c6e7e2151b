// Checkpoints and skip_to on a log that is not replicated.
#include <array>
#include <set>
#include <stdexcept>
#include <string>

#include "support/checkpoints.hpp"
#include "support/compacting.hpp"
#include "support/temp_dir.hpp"
#include "varve/inspect.hpp"

namespace varve {
namespace {

using namespace test;

struct HundredRecords {
  HundredRecords() { append_until(log, 100); }

  void reopen() {
    REQUIRE(log.close());
    log = open_log(storage);
  }

  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
};

TEST_CASE("checkpoint: it replaces the records below it and the previous one", "[checkpoint]") {
  HundredRecords one;
  CHECK(checkpoint_text(one.log) == "none");
  const std::size_t segments = one.log.segments().size();
  REQUIRE(one.log.checkpoint({40}, bytes("first")));
  auto first = one.log.last_checkpoint().value();
  const CheckpointInfo info = one.log.checkpoint({90}, bytes("second")).value();
  CHECK(info.offset.value == 90);
  CHECK(info.bytes == 6);
  CHECK(one.log.start_offset().value == 90);
  CHECK(one.log.durable_offset().value >= 90);
  CHECK(one.log.segments().size() < segments);
  CHECK(checkpoint_files(*one.storage).size() == 1);

  one.reopen();
  CHECK(first->read_all().value() == "first");
  CHECK(checkpoint_text(one.log) == "90:second");
  CHECK(read_values(one.log, {90}).size() == 10);
  CHECK(verify(*one.storage).value().checkpoint == info);
}

TEST_CASE("checkpoint: a state of any size is read back in pieces of any size", "[checkpoint]") {
  const std::uint64_t size = GENERATE(0u, 1u, 65'535u, 65'536u, 65'537u, 131'072u, 200'000u);
  const std::string state = Random(size).text(size);
  HundredRecords one;
  REQUIRE(one.log.checkpoint({100}, [&](CheckpointWriter& out) {
    for (std::size_t at = 0; at < state.size(); at += 7001)
      REQUIRE(out.write(bytes(std::string_view(state).substr(at, 7001))));
    return Result<void>();
  }));
  one.reopen();
  auto checkpoint = one.log.last_checkpoint().value();
  std::string read;
  std::array<std::byte, 5003> piece{};
  while (const std::size_t filled = checkpoint->read(piece).value())
    read += text(Bytes(piece).first(filled));
  CHECK((read == state));
}

TEST_CASE("checkpoint: a failure to save leaves the log as it was", "[checkpoint]") {
  HundredRecords one;
  REQUIRE(one.log.checkpoint({10}, bytes("old")));
  const std::string large(200'000, 's');
  SECTION("the handler fails") {
    const auto save = [&](CheckpointWriter& out) -> Result<void> {
      REQUIRE(out.write(bytes(large)));
      return Errc::timed_out;
    };
    CHECK(fails_with(one.log.checkpoint({50}, save), Errc::timed_out));
  }
  SECTION("the handler throws") {
    const auto save = [&](CheckpointWriter& out) -> Result<void> {
      REQUIRE(out.write(bytes(large)));
      throw std::runtime_error("no state");
    };
    CHECK_THROWS_AS(one.log.checkpoint({50}, save), std::runtime_error);
  }
  SECTION("the disk is full, and the handler ignores that") {
    one.storage->inject({.ops = {StorageOp::write},
                         .name = ".checkpoint",
                         .after = 2,
                         .error = std::make_error_code(std::errc::no_space_on_device)});
    const auto save = [&](CheckpointWriter& out) {
      (void)out.write(bytes(large));
      return Result<void>();
    };
    CHECK(fails_with(one.log.checkpoint({50}, save), Errc::no_space));
  }
  SECTION("the file cannot be synced") {
    one.storage->inject({.ops = {StorageOp::sync}, .name = ".checkpoint"});
    CHECK(fails_with(one.log.checkpoint({50}, bytes(large)), std::errc::io_error));
  }
  SECTION("the records of the state are truncated meanwhile") {
    const auto save = [&](CheckpointWriter&) {
      REQUIRE(one.log.truncate_suffix({45}));
      append_until(one.log, 100);
      return Result<void>();
    };
    CHECK(fails_with(one.log.checkpoint({50}, save), Errc::offset_out_of_range, {"truncated"}));
  }
  SECTION("the offset is below the start") {
    CHECK(fails_with(one.log.checkpoint({9}, bytes("new")), Errc::offset_out_of_range));
  }
  CHECK(checkpoint_text(one.log) == "10:old");
  CHECK(one.log.start_offset().value == 10);
  CHECK(checkpoint_files(*one.storage).size() == 1);
  CHECK(one.log.checkpoint({50}, bytes("new")));
}

TEST_CASE("checkpoint: a power loss leaves the old one or the new one, with its start",
          "[checkpoint][crash]") {
  const Offset offset{GENERATE(90u, 1000u)};
  HundredRecords one;
  REQUIRE(one.log.checkpoint({10}, bytes("old")));
  REQUIRE(one.log.sync());
  std::uint64_t seed = 0;
  std::set<Offset> starts;
  one.storage->on_call([&](StorageOp op, std::string_view) {
    if (op == StorageOp::read || op == StorageOp::list) return;
    for (int i = 0; i < 16; ++i) {
      const auto state = make_memory_storage();
      REQUIRE(one.storage->copy_medium({++seed}, *state));
      const Log log = open_log(state);
      const bool is_new = log.start_offset() == offset;
      CHECK(checkpoint_text(log) == (is_new ? std::to_string(offset.value) + ":new" : "10:old"));
      starts.insert(log.start_offset());
    }
  });
  REQUIRE(one.log.checkpoint(offset, bytes("new")));
  one.storage->on_call({});
  CHECK(starts == std::set{Offset{10}, offset});
}

TEST_CASE("checkpoint: nothing removes the records after it, or its own end", "[checkpoint]") {
  HundredRecords one;
  REQUIRE(one.log.checkpoint({50}, bytes("state"), {.keep_from = Offset{0}}));
  CHECK(one.log.start_offset().value == 0);
  CHECK(fails_with(one.log.truncate_prefix({51}), Errc::invalid_argument, {"checkpoint"}));
  CHECK(fails_with(one.log.skip_to({500}), Errc::invalid_argument, {"checkpoint"}));
  CHECK(fails_with(one.log.truncate_suffix({49}), Errc::invalid_argument, {"checkpoint"}));
  REQUIRE(one.log.set_retention({.bytes = 1}));
  REQUIRE(one.log.tick());
  CHECK(one.log.start_offset().value > 0);
  CHECK(one.log.start_offset().value <= 50);

  REQUIRE(one.log.remove_checkpoint());
  CHECK(checkpoint_files(*one.storage).empty());
  CHECK(one.log.truncate_prefix({51}));
  one.reopen();
  CHECK(checkpoint_text(one.log) == "none");
}

TEST_CASE("checkpoint: pinned records are removed once the pin moves", "[checkpoint]") {
  HundredRecords one;
  REQUIRE(one.log.pin("export", {20}));
  REQUIRE(one.log.checkpoint({90}, bytes("state")));
  CHECK(one.log.start_offset().value == 20);
  one.reopen();
  REQUIRE(one.log.tick());
  CHECK(one.log.start_offset().value == 20);
  REQUIRE(one.log.unpin("export"));
  REQUIRE(one.log.tick());
  CHECK(one.log.start_offset().value == 90);
}

TEST_CASE("checkpoint: compaction keeps the tombstones after it", "[checkpoint][compact]") {
  Compacting one;
  REQUIRE(put(*one.log, "key", "value"));
  REQUIRE(one.log->roll());
  REQUIRE(one.log->checkpoint({1}, bytes("key=value")));
  REQUIRE(put(*one.log, "key", std::nullopt));
  REQUIRE(put(*one.log, "other", "value"));
  REQUIRE(one.log->roll());
  const auto compact_twice = [&] {
    REQUIRE(one.log->compact());
    one.pass_time(2 * delete_retention_ms);
    REQUIRE(one.log->compact());
  };
  compact_twice();
  CHECK(offsets_of(*one.log) == std::vector<std::uint64_t>{1, 2});

  REQUIRE(one.log->checkpoint({3}, bytes("other=value"), {.keep_from = Offset{0}}));
  compact_twice();
  CHECK(offsets_of(*one.log) == std::vector<std::uint64_t>{2});
  CHECK(fails_with(one.log->checkpoint({1}, bytes("key=value")), Errc::invalid_argument));
}

TEST_CASE("checkpoint: a log continues beyond its end", "[checkpoint]") {
  const bool with_state = GENERATE(false, true);
  const TempDir directory;
  Log log = open_log(directory.path());
  append_until(log, GENERATE(0u, 100u));
  const Log tailer = open_log(directory.path(), read_only());
  Reader behind = log.reader({0});
  if (with_state)
    REQUIRE(log.checkpoint({1000}, bytes("state")));
  else
    REQUIRE(log.skip_to({1000}));
  CHECK(log.start_offset().value == 1000);
  CHECK(log.end_offset().value == 1000);
  CHECK(fails_with(behind.next(), Errc::offset_out_of_range));
  CHECK(append_text(log, "next").value().value == 1000);

  const std::string expected = with_state ? "1000:state" : "none";
  CHECK(checkpoint_text(tailer) == expected);
  CHECK(read_values(tailer, {1000}) == std::vector<std::string>{"next"});
  REQUIRE(log.close());
  log = open_log(directory.path());
  CHECK(checkpoint_text(log) == expected);
  CHECK(read_values(log, log.start_offset()) == std::vector<std::string>{"next"});
  CHECK(verify(directory.path()).value().intact());
}

TEST_CASE("checkpoint: one beyond the end never drops what keep_from keeps", "[checkpoint]") {
  HundredRecords one;
  CHECK(fails_with(one.log.checkpoint({200}, bytes("state"), {Offset{99}}), Errc::invalid_argument,
                   {"keep_from", "ends at 100"}));
  const auto append_meanwhile = [&](CheckpointWriter&) {
    append_until(one.log, 101);
    return Result<void>();
  };
  CHECK(fails_with(one.log.checkpoint({200}, append_meanwhile, {Offset{100}}),
                   Errc::invalid_argument));
  CHECK(checkpoint_files(*one.storage).empty());
  CHECK(read_values(one.log, {0}).size() == 101);
  REQUIRE(one.log.checkpoint({200}, bytes("state"), {Offset{101}}));
  one.reopen();
  CHECK(checkpoint_text(one.log) == "200:state");
}

TEST_CASE("checkpoint: skip_to within the log truncates the prefix", "[checkpoint]") {
  HundredRecords one;
  REQUIRE(one.log.skip_to({60}));
  REQUIRE(one.log.skip_to({10}));
  CHECK(read_values(one.log, one.log.start_offset()).size() == 40);
  CHECK(fails_with(one.log.skip_to(offset_max + 1), Errc::offset_out_of_range));
  Log reader = open_log(one.storage, read_only());
  CHECK(fails_with(reader.skip_to({200}), Errc::read_only));
  CHECK(fails_with(reader.checkpoint({70}, bytes("state")), Errc::read_only));
}

TEST_CASE("checkpoint: read_all allocates the rest of the state at once", "[log][checkpoint]") {
  Log log = open_log(make_memory_storage());
  const std::string state(1'100'000, 's');
  REQUIRE(log.checkpoint({0}, [&](CheckpointWriter& out) { return out.write(bytes(state)); }));
  CheckpointReader reader = log.last_checkpoint().value().value();
  std::vector<std::byte> first(GENERATE(0u, 500'000u));
  REQUIRE(reader.read(first).value() == first.size());
  const std::string rest = reader.read_all().value();
  CHECK(rest.size() == state.size() - first.size());
  CHECK(rest.capacity() < rest.size() + 64);
}

}  // namespace
}  // namespace varve
