// Records that the disk of one replica changed: the others have them.
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "support/catch.hpp"
#include "trio.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"

using namespace varve;
using namespace varve::test;
namespace fs = std::filesystem;

namespace {

// Changes one bit of that text, wherever in a log's segments it is.
void rot(const fs::path& directory, std::string_view text) {
  for (const fs::directory_entry& entry : fs::directory_iterator(directory)) {
    if (!detail::parse_segment_name(entry.path().filename().string())) continue;
    std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
    const std::string all{std::istreambuf_iterator<char>(file), {}};
    const std::size_t at = all.find(text);
    if (at == std::string::npos) continue;
    file.clear();
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(text[0] ^ 4));
    return;
  }
  FAIL("no segment has " << text);
}

// Makes the first sector after a segment's header unreadable: its begin, and the first entries.
void spoil_begin(const fs::path& directory) {
  for (const fs::directory_entry& entry : fs::directory_iterator(directory)) {
    if (!detail::parse_segment_name(entry.path().filename().string())) continue;
    std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(detail::segment_header_bytes);
    file << std::string(512, '\x5a');
    return;
  }
}

// Replaces a directory by what it was when its process was killed just now.
void kill(Machine& machine) {
  const TempDir killed;
  constexpr auto all = fs::copy_options::recursive | fs::copy_options::overwrite_existing;
  fs::copy(machine.directory.path(), killed.path(), all);
  machine.stop();
  fs::remove_all(machine.directory.path());
  fs::copy(killed.path(), machine.directory.path(), all);
}

// Appends 40 values, and returns a follower that has them.
Machine& follower_with_values(Trio& trio, std::vector<std::string>& values) {
  for (int i = 0; i < 40; ++i) trio.append(values.emplace_back("value " + std::to_string(i) + "."));
  Machine& leader = trio.leader();
  Machine& follower = trio.members[&leader == &trio.members[0] ? 1 : 0];
  REQUIRE(comes_true([&] { return has(follower, {39}); }));
  return follower;
}

}  // namespace

TEST_CASE("raft: what a replica's disk changed is replaced by what the others have",
          "[raft][damage]") {
  Trio trio;
  std::vector<std::string> expected;
  Machine& follower = follower_with_values(trio, expected);
  const auto reopen = [&] {
    follower.start();
    follower.open({.founders = trio.founders});
  };
  std::uint64_t damaged = 1;

  SECTION("while it runs") { rot(follower.directory.path(), "value 17."); }
  SECTION("after it was closed") {
    follower.stop();
    rot(follower.directory.path(), "value 17.");
    rot(follower.directory.path(), "value 30.");
    damaged = 2;
    reopen();
  }
  SECTION("after it was killed") {
    kill(follower);
    rot(follower.directory.path(), "value 17.");
    reopen();
  }
  REQUIRE(comes_true([&] { return follower.log->replication().repaired == damaged; }));
  const Offset last = trio.append(expected.emplace_back("afterwards"));
  REQUIRE(comes_true([&] { return has(follower, last); }));
  CHECK(read_values(*follower.log, {0}) == expected);
}

TEST_CASE("raft: a segment may be damaged where it begins", "[raft][damage]") {
  Trio trio;
  std::vector<std::string> expected;
  Machine& follower = follower_with_values(trio, expected);
  enum When : int { while_it_runs, closed, killed };
  const When when = GENERATE(while_it_runs, closed, killed);
  CAPTURE(when);
  if (when == closed) follower.stop();
  if (when == killed) kill(follower);
  spoil_begin(follower.directory.path());
  if (when != while_it_runs) {
    follower.start();
    follower.open({.founders = trio.founders});
  }
  const Offset last = trio.append(expected.emplace_back("afterwards"));
  REQUIRE(comes_true([&] { return has(follower, last); }));
  REQUIRE(comes_true([&] {
    Reader reader = follower.log->reader({0});
    std::vector<std::string> values;
    for (const RecordView& record : reader) values.emplace_back(text(*record.value));
    return values == expected;
  }));
  // A repair is counted after its sync, when readers already see it.
  CHECK(comes_true([&] { return follower.log->replication().repaired > 0; }));
}
