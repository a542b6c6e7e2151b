// The shortest ways to append, with default options.
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"
#include "varve/batch.hpp"
#include "varve/journal.hpp"

namespace varve::test::easy_append {
namespace {

template <class... Arguments>
concept Appendable = requires(Log& log, Arguments... arguments) {
  log.append(arguments...);
};
static_assert(Appendable<const char*> && !Appendable<std::nullptr_t> && !Appendable<int>);
static_assert(Appendable<std::string, const char*> && !Appendable<std::string, std::nullptr_t>);

std::string long_text(int number) { return std::string(100, 'x') + std::to_string(number); }

TEST_CASE("append: text and bytes are values, and are durable", "[log][append]") {
  const TempDir directory;
  Log log = open_log(directory.path(), Options{});
  CHECK(log.append("paid").value() == Offset{0});
  CHECK(log.durable_offset() == Offset{1});
  REQUIRE(log.append(long_text(1)));
  REQUIRE(log.append(std::string_view(), os_ack));
  REQUIRE(log.append(bytes(long_text(2))));
  REQUIRE(log.append(std::vector{std::byte{'b'}, std::byte{0}}));
  REQUIRE(log.append("order-7", long_text(3), {.expected_end = Offset{5}}));
  REQUIRE(log.append_async(long_text(4), {}, {}));
  REQUIRE(log.sync());
  CHECK(read_values(log, {0}) ==
        std::vector<std::string>{
            "paid", long_text(1), "", long_text(2), {'b', 0}, long_text(3), long_text(4)});
  CHECK(log.read({0}).value().key == std::nullopt);
  CHECK(log.read({5}).value().key == "order-7");
}

TEST_CASE("append: a batch keeps the bytes of temporaries", "[log][append]") {
  varve::Batch records;
  for (int number = 0; number < 100; ++number)
    records.push_back({.value = bytes(long_text(number))});
  Log log = open_log(make_memory_storage(), Options{});
  REQUIRE(log.append(records));
  for (const int number : {0, 99})
    CHECK(log.read({static_cast<std::uint64_t>(number)}).value().value == long_text(number));
}

TEST_CASE("append: a batch of several megabytes is accepted by default", "[log][append][limits]") {
  const TempDir directory;
  Options options;
  if (GENERATE(false, true))
    options.journal = varve::Journal::open(directory.path() / "journal").value();
  const std::string entry(240u << 10, 'e');
  const std::vector<Record> records(64, Record{.value = bytes(entry)});
  {
    Log log = open_log(directory.path() / "log", options);
    for (int round = 0; round < 5; ++round) REQUIRE(log.append(records));
    REQUIRE(log.append_async(records, {}, {}));
    CHECK(fails_with(log.append(std::string(16u << 20, 'x')), Errc::batch_too_large, {"16777216"}));
  }
  const Log log = open_log(directory.path() / "log", options);
  CHECK(log.end_offset() == Offset{6 * records.size()});
  CHECK((log.read(log.end_offset() - 1).value().value == entry));
}

}  // namespace
}  // namespace varve::test::easy_append
