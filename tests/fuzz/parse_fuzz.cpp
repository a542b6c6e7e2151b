// What people write on the command line: any text at all. What is taken means what it says, and
// what is printed can be read back.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <variant>

#include "cli/parse.hpp"
#include "cli/record_json.hpp"
#include "fuzz/fuzz.hpp"

namespace varve {
namespace {

using namespace cli;
using fuzz::must;

std::string without_leading_zeros(std::string_view digits) {
  const std::size_t first = digits.find_first_not_of('0');
  return first == std::string_view::npos ? "0" : std::string(digits.substr(first));
}

bool is_digits(std::string_view text) {
  return text.find_first_not_of("0123456789") == std::string_view::npos;
}

void check_refusal(const Error& error, std::string_view text) {
  must(error == Errc::invalid_argument, "what cannot be parsed is an invalid argument");
  must(error.context().find(text) != std::string::npos, "a refusal shows what it refuses");
}

void check_printed(Timestamp time) {
  const auto printed = format_rfc3339(time);
  if (!printed) return;
  const auto parsed = parse_rfc3339(*printed);
  must(parsed && *parsed == time, "a time that was printed reads back as it was");
}

void check_time(std::string_view text) {
  const auto time = parse_rfc3339(text);
  if (!time) return check_refusal(time.error(), text);
  // Four digits for the year, and a zone or a fraction that may lead a little beyond.
  const auto around = std::chrono::days(2);
  const Timestamp first = std::chrono::sys_days(std::chrono::year(0) / 1 / 1) - around;
  const Timestamp last = std::chrono::sys_days(std::chrono::year(10000) / 1 / 1) + around;
  must(first < *time && *time < last, "a time of four-digit years is in them");
  check_printed(*time);
}

void check_count(std::string_view text, std::uint64_t min, std::uint64_t max) {
  const auto count = parse_count(text, min, max);
  if (!count) return check_refusal(count.error(), text);
  must(min <= *count && *count <= max, "a count is within its bounds");
  if (!is_digits(text)) return;  // it has a unit or groups
  must(std::to_string(*count) == without_leading_zeros(text), "a count is what its digits say");
}

void check_offset(std::string_view text) {
  const auto offset = parse_offset(text);
  if (!offset) return check_refusal(offset.error(), text);
  must(*offset <= offset_max, "an offset is one that a log can have");
  if (!is_digits(text)) return;
  must(std::to_string(offset->value) == without_leading_zeros(text),
       "an offset is what its digits say");
}

void check_place(std::string_view text) {
  const auto parsed = parse_place(text, Timestamp(std::chrono::milliseconds(1'700'000'000'000)));
  const auto offset = parse_offset(text);
  const auto time = parse_rfc3339(text.starts_with('@') ? text.substr(1) : text);
  if (!parsed) {
    must(parsed.error() == Errc::invalid_argument, "what cannot be parsed is an invalid argument");
    must(!offset && !time, "an offset or an RFC 3339 time is a place");
  } else if (offset) {
    const auto* found = std::get_if<Offset>(&parsed->place);
    must(found != nullptr && *found == *offset, "an offset is the same anywhere");
  } else if (time) {
    const auto* found = std::get_if<Timestamp>(&parsed->place);
    must(found != nullptr && *found == *time, "a time is the same anywhere");
  }
}

void check_quantities(std::string_view text) {
  if (const auto size = parse_size(text, 1, 1u << 30); size)
    must(*size >= 1 && *size <= 1u << 30, "a size is within its bounds");
  else
    check_refusal(size.error(), text);
  if (const auto duration = parse_duration(text); duration)
    must(duration->count() >= 0, "a duration is not negative");
  else
    check_refusal(duration.error(), text);
}

}  // namespace

std::map<std::string, fuzz::Buffer> fuzz::seeds() {
  std::map<std::string, Buffer> seeds;
  int number = 0;
  for (const std::string_view text :
       {"start", "end", "os", "disk", "0", "9223372036854775808", "18446744073709551616",
        "000000000042", "@2024-02-29", "2024-02-29", "@2024-02-29T12:30:00Z",
        "2024-02-29T12:30:00.250+01:00", "0000-01-01T00:00:00+23:59", "9999-12-31T23:59:60.999999Z",
        "2016-12-31T23:59:60z", "2017-01-01t00:59:60.5+01:00"}) {
    Buffer& seed = seeds["seed-" + std::to_string(10 + number++)];
    put_number(seed, std::int64_t{1'700'000'000'250} * number);
    put_bytes(seed, bytes(text));
  }
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  fuzz::Input input(fuzz::input_bytes(data, size));
  const auto number = input.number<std::int64_t>();
  const std::string_view text = varve::text(input.rest());
  check_printed(Timestamp(std::chrono::milliseconds(number)));
  check_time(text);
  check_offset(text);
  check_place(text);
  check_quantities(text);
  check_count(text, 0, std::numeric_limits<std::uint64_t>::max());
  check_count(text, static_cast<std::uint64_t>(number) % 1000, static_cast<std::uint64_t>(number));
  if (const auto ack = parse_ack(text); ack)
    must(normalized(text) == (*ack == Ack::os ? "os" : "disk"), "an acknowledgement is named");
  else
    check_refusal(ack.error(), text);
  return 0;
}
