// Accessors that are called on a temporary, and views of byte containers.
#include <algorithm>
#include <array>
#include <memory>
#include <type_traits>
#include <utility>

#include "support/log_tools.hpp"

using namespace varve;
using namespace varve::test;

namespace {

const std::string long_text(100, 'x');

varve::Batch two_records() {
  varve::Batch batch;
  batch.add(long_text).add(long_text);
  return batch;
}

template <class T>
concept HasByteView = requires(const T& range) {
  byte_view(range);
};

static_assert(!std::is_reference_v<decltype(std::declval<Error>().context())>);
static_assert(!std::is_reference_v<decltype(std::declval<Error>().code())>);
static_assert(!std::is_reference_v<decltype(std::declval<Log>().recovery())>);
static_assert(std::is_reference_v<decltype(std::declval<Error&>().context())>);
static_assert(
    std::is_same_v<decltype(std::declval<varve::Batch&>().records()), std::span<const Record>>);
static_assert(!HasByteView<std::vector<int>> && !HasByteView<decltype("literal")>);

}  // namespace

TEST_CASE("accessors: the result of a temporary outlives it", "[api]") {
  auto& context = Error(Errc::corrupt, long_text).context();
  // Named, because gcc 14 takes a std::error_code from a temporary for a reference into it.
  auto error = std::make_unique<Error>(Errc::corrupt);
  auto& code = std::move(*error).code();
  error.reset();
  auto& report = open_log(make_memory_storage()).recovery();
  std::vector<std::string> values;
  for (const Record& record : two_records().records()) values.emplace_back(text(*record.value));
  CHECK(context == long_text);
  CHECK(code == Errc::corrupt);
  CHECK(report.segments == 0);
  CHECK(values == std::vector{long_text, long_text});
}

TEST_CASE("accessors: the records of a temporary batch still work as a span", "[api]") {
  Log log = open_log(make_memory_storage());
  CHECK(log.append(two_records().records()).value().size() == 2);
  CHECK(log.append(two_records().records().subspan(1)).value().size() == 1);
  CHECK(std::as_bytes(two_records().records()).size() == 2 * sizeof(Record));
}

TEST_CASE("bytes: byte_view borrows from containers of bytes", "[api]") {
  const std::vector<std::uint8_t> integers{'a', 0, 'b'};
  CHECK(text(byte_view(integers)) == std::string_view("a\0b", 3));
  CHECK(static_cast<const void*>(byte_view(integers).data()) == integers.data());
  CHECK(text(byte_view(std::vector<char>{'a'})) == "a");
  CHECK(text(byte_view(std::array{std::byte{'a'}})) == "a");
  CHECK(byte_view(std::vector<std::byte>()).empty());
}
