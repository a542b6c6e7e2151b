// What a file knows of its blocks and its cache on real file systems.
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "varve/varve.hpp"
#include "volumes/volume.hpp"

namespace varve::test::blocks {
namespace {

struct OnExt4WithDataJournal : OnExt4 {
  static constexpr const char* options = "loop,data=journal";
};

TEMPLATE_TEST_CASE("blocks: a file lacks only its holes and its shared blocks", "[no_space][linux]",
                   OnExt4, OnXfs) {
  const Volume volume(TestType{}, 64u << 20);
  if (!volume.is_mounted()) return;
  constexpr std::uint64_t size = 8u << 20;
  const auto storage = open_file_storage(volume.path("files"), true).value();
  const auto file = storage->open("file", OpenMode::create).value();
  const std::string content(size, 'x');
  REQUIRE((file->write_at({0}, bytes(content)) && file->sync()));
  // More extents than one request lists.
  for (std::uint64_t at = 0; at < size; at += size / 64) REQUIRE(file->erase({at}, {at + 8192}));
  const std::string copy =
      "cp '" + volume.path("files/file").string() + "' '" + volume.path("copy").string() + "'";
  const bool is_copied = GENERATE(false, true);  // on XFS with the same blocks
  if (is_copied) REQUIRE(run_shell(copy));
  if (!is_copied) volume.leave(2u << 20);
  REQUIRE(file->allocate(size + 8192));
  volume.fill();
  CHECK(file->allocate(size + 8192));
  CHECK((file->write_at({0}, bytes(content)) && file->sync()));
  CHECK(fails_with(file->allocate(2 * size), Errc::no_space));
}

TEMPLATE_TEST_CASE("blocks: a sent segment never changes", "[reuse][linux]", OnExt4,
                   OnExt4WithDataJournal, OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  const auto storage = open_file_storage(volume.path("log"), true).value();
  Log log = open_log(storage, {.segment_bytes = 1u << 20, .reuse_segments = true});
  while (log.segments().size() < 3) append_next(log).value();
  REQUIRE(log.roll());
  const SegmentInfo first = log.segments().front();
  const bool is_direct = storage->open(first.file, OpenMode::write).value()->has_direct_io();
  CHECK(is_direct == !std::is_same_v<TestType, OnExt4WithDataJournal>);

  std::array<int, 2> ends{};
  std::string sent(32768, '\0');
  std::string received = sent;
  const auto size = static_cast<ssize_t>(sent.size());
  REQUIRE(::pipe(ends.data()) == 0);
  const int fd = ::open(volume.path("log/" + first.file).c_str(), O_RDONLY | O_CLOEXEC);
  REQUIRE(::pread(fd, sent.data(), sent.size(), 0) == size);
  REQUIRE(::splice(fd, nullptr, ends[1], nullptr, sent.size(), 0) == size);
  ::close(fd);
  log.truncate_prefix(first.offsets.end).value();
  while (log.segments().size() < 7) append_next(log).value();
  CHECK(::read(ends[0], received.data(), received.size()) == size);
  CHECK((received == sent));
  for (const int end : ends) ::close(end);
  require_intact(log);
}

TEST_CASE("blocks: without direct I/O, the medium is read, and a file is shortened but not reused",
          "[reuse][linux]") {
  const Volume volume(OnExt4WithDataJournal{});
  if (!volume.is_mounted()) return;
  const auto storage = open_file_storage(volume.path("files"), true).value();
  const auto file = storage->open("file", OpenMode::create).value();
  const std::string content(8192, 'x');
  REQUIRE((file->allocate(65536) && file->write_at({4096}, bytes(content)) && file->sync()));
  std::vector<std::byte> read(16384);
  REQUIRE(file->read_medium({0}, read).value() == read.size());
  CHECK((text(read) == std::string(4096, '\0') + content + std::string(4096, '\0')));
  CHECK_FALSE(file->resize_if_exclusive(65536).has_value());
  CHECK(file->resize_if_exclusive(4096).value());
  CHECK(file->size().value() == 4096);
}

}  // namespace
}  // namespace varve::test::blocks
