// Reports of damaged batches and objects, on a single node and in a cluster.
#include "site.hpp"

namespace varve::test {
namespace {

// Through a node that may not be the leader.
std::string damage_of(Site& site) {
  const auto described =
      site.nodes.service(site.nodes.size()).ask(stream::DescribePartitions{{{"t", 0}}, false});
  return described.at(0).status.message;
}

std::uint64_t partitions_damaged(Site& site) {
  return site.nodes.service(1).counters().partitions_damaged;
}

void flip_in_segments(const std::filesystem::path& folder, const std::string& padded) {
  for (const auto& entry : std::filesystem::directory_iterator(folder)) {
    std::fstream file(entry.path(), std::ios::binary | std::ios::in | std::ios::out);
    const std::string content(std::istreambuf_iterator<char>(file), {});
    const std::size_t at = content.find(padded);
    if (at == std::string::npos) continue;
    file.seekp(static_cast<std::streamoff>(at + 100));
    file.put(static_cast<char>(content[at + 100] ^ 1));
  }
}

TEST_CASE("damage: a batch is reported once with its offsets, until it is repaired or deleted",
          "[tier]") {
  Site site(GENERATE(1, 3));
  site.create({}, {1});
  const Strings values = site.write("some", 40);
  flip_in_segments(site.folder(1), "some-17 ");
  for (int attempt = 0; attempt < 3; ++attempt) {
    const stream::Status status = site.fetch(17).status;
    CHECK(status.code == stream::Errc::storage_error);
    CHECK_THAT(status.message, Catch::Contains("partition 0 of 't': offsets [17, 18) are damaged"));
    CHECK_THAT(status.message, !Catch::Contains("backup"));
    CHECK(status.damaged == OffsetRange{{17}, {18}});
  }
  CHECK(site.events("records_damaged") == 1);
  CHECK(damage_of(site) == "offsets [17, 18) are damaged on disk");
  CHECK(partitions_damaged(site) == 1);
  CHECK(site.read(18) == Strings(values.begin() + 18, values.end()));

  const bool repairs = GENERATE(false, true);
  repairs ? flip_in_segments(site.folder(1), "some-17 ") : site.delete_records(18);
  CHECK(comes_true([&] { return partitions_damaged(site) == 0; }));
  CHECK(damage_of(site).empty());
  CHECK(site.events("records_repaired") == (repairs ? 1 : 0));
}

TEST_CASE("damage: an object is reported with its offsets, until it is put back", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create();
  const Strings values = site.write("some", 80);
  site.await_trimmed();
  site.stop();
  const std::string key = site.segments().at(1);
  const std::string intact = get_all(*site.store, key);
  const std::string name = key.substr(key.rfind('/') + 1);
  const std::int64_t begin = std::stoll(name);
  std::int64_t end = std::stoll(name.substr(21));
  SECTION("missing") { site.store->remove(key, {}).value(); }
  SECTION("truncated") { put_text(*site.store, key, intact.substr(0, 9000)).value(); }
  SECTION("a damaged batch") {
    std::string changed = intact;
    changed.at(changed.find(fmt::format("some-{} ", begin))) ^= 1;
    put_text(*site.store, key, changed).value();
    end = begin + 1;
  }
  site.start();
  if (!site.is_single()) site.move_to({1, 2, 3});
  const std::string expected =
      fmt::format("offsets [{}, {}) are damaged or missing in the archive", begin, end);
  CHECK_THAT(site.fetch(begin).status.message, Catch::Contains("of 't': " + expected));
  CHECK(damage_of(site) == expected);
  CHECK(partitions_damaged(site) == 1);
  CHECK(site.read(end) == Strings(values.begin() + end, values.end()));

  put_text(*site.store, key, intact).value();
  CHECK(comes_true([&] { return partitions_damaged(site) == 0; }));
  CHECK(site.read() == values);
  CHECK(site.events("records_damaged") == 1);
}

TEST_CASE("damage: a search by time reports it too", "[tier]") {
  Site site(1);
  site.create({});
  site.write("some", 40);
  flip_in_segments(site.folder(1), "some-0 ");
  const auto found = site.broker().service()->ask(stream::ListOffset{{"t", 0}, 0});
  CHECK_THAT(found.status.message, Catch::Contains("offsets [0, 1) are damaged"));
  CHECK(site.events("records_damaged") == 1);
}

}  // namespace
}  // namespace varve::test
