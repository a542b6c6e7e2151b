// What was durable once is missed wherever it goes missing later, though no frame may be left that
// proves it.
#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <system_error>
#include <vector>

#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "varve/detail/recovery/recovery.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

TEST_CASE("durable end: what was there when a log was closed is missed after the next crash",
          "[recovery]") {
  const bool replicated = GENERATE(false, true);
  CAPTURE(replicated);
  const auto options = [&] { return replicated ? LoneReplica().options() : small_log(); };
  const auto storage = make_memory_storage();
  {
    Log log = open_log(storage, options());
    for (int i = 0; i < 9; ++i) REQUIRE(append_text(log, "value", {Ack::disk}));
    REQUIRE(log.close());
  }
  Log log = open_log(storage, options());
  REQUIRE(append_text(log, "more", {Ack::disk}));
  Files files = copy_files(*storage);
  std::vector<std::byte>& segment = files.at(segment_names(files).at(0));
  blank(segment, record_frames_of(segment).at(5).position.value, segment.size());
  CHECK(fails_with(Log::open(memory_with(files), options()), Errc::corrupt));
}

TEST_CASE("durable end: records are missed that had their segment to themselves", "[recovery]") {
  const bool first = GENERATE(true, false);
  CAPTURE(first);
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  if (!first) {
    fill_segments(log, 2);
    REQUIRE(log.sync());
    REQUIRE(log.tick());
  }
  for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, "value", {Ack::disk}));
  Files files = copy_files(*storage);
  const std::string name = log.segments().back().file;
  blank(files.at(name), detail::segment_header_bytes, files.at(name).size());
  CHECK(fails_with(Log::open(memory_with(files), small_log()), Errc::corrupt, {name}));
}

TEST_CASE("durable end: a first segment that found no room in the manifest gets there",
          "[recovery][no_space]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  REQUIRE(append_text(log, "one", {Ack::os}));
  storage->inject({.ops = {StorageOp::write},
                   .name = "MANIFEST",
                   .error = std::make_error_code(std::errc::no_space_on_device)});
  REQUIRE(log.sync());
  storage->clear_faults();
  REQUIRE(append_text(log, "two", {Ack::disk}));
  Files files = copy_files(*storage);
  const std::string name = segment_names(files).at(0);
  files.erase(name);
  CHECK(fails_with(Log::open(memory_with(files), small_log()), Errc::corrupt, {name}));
}

TEST_CASE("durable end: a manifest that may not be durable ends the log", "[recovery]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  fill_segments(log, 4);
  REQUIRE(log.sync());
  REQUIRE(log.tick());
  if (GENERATE(false, true)) {
    REQUIRE(log.close());
    log = open_log(storage);
  }
  storage->inject({.ops = {StorageOp::sync},
                   .name = "MANIFEST",
                   .error = std::make_error_code(std::errc::no_space_on_device)});
  REQUIRE(!log.truncate_prefix(log.segments()[2].offsets.begin));
  storage->clear_faults();
  CHECK(fails_with(append_text(log, "x", {Ack::disk}), Errc::failed));
}

TEST_CASE("durable end: a reader syncs the manifest of a killed writer", "[recovery]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  REQUIRE(append_text(log, "x", {Ack::disk}));
  std::shared_ptr<FaultyStorage> killed;
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op == StorageOp::sync && name.starts_with("MANIFEST"))
      killed = storage->copy_after_kill(make_memory_storage()).value();
  });
  REQUIRE(log.skip_to({100}));
  storage->on_call({});
  REQUIRE(killed);
  const std::uint64_t generation = detail::load_manifest(*killed).value().value().generation;
  REQUIRE(detail::sync_tail(*killed, Options(), generation).value().value() == 100);
  const auto medium = make_memory_storage();
  REQUIRE(killed->copy_medium({.keep = 0}, *medium));
  CHECK(open_log(medium).end_offset() == Offset{100});
}

TEST_CASE("durable end: recovery changes no byte of a torn tail", "[recovery]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  for (int i = 0; i < 9; ++i)
    REQUIRE(append_text(log, std::string(900, 'x'), {i < 2 ? Ack::disk : Ack::os}));
  Files files = copy_files(*storage);
  const std::string name = segment_names(files).at(0);
  flip_bit(files.at(name), 8 * (4096 + 3000 + 900));
  const auto torn = memory_with(files);
  const Log again = open_log(torn);
  CHECK(again.recovery().torn.size() == 1);
  std::vector<std::byte> before = files.at(name);
  std::vector<std::byte> after = copy_files(*torn).at(name);
  const std::size_t size = std::max(before.size(), after.size());
  before.resize(size);
  after.resize(size);
  CHECK(before == after);
}

TEST_CASE("durable end: each segment's frames are told from those of others", "[recovery]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  fill_segments(log, 3);
  std::vector<std::uint64_t> salts;
  const Files files = copy_files(*storage);
  for (const std::string& name : segment_names(files))
    salts.push_back(detail::load_segment_header(files.at(name).data()).salt);
  std::sort(salts.begin(), salts.end());
  CHECK(salts.size() == 3);
  CHECK(std::adjacent_find(salts.begin(), salts.end()) == salts.end());
}

}  // namespace
}  // namespace varve::test
