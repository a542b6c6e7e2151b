// Batch, Log::read, Log::roll, and the conveniences of Offset and Subscription.
#include <chrono>
#include <sstream>
#include <stdexcept>
#include <string>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "varve/batch.hpp"

namespace varve::test {
namespace owned_api_tests {

using namespace std::chrono_literals;

TEST_CASE("batch: owns what it was given", "[log][batch]") {
  varve::Batch batch;
  for (int i = 0; i < 300; ++i) {
    batch.push_back({.value = bytes(std::string(20, 'a') + std::to_string(i))});
    batch.header("first", std::to_string(i)).header(std::string(20, 'n'), std::nullopt);
  }
  varve::Batch copy = batch;
  batch.clear();
  CHECK(batch.empty());
  const varve::Batch moved = std::move(copy);
  Log log = open_log(make_memory_storage(), {});
  CHECK(log.append(moved).value().size() == 300);
  for (std::uint64_t i = 0; i < 300; ++i) {
    const varve::OwnedRecord record = log.read({i}).value();
    REQUIRE(record.value == std::string(20, 'a') + std::to_string(i));
    REQUIRE(record.headers == std::vector<OwnedHeader>{{"first", std::to_string(i)},
                                                       {std::string(20, 'n'), std::nullopt}});
  }
  CHECK_THROWS_AS(batch.header("no", "record"), Exception);
}

TEST_CASE("batch: copies stored records, and tells empty from absent", "[log][batch]") {
  Log log = open_log(make_memory_storage());
  varve::Batch batch;
  batch.add("").add("", "").add_tombstone("gone").add({.key = bytes("k")});
  batch.add("k", std::string("a\0b", 3)).header("h", "").timestamp(Timestamp(42ms));
  REQUIRE(log.append(batch));
  varve::Batch again;
  Reader reader = log.reader({0});
  for (const RecordView& record : reader) again.add(record);
  for (std::uint64_t i = 0; i < 5; ++i) again.add(log.read({i}).value());
  REQUIRE(log.append(again));

  using Text = std::optional<std::string>;
  const std::pair<Text, Text> expected[] = {
      {{}, ""}, {"", ""}, {"gone", {}}, {"k", {}}, {"k", std::string("a\0b", 3)}};
  for (std::uint64_t i = 0; i < 15; ++i) {
    const varve::OwnedRecord record = log.read({i}).value();
    CHECK(record.offset == Offset{i});
    CHECK(std::pair(record.key, record.value) == expected[i % 5]);
    CHECK(record.headers.size() == (i % 5 == 4 ? 1 : 0));
    CHECK((record.timestamp == Timestamp(42ms)) == (i % 5 == 4));
  }
}

TEST_CASE("read: fails for an absent offset instead of returning the next record", "[log][read]") {
  Log log = open_log(make_memory_storage());
  REQUIRE(log.append(varve::Batch().add("a", "0").add("b", "1").add("b", "2")));
  REQUIRE(log.roll());
  REQUIRE(log.compact());
  REQUIRE(log.truncate_prefix({1}));
  CHECK(fails_with(log.read({0}), Errc::offset_out_of_range, {"[1, 3)"}));
  CHECK(fails_with(log.read({1}), Errc::offset_out_of_range, {"compaction"}));
  CHECK(log.read({2}).value().value == "2");
  CHECK(fails_with(log.read({3}), Errc::offset_out_of_range));
  CHECK(fails_with(log.read({~std::uint64_t{0}}), Errc::offset_out_of_range));
}

TEST_CASE("roll: seals the active segment if it has records", "[log][roll]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  CHECK(log.roll().value() == Offset{0});
  CHECK(log.segments().empty());
  REQUIRE(append_text(log, "a"));
  CHECK(log.roll().value() == Offset{1});
  CHECK(log.roll().value() == Offset{1});
  CHECK(log.durable_offset() == Offset{1});
  CHECK(log.segments().size() == 2);
  CHECK(log.segments().front().sealed);
  REQUIRE(append_text(log, "b"));
  REQUIRE(log.close());
  CHECK(fails_with(log.roll(), Errc::closed));
  CHECK(fails_with(open_log(storage, read_only()).roll(), Errc::read_only));
  CHECK(open_log(storage).roll().value() == Offset{2});
}

TEST_CASE("offset: subtraction stops at zero, and streams print it", "[log]") {
  STATIC_REQUIRE(Offset{12} - 10 == Offset{2});
  STATIC_REQUIRE(Offset{3} - 10 == Offset{0});
  STATIC_REQUIRE(Offset{12} - Offset{10} == 2);
  std::ostringstream out;
  out << Offset{7} << ' ' << OffsetRange{{1}, {3}};
  CHECK(out.str() == "7 [1, 3)");
}

TEST_CASE("subscribe: the status has the message of the handler's exception", "[log][subscribe]") {
  Log log = open_log(make_memory_storage());
  REQUIRE(append_text(log, "a"));
  const auto handler = [](const RecordView&) -> bool { throw std::runtime_error("bad order"); };
  const Subscription subscription = log.subscribe({0}, handler).value();
  REQUIRE(comes_true([&] { return !subscription.active(); }));
  CHECK(fails_with(subscription.status(), std::errc::operation_canceled, {"offset 0: bad order"}));
}

}  // namespace owned_api_tests
}  // namespace varve::test
