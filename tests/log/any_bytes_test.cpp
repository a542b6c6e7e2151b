// The forms of text, bytes and times that calls and records take, and those that they refuse.
#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "contracts/writing/forms.hpp"
#include "support/log_tools.hpp"
#include "varve/values.hpp"

namespace varve::test::any_bytes {
namespace {

using namespace std::string_literals;

template <class T>
concept InRecord = requires(std::vector<Record>& records, T&& given) {
  records.push_back({.value = std::forward<T>(given)});
};
template <class T>
concept Assigned = requires(Record& record, T&& given) {
  record.key = std::forward<T>(given);
};
template <class T>
concept Emplaced = requires(Record& record, T&& given) {
  record.key.emplace(std::forward<T>(given));
};
template <class T>
concept InHeader = requires(T&& given) {
  Header{"name", std::forward<T>(given)};
};
template <class T>
concept AsName = requires(T&& given) {
  Header{.name = std::forward<T>(given)};
};
template <class T>
concept InCall = requires(Log& log, T&& given) {
  log.append({.value = std::forward<T>(given)});
  log.append(std::forward<T>(given));
};
template <class T>
concept Viewed = requires(T&& given) {
  bytes(std::forward<T>(given));
};
template <class T>
concept AsHeaders = requires(T&& given) {
  Record{.headers = std::forward<T>(given)};
};
template <class AnyLog>
concept TakesEmptyBraces = requires(AnyLog& log) {
  log.append("key", {});
};
template <class AnyLog, class T>
concept TakesOneInBraces = requires(AnyLog& log, T&& given) {
  log.append({std::forward<T>(given)});
};

template <class T>
constexpr bool is_borrowed = InRecord<T>&& Assigned<T>&& Emplaced<T>&& InHeader<T>&& AsName<T>;
template <class T>
constexpr bool is_never_borrowed =
    !(InRecord<T> || Assigned<T> || Emplaced<T> || InHeader<T> || AsName<T>);
template <class... T>
constexpr bool only_in_calls = ((is_never_borrowed<T> && InCall<T>)&&...);
template <class... T>
constexpr bool everywhere = ((is_borrowed<T> && InCall<T>)&&...);
template <class... T>
constexpr bool nowhere = ((is_never_borrowed<T> && !InCall<T> && !Viewed<T>)&&...);

using OfTemporary = decltype(bytes(std::string()));
static_assert(
    only_in_calls<std::string, const std::string, std::vector<std::byte>, std::array<char, 4>,
                  OfTemporary, OfTemporary&, decltype(byte_view(std::vector<char>()))>);
static_assert(everywhere<std::string&, const std::vector<std::byte>&, std::string_view, Bytes,
                         const char*, decltype("literal"), unsigned char (&)[4], std::span<char>>);
static_assert(nowhere<char (&)[4], char[4], char8_t (&)[4], int, std::vector<int>&,
                      const char* (&)[2], Result<std::string>&>);
static_assert(InRecord<std::optional<std::string>&> && !InRecord<std::optional<std::string>>);
static_assert(AsHeaders<std::vector<Header>&> && !AsHeaders<std::vector<Header>>);
static_assert(!TakesEmptyBraces<Log> && !TakesOneInBraces<Log, Bytes> &&
              !TakesOneInBraces<Log, OfTemporary>);

// What each call stores of `given`, which must be the same.
template <class T>
std::string stored_of(const T& given) {
  Log log = open_log(make_memory_storage(), Options{});
  const Header headers[] = {{given, given}};
  REQUIRE(log.append(given));
  const std::string stored = log.read({0}).value().value.value();
  REQUIRE(log.append({.key = given, .value = given, .headers = headers}));
  REQUIRE(log.append(varve::Batch().add(given, given).header(given, given).add_tombstone(given)));
  for (const Offset offset : {Offset{1}, Offset{2}}) {
    const varve::OwnedRecord record = log.read(offset).value();
    CHECK((record.key == stored && record.value == stored));
    CHECK(record.headers == std::vector<OwnedHeader>{{stored, stored}});
  }
  CHECK(log.read({3}).value().key == stored);
  REQUIRE(store_value(log, "name", given));
  CHECK(load_value(log, "name").value() == stored);
  REQUIRE(log.checkpoint({1}, given));
  CHECK(log.last_checkpoint().value()->read_all().value() == stored);
  REQUIRE(log.checkpoint({2}, [&](CheckpointWriter& out) { return out.write(given); }));
  CHECK(log.last_checkpoint().value()->read_all().value() == stored);
  return stored;
}

TEST_CASE("bytes: headers, checkpoints and values take every form", "[api]") {
  const std::string content = "state";
  for (const char* form : {"string", "c_string", "Bytes", "vector_of_uint8"})
    CHECK(with_form(form, [&](auto make) { return stored_of(make(content)); }) == content);
}

TEST_CASE("bytes: a literal loses its terminator, and a packet nothing", "[api]") {
  const struct {
    char symbol[4] = {'A', 'C', 'M', 'E'};
    char count[4] = {1, 0, 0, 0};
    char name[4] = "bob";
  } order;
  CHECK(stored_of("bob") == "bob");
  CHECK(stored_of("\1\0\0") == "\1\0\0"s);
  CHECK(stored_of(order.symbol) == "ACME");
  CHECK(stored_of(order.count) == "\1\0\0\0"s);
  CHECK(stored_of(order.name) == "bob");
  CHECK(text(bytes(order.symbol)) == "ACME");
  CHECK(text(bytes("a\0b")) == "a\0b"s);
  CHECK(text(AnyBytes(u8"bob")) == "bob");
  CHECK(bytes("").empty());
}

TEST_CASE("bytes: a span stores a whole buffer, and a string_view its C string", "[api]") {
  char buffer[4] = "a";
  CHECK(stored_of(std::span(buffer)) == "a\0\0\0"s);
  CHECK(stored_of(std::string_view(buffer)) == "a");
}

TEST_CASE("append: fields in braces may be temporaries", "[log][append]") {
  Log log = open_log(make_memory_storage(), Options{});
  REQUIRE(log.append({.key = std::string(100, 'k'),
                      .value = bytes(std::string(100, 'v')),
                      .headers = std::vector<Header>{{"name", "value"}}}));
  const varve::OwnedRecord record = log.read({0}).value();
  CHECK(record.key == std::string(100, 'k'));
  CHECK(record.value == std::string(100, 'v'));
  CHECK(record.headers == std::vector<OwnedHeader>{{"name", "value"}});
}

TEST_CASE("append: a record is found by the fine time that it was given", "[log][append]") {
  const std::chrono::sys_time<std::chrono::nanoseconds> time(std::chrono::nanoseconds(7'999'999));
  Log log = open_log(make_memory_storage(), Options{});
  const Record record{.value = "first", .timestamp = time};
  REQUIRE(log.append(varve::Batch().add(record).add("second").timestamp(time)));
  for (const Offset offset : {Offset{0}, Offset{1}})
    CHECK(log.read(offset).value().timestamp == Timestamp(std::chrono::milliseconds(7)));
  CHECK(log.find(time).value() == Offset{0});
}

}  // namespace
}  // namespace varve::test::any_bytes
