#include "stream/table/replicated_table.hpp"

#include <array>
#include <thread>

#include "replicas.hpp"
#include "support/temp_dir.hpp"
#include "varve/compress/codecs.hpp"

namespace varve::stream {
namespace {

using TableContent = std::map<std::string, std::string>;

struct TableReplica : TableHost {
  std::shared_ptr<ReplicatedTable> table;
  std::mutex mutex;
  TableContent reported;
  std::vector<std::size_t> sizes;  // of `reported`, after each report

  ~TableReplica() { close(); }

  void open(const std::vector<std::string>& founders) {
    reported.clear();
    sizes.clear();
    const auto on_change = [this](const ReplicatedTable::Changes& changes) {
      const std::lock_guard lock(mutex);
      for (const KeyValue& one : changes) {
        reported.erase(one.key);
        if (one.value) reported[one.key] = *one.value;
      }
      sizes.push_back(reported.size());
    };
    table = std::make_shared<ReplicatedTable>(
        context, "_table", ReplicatedTable::Ports{replicate(founders), on_change});
    table->open().value();
  }
  void close() {
    if (table) (void)std::exchange(table, nullptr)->close();
  }
  Log inspect() const {
    Options options{.access = Access::read_only};
    options.codecs = compress::all_codecs();
    return Log::open(context.volume->open("_table", false).value(), options).value();
  }
  TableContent content() {
    const std::lock_guard lock(mutex);
    return reported;
  }
  Status write(Leadership as, ReplicatedTable::Changes changes) const {
    return wait_for<Status>([&](const auto& done) { table->write(as, std::move(changes), done); });
  }
};

struct TableTrio {
  std::vector<std::string> founders;
  std::array<TableReplica, 3> all;

  // In memory, unless there is a `directory`.
  explicit TableTrio(const std::filesystem::path& directory = {}) {
    for (std::size_t i = 0; i < all.size() && !directory.empty(); ++i)
      all.at(i).context.volume = open_file_volume(directory / std::to_string(i)).value();
    for (TableReplica& one : all) founders.push_back(one.node->address());
    for (TableReplica& one : all) one.open(founders);
  }

  std::pair<TableReplica*, Leadership> leader() {
    std::pair<TableReplica*, Leadership> found;
    REQUIRE(comes_true([&] {
      for (TableReplica& one : all)
        if (const auto leads = one.table ? one.table->leadership() : std::nullopt)
          found = {&one, *leads};
      return found.first != nullptr;
    }));
    return found;
  }
  TableReplica& follower() { return leader().first == all.data() ? all[1] : all[0]; }

