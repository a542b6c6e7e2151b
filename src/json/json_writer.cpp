#include "json/json_writer.hpp"

#include <array>
#include <cstdint>
#include <cstring>
#include <utility>

#include "common/base64.hpp"
#include "json/json_parser.hpp"
#include "json/json_time.hpp"

namespace varve::inline v0::json_form {
namespace {

// What a byte of a string is written as. All eight bytes are copied, so that no branch depends on it.
struct Spelling {
  std::array<char, 7> text{};
  std::uint8_t size = 0;
};

constexpr auto spellings = [] {
  std::array<Spelling, 256> all{};
  for (unsigned byte = 0; byte < all.size(); ++byte) all[byte] = {{static_cast<char>(byte)}, 1};
  for (unsigned byte = 0; byte < 0x20; ++byte)
    all[byte] = {{'\\', 'u', '0', '0', "01"[byte >> 4], "0123456789abcdef"[byte & 15]}, 6};
  constexpr std::string_view special = "\"\\\b\f\n\r\t";
  for (std::size_t i = 0; i < special.size(); ++i)
    all[static_cast<unsigned char>(special[i])] = {{'\\', "\"\\bfnrt"[i]}, 2};
  return all;
}();

char* put_spelling(char byte, char* to) {
  const Spelling& spelling = spellings[static_cast<unsigned char>(byte)];
  std::memcpy(to, &spelling, sizeof spelling);
  return to + spelling.size;
}

// Whether any of eight bytes needs an escape.
bool has_special_byte(std::uint64_t word) {
  constexpr std::uint64_t ones = 0x0101'0101'0101'0101;
  const auto below = [](std::uint64_t bytes, unsigned limit) {
    return (bytes - ones * limit) & ~bytes & ones * 0x80;
  };
  return (below(word, ' ') | below(word ^ (ones * '"'), 1) | below(word ^ (ones * '\\'), 1)) != 0;
}

// Writes up to six characters for each byte, and returns their end. It may overwrite eight more.
char* copy_escaped(std::string_view text, char* to) {
  for (; text.size() >= 8; text.remove_prefix(8)) {
    std::uint64_t word = 0;
    std::memcpy(&word, text.data(), 8);
    if (has_special_byte(word)) {
#pragma GCC unroll 8
      for (std::size_t i = 0; i < 8; ++i) to = put_spelling(text[i], to);
    } else {
      std::memcpy(to, &word, 8);
      to += 8;
    }
  }
  for (const char byte : text) to = put_spelling(byte, to);
  return to;
}

void write_timestamp(std::string& out, Timestamp time) {
  if (!fits_rfc3339(time)) return write_integer(out, "", time.time_since_epoch().count());
  out += '"';
  write_rfc3339(out, time);
  out += '"';
}

template <class Fields>
void write_content(std::string& out, const Fields& record) {
  out += R"(,"key":)";
  write_data(out, record.key);
  out += R"(,"value":)";
  write_data(out, record.value);
  out += R"(,"headers":[)";
  std::string_view before = R"({"name":)";
  for (const Header& header : record.headers) {
    out += std::exchange(before, R"(,{"name":)");
    write_data(out, bytes(header.name));
    out += R"(,"value":)";
    write_data(out, header.value);
    out += '}';
  }
  out += ']';
}

}  // namespace

void write_string(std::string& out, std::string_view text) {
  constexpr std::size_t piece_bytes = 512;
  std::array<char, 1 + 6 * piece_bytes + sizeof(Spelling)> buffer;
  char* end = buffer.data();
  *end++ = '"';
  for (; text.size() > piece_bytes; text.remove_prefix(piece_bytes)) {
    end = copy_escaped(text.substr(0, piece_bytes), end);
    out.append(std::string_view(buffer.data(), end));
    end = buffer.data();
  }
  end = copy_escaped(text, end);
  *end++ = '"';
  out.append(std::string_view(buffer.data(), end));
}

void write_data(std::string& out, const std::optional<Bytes>& data) {
  if (!data) {
    out += "null";
  } else if (is_utf8(text(*data))) {
    write_string(out, text(*data));
  } else {
    out.append(R"({"base64":")").append(common::to_base64(text(*data))).append(R"("})");
  }
}

namespace {
template <class Stored>
void write_place(std::string& out, const Stored& record) {
  write_integer(out, R"("offset":)", record.offset.value);
  out += R"(,"timestamp":)";
  write_timestamp(out, record.timestamp);
  write_integer(out, R"(,"epoch":)", record.epoch.value);
}
}  // namespace

void write_fields(std::string& out, const RecordView& record) {
  write_place(out, record);
  write_content(out, record);
}

void write_fields(std::string& out, const OwnedRecord& record) {
  write_place(out, record);
  write_content(out, *Batch().add(record).begin());
}

void write_fields(std::string& out, const Record& record) {
  out += R"("timestamp":)";
  if (record.timestamp)
    write_timestamp(out, *record.timestamp);
  else
    out += "null";
  write_content(out, record);
}

}  // namespace varve::inline v0::json_form
