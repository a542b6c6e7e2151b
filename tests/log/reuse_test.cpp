// Options::reuse_segments: what becomes of the files of deleted segments.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <thread>

#include "support/child.hpp"
#include "support/comes_true.hpp"
#include "support/lone_replica.hpp"
#include "support/reusing_log.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/journal.hpp"
#include "varve/log_store.hpp"

namespace varve::test {
namespace {

// The first record of a known log is "record 0", and this one is near the end of its first segment.
constexpr std::string_view late_in_first_segment = "record 96";

bool active_is_reused(const Log& log, StorageBackend& storage) {
  return header_of(copy_files(storage).at(log.segments().back().file)).is_reused();
}

// Some file systems, such as overlayfs, cannot tell who else has a file.
bool finds_other_users(StorageBackend& storage) {
  const bool finds =
      storage.open(".probe", OpenMode::create).value()->resize_if_exclusive(0).has_value();
  REQUIRE(storage.remove(".probe"));
  return finds;
}

TEST_CASE("reuse: a trimmed log overwrites its dropped files", "[log][reuse]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, reusing());
  const Ack ack = GENERATE(Ack::os, Ack::disk);
  continue_in_reused_file(log);
  for (int round = 0; round < 6; ++round) {
    REQUIRE(active_is_reused(log, *storage));
    drop_first(log);
    append_until_roll(log, ack);
    REQUIRE(read_back(log).exact());
    const auto checked = verify(*storage).value();
    CHECK(checked.intact());
    CHECK(checked.torn.empty());
  }
  REQUIRE(log.close());
  CHECK(free_names(*storage).empty());
  // As in any other file, only zeros follow the frames.
  const Files files = copy_files(*storage);
  for (const std::string& name : segment_names(files))
    CHECK(detail::all_zero(
        Bytes(files.at(name)).subspan(frames_of(files.at(name)).back().end.value)));
}

TEST_CASE("reuse: it needs the option, or large segments", "[log][reuse]") {
  const auto storage = make_memory_storage();
  Options options = small_options();
  const bool is_large = GENERATE(false, true);
  if (is_large) options.segment_bytes = 1U << 20U;
  const bool is_off = GENERATE(false, true);
  if (is_off) options.reuse_segments = false;
  Log log = open_log(storage, options);
  fill_segments(log, 2);
  drop_first(log);
  fill_segments(log, 2);
  CHECK(active_is_reused(log, *storage) == (is_large && !is_off));
}

TEST_CASE("reuse: a kill leaves no torn tail, and damage is still a loss", "[log][reuse]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, reusing());
  continue_in_reused_file(log);
  append_known(log, log.end_offset().value + GENERATE(0U, 3U), Ack::os);
  Files files = copy_files(*storage);
  std::vector<std::byte>& active = files.at(log.segments().back().file);
  const std::vector<FoundFrame> frames = frames_of(active);
  REQUIRE(!detail::all_zero(Bytes(active).subspan(frames.back().end.value)));

  Options strict = reusing(small_options(2));
  strict.recovery = Recovery::fail_on_any_damage;
  const auto killed = memory_with(files);
  const Log recovered = open_log(killed, strict);
  CHECK(recovered.end_offset() == log.end_offset());
  CHECK(read_back(recovered).exact());
  CHECK_FALSE(any_file_holds(*killed, late_in_first_segment));

  SECTION("an incomplete last header is a torn tail") {
    flip_bit(active, 8 * frames.back().position.value);
    CHECK(open_log(memory_with(files), reusing()).recovery().torn.size() == 1);
  }
  SECTION("a damaged durable frame is a loss") {
    const FoundFrame& frame = frames.at(frames.size() - 2);
    scribble(active, frame.position.value, frame.end.value, 1);
    CHECK(fails_with(Log::open(memory_with(files), reusing()), Errc::corrupt, {"are lost"}));
  }
}

TEST_CASE("reuse: a journal's replay leaves no torn tail", "[log][reuse]") {
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  Options options = reusing();
  options.journal =
      varve::Journal::open(make_memory_storage(), {.background = Background::manual}).value();
  Log log = open_log(disk, options);
  continue_in_reused_file(log);
  while (log.segments().back().bytes < 10'000)
    append_known(log, log.end_offset().value + 1, Ack::disk);
  const auto medium = make_memory_storage();
  REQUIRE(disk->copy_medium({.keep = 0}, *medium));
  REQUIRE_FALSE(
      any_file_holds(*medium, "record " + std::to_string((log.end_offset().value - 1) / 8 * 8)));

  options.access = Access::read_only;
  const Log replayed = open_log(medium, options);
  CHECK(replayed.end_offset() == log.end_offset());
  CHECK(replayed.recovery().torn.empty());
}

TEST_CASE("reuse: an old header that matches its checksum by chance is ignored", "[log][reuse]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, reusing());
  continue_in_reused_file(log);
  Files files = copy_files(*storage);
  std::vector<std::byte>& active = files.at(log.segments().back().file);
  const Position at{12'000};
  detail::store_header_words(
      active.data() + at.value,
      detail::open_header({.base_offset = 7}, 0, header_of(active).salt, at));
  CHECK(open_log(memory_with(files), reusing()).recovery().torn.empty());
}

TEST_CASE("reuse: no file has old frames above the log's end", "[log][reuse]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, reusing());
  continue_in_reused_file(log);
  drop_first(log);
  const bool is_lower = GENERATE(false, true);
  REQUIRE(restart_at(log, is_lower ? Offset{0} : log.end_offset()));
  for (int segment = 0; segment < 2; ++segment) {
    append_until_roll(log);
    CHECK(active_is_reused(log, *storage) == !is_lower);
  }
}

TEST_CASE("reuse: a file that another user has never changes", "[log][reuse]") {
  const TempDir directory;
  const auto storage = open_file_storage(directory.path() / "log", true).value();
  Log log = open_log(storage, reusing());
  while (log.segments().size() < 3) append_until_roll(log);
  REQUIRE(log.tick());
  const auto path = directory.path() / "log" / log.segments().front().file;
  const std::string before = read_file(path);
  const auto churn = [&] {
    for (int round = 0; round < 4; ++round) {
      drop_first(log);
      append_until_roll(log);
      REQUIRE(log.tick());
    }
    CHECK(active_is_reused(log, *storage) == finds_other_users(*storage));
  };

  SECTION("a hard link") {
    std::filesystem::create_hard_link(path, directory.path() / "link");
    churn();
    CHECK(read_file(directory.path() / "link") == before);
  }
#ifdef __linux__
  SECTION("pages in a pipe, after the file was closed") {
    std::array<int, 2> ends{};
    REQUIRE(::pipe(ends.data()) == 0);
    const int fd = ::open(path.c_str(), O_RDONLY);
    const ssize_t sent = ::splice(fd, nullptr, ends[1], nullptr, before.size(), 0);
    ::close(fd);
    REQUIRE(sent >= 8192);
    churn();
    std::string received(static_cast<std::size_t>(sent), '\0');
    CHECK(::read(ends[0], received.data(), received.size()) == sent);
    CHECK(before.starts_with(received));
    for (const int end : ends) ::close(end);
  }
#endif
  SECTION("a descriptor or a mapping in another process") {
    const bool keeps_descriptor = GENERATE(false, true);
    Child child([&](const PipeEnd& to_parent, const PipeEnd& from_parent) {
      const int fd = ::open(path.c_str(), O_RDONLY);
      void* const mapped = ::mmap(nullptr, before.size(), PROT_READ, MAP_SHARED, fd, 0);
      if (keeps_descriptor) ::munmap(mapped, before.size());
      if (!keeps_descriptor) ::close(fd);
      to_parent.send(true);
      (void)from_parent.receive<bool>();
      std::string now(before.size(), '\0');
      if (!keeps_descriptor) now.assign(static_cast<const char*>(mapped), now.size());
      if (keeps_descriptor && ::pread(fd, now.data(), now.size(), 0) < 0) return 2;
      return now == before ? 0 : 1;
    });
    REQUIRE(child.output().receive<bool>().has_value());
    churn();
    child.input().send(true);
    CHECK(child.wait() == 0);
  }
}

std::atomic<int> lease_signals{0};

TEST_CASE("reuse: checking for other users sends the application no signal", "[log][reuse]") {
  const TempDir directory;
  Child child([&](const PipeEnd&, const PipeEnd&) {
    for (const int number : {SIGIO, SIGURG}) std::signal(number, [](int) { ++lease_signals; });
    const auto storage = open_file_storage(directory.path(), false).value();
    const auto file = storage->open("file", OpenMode::create).value();
    std::atomic<int> failed_opens{0};
    {
      const std::jthread opener([&](const std::stop_token& stop) {
        while (!stop.stop_requested())
          failed_opens += storage->open("file", OpenMode::read) ? 0 : 1;
      });
      for (int i = 0; i < 20'000; ++i) (void)file->resize_if_exclusive(0);
    }
    return lease_signals == 0 && failed_opens == 0 ? 0 : 1;
  });
  CHECK(child.wait() == 0);
}

TEST_CASE("reuse: deleted records leave the disk within a minute", "[log][reuse]") {
  const auto storage = make_memory_storage();
  const int later_ms = GENERATE(55'000, -1000);
  const auto clock = std::make_shared<SettableEnvironment>(1, 0);
  Options options = reusing();
  options.environment = clock;
  Log log = open_log(storage, options);
  while (log.segments().size() < 2) append_until_roll(log);
  drop_first(log);
  SECTION("in a kept file") { REQUIRE(free_names(*storage).size() == 1); }
  SECTION("in the spare") {
    append_known(log, log.end_offset().value + 70, Ack::os);
    REQUIRE(log.tick());
    REQUIRE(header_of(copy_files(*storage).at("spare.log")).is_reused());
  }
  SECTION("in the active segment") {
    append_until_roll(log);
    REQUIRE(active_is_reused(log, *storage));
  }
  REQUIRE(log.tick());
  REQUIRE(any_file_holds(*storage, late_in_first_segment));
  clock->set(later_ms);
  for (int step = 0; step < 3; ++step) REQUIRE(log.tick());
  CHECK_FALSE(any_file_holds(*storage, late_in_first_segment));
  append_until_roll(log);
  CHECK(read_back(log).exact());
}

TEST_CASE("reuse: a power loss brings no old bytes back to a sealed segment", "[log][reuse]") {
  auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, reusing());
  continue_in_reused_file(log);
  const std::string reused = log.segments().back().file;
  const auto has_old_bytes = [&] {
    return text(copy_files(*storage).at(reused)).find(late_in_first_segment) != std::string::npos;
  };
  REQUIRE(has_old_bytes());
  SECTION("after a roll") { REQUIRE(log.roll()); }
  SECTION("after a roll that a sync has covered") {
    REQUIRE(append_text(log, std::string(small_options().segment_bytes - 4600, 'x'), {Ack::disk}));
    REQUIRE(log.segments().back().file != reused);
    REQUIRE(log.tick());
  }
  SECTION("after a suffix truncation at its end") {
    const Offset end = log.end_offset();
    REQUIRE(append_text(log, std::string(small_options().segment_bytes - 4600, 'x'), {Ack::disk}));
    REQUIRE(log.truncate_suffix(end));
  }
  SECTION("after recovery") {
    storage = storage->copy_after_kill(make_memory_storage()).value();
    REQUIRE(open_log(storage, reusing()).close());
  }
  REQUIRE(storage->cut_power({.keep = 0}));
  CHECK_FALSE(has_old_bytes());
}

TEST_CASE("reuse: four files are kept, and the others shrink in steps", "[log][reuse]") {
  const auto storage = make_memory_storage();
  Options options = reusing();
  options.segment_bytes = 1U << 20U;
  Log log = open_log(storage, options);
  fill_segments(log, 6);
  REQUIRE(log.truncate_prefix(log.segments().back().offsets.begin));
  const std::vector<std::string> names = free_names(*storage);
  REQUIRE(names.size() == 5);
  for (std::uint64_t kib = 768; kib > 0; kib -= 256) {
    REQUIRE(log.tick());
    CHECK(storage->stat(names.back()).value().size == kib << 10U);
  }
  REQUIRE(log.tick());
  CHECK(free_names(*storage) == std::vector(names.begin(), names.end() - 1));

  const auto killed = memory_with(copy_files(*storage));
  CHECK(open_log(killed, options).recovery().unknown_files.empty());
  CHECK(free_names(*killed).empty());
}

TEST_CASE("reuse: the background frees a file that is not kept", "[log][reuse]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, {.segment_bytes = 1U << 20U});
  fill_segments(log, 8);
  REQUIRE(log.truncate_prefix(log.segments().back().offsets.begin));
  CHECK(comes_true([&] { return free_names(*storage).size() <= 4; }));
}

TEST_CASE("reuse: what compaction has replaced is not reused", "[log][reuse]") {
  const auto storage = make_memory_storage();
  Options options = reusing();
  options.compaction.emplace();
  Log log = open_log(storage, options);
  const std::string value(1000, 'x');
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 40; ++i) {
      REQUIRE(log.append({.key = bytes("key"), .value = bytes(value)}, os_ack));
      REQUIRE_FALSE(active_is_reused(log, *storage));
    }
    REQUIRE(log.compact());
    REQUIRE_FALSE(free_names(*storage).empty());
  }
}

TEST_CASE("reuse: kept files count in the size limit", "[log][reuse]") {
  const auto storage = make_memory_storage();
  Options options = reusing();
  options.log_bytes_max = 4 * small_segment;
  Log log = open_log(storage, options);
  for (int round = 0; round < 8; ++round) {
    while (append_text(log, std::string(1000, 'x'))) {
      REQUIRE(log.tick());
      REQUIRE(log.metrics().bytes + free_names(*storage).size() * small_segment <=
              options.log_bytes_max + 8192);
    }
    for (int i = 0; i <= round % 3; ++i) drop_first(log);
  }
}

TEST_CASE("reuse: a power loss brings no free file back to a closed log", "[log][reuse]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, reusing());
  while (log.segments().size() < 3) append_until_roll(log);
  drop_first(log);
  REQUIRE_FALSE(free_names(*storage).empty());
  REQUIRE(log.close());
  REQUIRE(storage->cut_power({.keep = 0}));
  CHECK(free_names(*storage).empty());
}

TEST_CASE("reuse: a replica's truncation blanks only its own entries", "[log][reuse]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  replica.replicator->agrees = false;
  Options options = reusing(replica.options());
  options.segment_bytes = 256U << 10U;
  Log log = open_log(storage, options);
  fill_segments(log, 2);
  const Offset start = log.segments().back().offsets.begin;
  REQUIRE(log.sync());
  replica.log().commit(start);
  replica.log().release({start.value, start});
  REQUIRE(log.truncate_prefix(start));
  fill_segments(log, 2);
  const Offset end = log.end_offset();
  REQUIRE(append_text(log, "overruled"));
  REQUIRE(replica.log().truncate(end.value));

  CHECK_FALSE(any_file_holds(*storage, "overruled"));
  const Files files = copy_files(*storage);
  CHECK_FALSE(detail::all_zero(Bytes(files.at(log.segments().back().file)).subspan(128U << 10U)));
  CHECK(open_log(memory_with(files), LoneReplica().options()).end_offset() == end);
}

}  // namespace
}  // namespace varve::test
