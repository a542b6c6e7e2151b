#include "record_format.hpp"

#include <charconv>
#include <iterator>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cli/parse.hpp"
#include "common/base64.hpp"
#include "json/json_writer.hpp"
#include "report.hpp"

namespace varve::cli {
namespace {

bool is_among(char c, std::string_view set) { return set.find(c) != std::string_view::npos; }

// `rest` starts with a backslash.
Result<char> take_format_escape(std::string_view& rest) {
  constexpr std::string_view names = "nrt0\\";
  constexpr std::string_view meanings{"\n\r\t\0\\", names.size()};
  const std::string_view escape = rest.substr(0, rest.starts_with("\\x") ? 4 : 2);
  rest.remove_prefix(escape.size());
  if (escape.size() == 2 && is_among(escape[1], names)) return meanings[names.find(escape[1])];
  const char* const end = escape.data() + escape.size();
  unsigned char code = 0;
  if (escape.size() == 4 && std::from_chars(end - 2, end, code, 16).ptr == end)
    return static_cast<char>(code);
  return bad_value(escape, R"(is not \n, \r, \t, \0, \xNN or \\)");
}

void append_encoded(std::string& out, const std::optional<Bytes>& field,
                    std::string_view modifier) {
  const Bytes data = field.value_or(Bytes{});
  if (modifier.empty()) {
    out += text(data);
  } else if (modifier == "json") {
    json_form::write_data(out, field);
  } else if (modifier == "hex") {
    for (const std::byte byte : data)
      fmt::format_to(std::back_inserter(out), "{:02x}", std::to_integer<unsigned>(byte));
  } else {
    out += common::to_base64(text(data));
  }
}

std::int64_t numeric_field(char field, const RecordFormat::Fields& fields) {
  const Record& record = fields.record;
  switch (field) {
    case 'p':
      return fields.partition;
    case 'o':
      return fields.offset;
    case 'i':
      return static_cast<std::int64_t>(fields.number);
    case 'H':
      return std::ssize(record.headers);
    case 'K':
      return record.key ? std::ssize(*record.key) : -1;
    case 'V':
    case 'S':
      return record.value ? std::ssize(*record.value) : -1;
    default:
      return record.timestamp ? record.timestamp->time_since_epoch().count() : -1;
  }
}

void append_record_field(std::string& out, char field, std::string_view modifier,
                         const RecordFormat::Fields& fields) {
  const Record& record = fields.record;
  if (field == 't') {
    append_encoded(out, bytes(fields.topic), modifier);
  } else if (is_among(field, "kvs")) {
    append_encoded(out, field == 'k' ? record.key : record.value, modifier);
  } else if (field == 'h') {
    for (const Header& header : record.headers) {
      if (&header != record.headers.data()) out += ',';
      out.append(header.name).append("=").append(header.value ? text(*header.value) : "NULL");
    }
  } else if (field == 'R') {
    const auto size = static_cast<std::uint32_t>(numeric_field('S', fields));
    for (const unsigned shift : {24U, 16U, 8U, 0U}) out += static_cast<char>(size >> shift);
  } else {
    const auto time =
        modifier == "iso" && record.timestamp ? format_rfc3339(*record.timestamp) : std::nullopt;
    out += time ? *time : std::to_string(numeric_field(field, fields));
  }
}

}  // namespace

Result<RecordFormat> RecordFormat::parse(std::string_view text) { return take_format(text, false); }

Result<RecordFormat> RecordFormat::take_format(std::string_view& rest, bool in_header) {
  RecordFormat format;
  format.pieces_.emplace_back();
  while (!rest.empty() && !(in_header && rest.front() == '}')) {
    Piece& piece = format.pieces_.back();
    if (rest.front() == '\\') {
      const Result<char> escaped = take_format_escape(rest);
      if (!escaped.has_value()) return escaped.error();
      piece.text += *escaped;
      continue;
    }
    const std::string_view token = rest.substr(0, rest.front() == '%' ? 2 : 1);
    rest.remove_prefix(token.size());
    if (token.front() != '%' || (token.size() == 2 && is_among(token[1], "%{}"))) {
      piece.text += token.back();
      continue;
    }
    if (!is_among(token.back(), in_header ? "kKvVsS" : "tpoikKvVsSRhHTd"))
      return bad_value(token, in_header ? "is not a field of a header; use %k, %v, %K or %V"
                                        : "is not a field; write %% for a percent sign");
    piece.field = token.back();
    if (rest.starts_with('{')) VARVE_CLI_TRY(take_modifier(rest, piece));
    format.pieces_.emplace_back();
  }
  return format;
}

Result<void> RecordFormat::take_modifier(std::string_view& rest, Piece& piece) {
  const std::string_view whole = rest;
  rest.remove_prefix(1);
  if (piece.field == 'h') {
    Result<RecordFormat> header = take_format(rest, true);
    if (!header) return header.error();
    piece.header.push_back(*std::move(header));
  } else {
    const std::string_view word = rest.substr(0, rest.find('}'));
    const bool encodes = word == "hex" || word == "base64" || word == "json";
    if (!(encodes && is_among(piece.field, "tkvs")) &&
        !(word == "iso" && is_among(piece.field, "Td")))
      return bad_value(word, fmt::format("is not a modifier of %{}; text takes hex, base64 or "
                                         "json, and a time takes iso. Write %{{ for a brace",
                                         piece.field));
    piece.modifier = word;
    rest.remove_prefix(word.size());
  }
  if (rest.empty()) return bad_value(whole, "has no closing brace");
  rest.remove_prefix(1);
  return {};
}

void RecordFormat::append(std::string& out, const Fields& fields, bool terminal) const {
  for (const Piece& piece : pieces_) {
    out += piece.text;
    if (!piece.header.empty()) {
      for (const Header& header : fields.record.headers)
        piece.header[0].append(out, {.record = {bytes(header.name), header.value}}, terminal);
    } else if (piece.field != 0) {
      std::string unescaped;
      append_record_field(terminal ? unescaped : out, piece.field, piece.modifier, fields);
      append_visible(out, unescaped);
    }
  }
}

}  // namespace varve::cli