  void write(const ReplicatedTable::Changes& changes) {
    REQUIRE(comes_true([&] {
      const auto [replica, as] = leader();
      return replica->write(as, changes).ok();
    }));
  }
};

TEST_CASE("replicated table: every replica reports what a leader wrote", "[cluster][table]") {
  TableTrio trio;
  trio.write({{"a", "1"}, {"b", "2"}});
  const auto [first, as] = trio.leader();
  CHECK(trio.follower().write(as, {{"c", "3"}}).code == Errc::not_coordinator);
  CHECK(first->write(as, {{"big", std::string(8u << 20, 'x')}}).code == Errc::message_too_large);

  first->close();
  trio.write({{"a"}, {"d", "4"}});
  first->open(trio.founders);
  const std::uint64_t position = trio.leader().first->table->position();
  for (TableReplica& one : trio.all) {
    REQUIRE(wait_for<Status>([&](const auto& done) {
              one.table->await_position(position, patience, done);
            }).ok());
    CHECK(one.content() == TableContent{{"b", "2"}, {"d", "4"}});
  }
  ReplicatedTable& table = *first->table;
  const auto never =
      wait_for<Status>([&](const auto& done) { table.await_position(position + 9, 1ms, done); });
  CHECK(never.code == Errc::request_timed_out);
}

TEST_CASE("replicated table: a write of unknown outcome ends the leadership", "[cluster][table]") {
  TableTrio trio;
  trio.write({{"a", "1"}});
  const auto [leader, as] = trio.leader();
  for (TableReplica& one : trio.all)
    if (&one != leader) one.close();
  CHECK_FALSE(leader->write(as, {{"a", "2"}}).ok());
  CHECK_FALSE(leader->table->leadership());
  CHECK(leader->table->get("a") == "1");

  for (TableReplica& one : trio.all)
    if (&one != leader) one.open(trio.founders);
  const auto [next, next_as] = trio.leader();
  const std::string outcome = next->table->get("a").value();
  CHECK(leader->write(as, {{"a", "3"}}).code == Errc::not_coordinator);
  trio.write({{"b", "1"}});
  for (TableReplica& one : trio.all)
    CHECK(comes_true([&] { return one.content() == TableContent{{"a", outcome}, {"b", "1"}}; }));
}

TEST_CASE("replicated table: a replica behind the trimmed log reloads in one step",
          "[cluster][table]") {
  constexpr std::size_t keys = 40;
  TableTrio trio;
  TableContent expected;
  ReplicatedTable::Changes initial{{"gone", "soon"}};
  for (std::size_t i = 0; i < keys; ++i) {
    const std::string key = "key" + std::to_string(i);
    initial.push_back({key, expected[key] = std::string(20'000, 'a')});
  }
  trio.write(initial);
  TableReplica& late = trio.follower();
  REQUIRE(comes_true([&] { return late.content().size() == keys + 1; }));
  late.close();
  const bool wiped = GENERATE(false, true);
  if (wiped) late.context.volume->remove("_table").value();

  trio.write({{"gone"}});
  const auto [leader, as] = trio.leader();
  for (int i = 0; i < 4000; ++i)
    leader->table->write(as, {{"key0", std::to_string(i) + std::string(1000, 'b')}}, nullptr);
  for (int i = 0; i < 20; ++i) trio.write({{"key0", expected["key0"] = std::to_string(i)}});
  for (TableReplica& one : trio.all)
    if (&one != &late)
      REQUIRE(comes_true([&] { return one.inspect().start_offset() > Offset{100}; }));
  // A leader that still had the deleted entries in memory would send those instead.
  for (TableReplica& one : trio.all)
    if (&one != &late) one.close();
  for (TableReplica& one : trio.all)
    if (&one != &late) one.open(trio.founders);

  late.open(trio.founders);
  CHECK(comes_true([&] { return late.content() == expected; }));
  late.close();
  CHECK(std::ranges::min(late.sizes) >= keys);
  const Log log = late.inspect();
  CHECK(log.start_offset() > Offset{keys});
  std::string checkpoint;
  for (const RecordView& record : log.reader(log.start_offset()))
    if (!record.key) checkpoint = text(record.value.value());
  REQUIRE(checkpoint.size() == 9);
  CHECK(checkpoint.starts_with(std::string_view("\1\0\0\0\0\0\0", 7)));
}

TEST_CASE("replicated table: a checkpoint ends damage that no replica can repair",
          "[cluster][table]") {
  const test::TempDir directory;  // damaging memory that a scrubber reads would be a data race
  TableTrio trio(directory.path());
  TableContent expected{{"first", "to be damaged"}, {"key", "0"}};
  for (const auto& [key, value] : expected) trio.write({{key, value}});
  for (TableReplica& one : trio.all) REQUIRE(comes_true([&] { return one.content() == expected; }));
  // A replica saves its commit position every 10 s, and can start with damage before that.
  std::this_thread::sleep_for(13s);
  TableReplica& damaged = trio.follower();
  damaged.close();
  for (TableReplica& one : trio.all) {
    const auto folder = one.context.volume->open("_table", false).value();
    const auto file = folder->open(std::string(20, '0') + ".log", OpenMode::write).value();
    std::string stored(one.inspect().segments().front().bytes, '\0');
    file->read_at({0}, std::as_writable_bytes(std::span(stored))).value();
    const std::size_t position = stored.find("to be damaged");
    REQUIRE(position != std::string::npos);
    file->write_at({position}, bytes("x")).value();
  }
  damaged.open(trio.founders);
  CHECK(damaged.content().empty());
  const auto failures = [&] {
    return std::ranges::count(damaged.context.findings.collect(), "replica-failed",
                              &Finding::check);
  };
  CHECK(comes_true([&] { return failures() == 1; }));

  const bool is_elected = GENERATE(false, true);
  if (is_elected) {
    // Of the two that remain, the damaged replica has the longer log.
    TableReplica* const leader = trio.leader().first;
    for (TableReplica& one : trio.all)
      if (&one != leader && &one != &damaged) one.table->go_offline(varve::Errc::failed);
    for (int i = 0; i < 10; ++i) trio.write({{"key", "1"}});
    leader->close();
  }
  for (int i = 0; i < 40; ++i)
    trio.write({{"key", expected["key"] = std::to_string(i) + std::string(100'000, 'b')}});
  CHECK(comes_true([&] { return damaged.content() == expected; }));
  CHECK(failures() == 0);
}

TEST_CASE("replicated table: a replica that goes offline stops leading, and returns",
          "[cluster][table]") {
  TableTrio trio;
  trio.write({{"a", "1"}});
  TableReplica* const failed = trio.leader().first;
  const Leadership ended = trio.leader().second;
  failed->table->go_offline(Error(varve::Errc::failed, "a test"));
  REQUIRE(comes_true([&] { return failed->table->leadership() != ended; }));
  CHECK(failed->write(ended, {{"a", "stale"}}).code == Errc::not_coordinator);
  trio.write({{"b", "2"}});
  CHECK(comes_true([&] { return failed->content() == TableContent{{"a", "1"}, {"b", "2"}}; }));
}

}  // namespace
}  // namespace varve::stream
