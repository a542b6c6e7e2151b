#include "config_file.hpp"

#include <iterator>
#include <set>

#include <fmt/format.h>

#include "common/text_file.hpp"

namespace varve::cli::serve {
namespace {

constexpr const char* not_an_object =
    R"(expected a JSON object such as {"kafka": {"listen": "127.0.0.1:9092"}})";

Error file_error(const std::filesystem::path& file, std::string_view why) {
  return {Errc::invalid_argument, fmt::format("{}: {}", file.string(), why)};
}

// Converts UTF-16 that has a byte order mark. If it is invalid it stays, and is then no UTF-8 either.
void convert_utf16(std::string& bytes) {
  const std::size_t high = bytes.starts_with("\xFE\xFF") ? 0 : 1;
  if (!common::has_wide_mark(bytes) || bytes.size() % 2 != 0) return;
  std::u16string units;
  for (std::size_t at = 0; at < bytes.size(); at += 2)
    units += static_cast<char16_t>(static_cast<unsigned char>(bytes[at + high]) << 8 |
                                   static_cast<unsigned char>(bytes[at + 1 - high]));
  std::string text;
  try {
    varve_utf8::utf16to8(units.begin(), units.end(), std::back_inserter(text));
  } catch (const varve_utf8::exception&) {
    return;
  }
  bytes = std::move(text);
}

// The end of the comment that starts at `at`, or `at` if none does.
std::size_t comment_end(const std::string& text, std::size_t at) {
  if (text[at] == '#' || text.compare(at, 2, "//") == 0)
    return std::min(text.find_first_of("\r\n", at), text.size());
  const std::size_t end = text.compare(at, 2, "/*") == 0 ? text.find("*/", at + 2) : text.npos;
  return end == std::string::npos ? at : end + 2;
}

// Replaces comments and trailing commas with spaces, so that errors keep their line numbers.
void blank_extensions(std::string& text) {
  std::size_t comma = std::string::npos;  // the previous token, if it is one
  for (std::size_t at = 0; at < text.size();) {
    if (const std::size_t end = comment_end(text, at); end != at) {
      for (; at < end; ++at) text[at] = text[at] == '\n' ? '\n' : ' ';
      continue;
    }
    const char c = text[at++];
    if (c == ' ' || c == '\t' || c == '\r' || c == '\n') continue;
    if ((c == '}' || c == ']') && comma != std::string::npos) text[comma] = ' ';
    comma = c == ',' ? at - 1 : std::string::npos;
    if (c != '"') continue;
    while (at < text.size() && text[at] != '"') at += text[at] == '\\' ? 2U : 1U;
    ++at;
  }
}

// Applies each value as it is parsed. Unlike a JSON tree, this sees duplicate keys and the original
// text of numbers.
class ConfigReader final : public nlohmann::json::json_sax_t {
 public:
  ConfigReader(Settings& settings, std::filesystem::path file)
      : settings_(settings), file_(std::move(file)) {}

  const std::string& problem() const noexcept { return problem_; }

  bool null() override { return items_ ? refuse(key_ + ": an array cannot hold null") : apply({}); }
  bool boolean(bool value) override { return scalar(value ? "true" : "false"); }
  bool number_integer(number_integer_t value) override { return scalar(std::to_string(value)); }
  bool number_unsigned(number_unsigned_t value) override { return scalar(std::to_string(value)); }
  bool number_float(number_float_t, const string_t& text) override { return scalar(text); }
  bool string(string_t& text) override { return scalar(text); }
  bool binary(binary_t&) override { return false; }

  bool start_object(std::size_t) override {
    constexpr std::size_t depth_max = 8;
    if (items_) return refuse(key_ + ": an array cannot hold objects");
    if (sections_.size() == depth_max) return refuse("objects are nested too deeply");
    sections_.push_back(sections_.empty() ? "" : key_ + ".");
    is_empty_ = true;
    return true;
  }
  bool key(string_t& name) override {
    key_ = sections_.back() + name;
    is_empty_ = false;
    return true;
  }
  bool end_object() override {
    sections_.pop_back();
    if (!std::exchange(is_empty_, false) || sections_.empty() || settings_.is_section(key_))
      return true;
    return apply({}) && refuse(key_ + ": takes a value, not an object");
  }
  bool start_array(std::size_t) override {
    if (sections_.empty()) return refuse(not_an_object);
    if (items_) return refuse(key_ + ": an array cannot hold arrays");
    items_.emplace();
    return true;
  }
  bool end_array() override { return apply({.items = std::exchange(items_, std::nullopt)}); }

  bool parse_error(std::size_t, const std::string&, const nlohmann::json::exception& e) override {
    // The library's text starts with its own error id and quotes input, which may be a password.
    const std::string_view what = e.what();
    const std::string_view text = what.substr(what.find("] ") + 2);
    return refuse(
        fmt::format("must be JSON: {}; 'varve serve DIR --print-config' prints a valid file",
                    text.substr(0, text.find("; last read"))));
  }

 private:
  bool refuse(std::string why) {
    problem_ = std::move(why);
    return false;
  }
  bool scalar(std::string text) {
    if (!items_) return apply({.text = std::move(text)});
    items_->push_back(std::move(text));
    return true;
  }
  bool apply(Value value) {
    if (sections_.empty()) return refuse(not_an_object);
    if (!seen_.insert(key_).second) return refuse("'" + key_ + "' is set twice; remove one");
    value.base = file_.parent_path();
    value.source = file_.string();
    const Result<void> applied = settings_.apply(key_, std::move(value));
    return applied || refuse(applied.error().context());
  }

  Settings& settings_;
  std::filesystem::path file_;
  std::vector<std::string> sections_;  // the key prefix of each open object
  std::string key_;
  bool is_empty_ = false;  // the innermost object
  std::optional<std::vector<std::string>> items_;
  std::set<std::string> seen_;
  std::string problem_;
};

}  // namespace

Result<void> apply_config_file(Settings& settings, const std::filesystem::path& file) {
  auto text = common::read_text_file(file, convert_utf16);
  if (!text) return text.error();
  const auto is_blank = [&] { return text->find_first_not_of(" \t\r\n") == std::string::npos; };
  // A file that a failed deployment left empty must not turn the security settings off.
  if (is_blank()) return file_error(file, "is empty; write {} to use the defaults");
  blank_extensions(*text);
  if (is_blank()) return {};
  ConfigReader reader(settings, file);
  if (nlohmann::json::sax_parse(*text, &reader)) return {};
  return file_error(file, reader.problem());
}

}  // namespace varve::cli::serve
