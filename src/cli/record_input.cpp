#include "record_input.hpp"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "common/text.hpp"
#include "common/utf8.hpp"

namespace varve::cli {
namespace {

constexpr std::size_t input_read_bytes = 256 * 1024;

// Files that were joined have a byte order mark at the start of any line.
std::string_view without_windows_marks(std::string_view line) {
  line = common::without_mark(line);
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

// Why a key is probably not the one that the user means; empty if it looks right.
std::string_view key_oddity(std::string_view key) {
  if (key.empty()) return "is empty";
  const auto padding = [](char c) { return c == ' ' || c == '\t'; };
  if (padding(key.front()) || padding(key.back()) || key.starts_with("\xC2\xA0") ||
      key.ends_with("\xC2\xA0"))
    return "starts or ends with white space, which is stored as part of it";
  if (key.front() == '"') return "starts with a quote, which is stored as part of it";
  if (!varve_utf8::is_valid(key.begin(), key.end()))
    return "is not valid UTF-8 and is stored as it is";
  return {};
}

}  // namespace

RecordInput::RecordInput(const InputFormat& format)
    : format_(format), limits_{.record_bytes = format.record_limit()}, kept_(input_read_bytes) {}

Result<RecordInput::State> RecordInput::fill(const StopSignals& stop, int timeout_ms) {
  kept_.release();
  if (consumed_ > 0) std::memmove(buffer_.data(), rest().data(), rest().size());
  filled_ -= std::exchange(consumed_, 0);
  std::array<pollfd, 2> ready{{{STDIN_FILENO, POLLIN, 0}, {stop.descriptor(), POLLIN, 0}}};
  const int events = ::poll(ready.data(), ready.size(), timeout_ms);
  if (stop.requested()) return State::stopped;
  if (events == 0 || (events < 0 && errno == EINTR)) return State::open;
  buffer_.resize(std::max(buffer_.size(), filled_ + input_read_bytes));
  const ssize_t got = ::read(STDIN_FILENO, buffer_.data() + filled_, input_read_bytes);
  const int error = errno;
  if (got > 0) filled_ += static_cast<std::size_t>(got);
  if (got < 0 && error != EINTR && error != EAGAIN)
    return Error(std::error_code(error, std::generic_category()), "standard input");
  ended_ = got == 0;
  return ended_ ? State::ended : State::open;
}

bool RecordInput::is_ready() {
  pollfd input{STDIN_FILENO, POLLIN, 0};
  return ::poll(&input, 1, 0) > 0;
}

bool RecordInput::is_file() {
  struct stat input {};
  return ::fstat(STDIN_FILENO, &input) == 0 && S_ISREG(input.st_mode);
}

Result<bool> RecordInput::next(Record& record) {
  if (line_ == 1 && !format_.raw && common::has_wide_mark(rest()))
    return error_here(Errc::invalid_argument,
                      fmt::format("the input is UTF-16 or UTF-32; convert it to UTF-8 with iconv{}",
                                  format_.json ? "" : ", or keep its bytes with --raw"));
  return format_.json ? next_json(record) : next_line(record);
}

Result<bool> RecordInput::next_line(Record& record) {
  const std::size_t end = rest().find('\n', scanned_);
  const std::string_view line = rest().substr(0, end);
  const std::string_view text = format_.raw ? line : without_windows_marks(line);
  // A line that a signal or an error cut short is never returned.
  if (end == std::string_view::npos && (!ended_ || text.empty())) {
    scanned_ = line.size();
    const std::size_t not_stored = format_.key_separator.size() + common::utf8_mark.size() + 1;
    if (line.size() > limits_.record_bytes + not_stored) return too_large();
    return false;
  }
  if (!format_.raw && line_ == 1 && end == std::string_view::npos &&
      text.find('\r') != std::string_view::npos)
    return error_here(
        Errc::invalid_argument,
        "the lines of the input end with CR alone; convert it with tr '\\r' '\\n', or "
        "store it as one record with --raw");
  if (format_.key_separator.empty())
    record.value.emplace(bytes(text));
  else
    split_key(text, record);
  if ((record.key ? record.key->size() : 0) + record.value->size() > limits_.record_bytes)
    return too_large();
  source_.line = line_;
  source_.bytes = line.size();
  consumed_ += std::min(line.size() + 1, rest().size());
  scanned_ = 0;
  ++line_;
  return true;
}

void RecordInput::split_key(std::string_view line, Record& record) {
  const std::size_t at = line.find(format_.key_separator);
  if (at == std::string_view::npos) {
    warn_once(warned_no_key_, "the --key-separator does not occur, so the record has no key");
    record.value.emplace(bytes(line));
    return;
  }
  const std::string_view key = line.substr(0, at);
  if (const std::string_view oddity = key_oddity(key); !oddity.empty() && !warned_odd_key_)
    warn_once(warned_odd_key_, fmt::format("the key {}", oddity));
  record.key.emplace(bytes(key));
  record.value.emplace(bytes(line.substr(at + format_.key_separator.size())));
}

Result<bool> RecordInput::next_json(Record& record) {
  if (scanned_ == 0 && !skip_to_json_record()) {
    if (ended_ && in_array_)
      return error_here(Errc::invalid_argument, "the input ends before the ] of its array");
    return false;
  }
  if (take_json_line(record)) return true;
  const std::optional<std::size_t> end = find_json_end();
  if (!end && !ended_) {
    if (rest().size() > limits_.text_bytes()) return too_large();
    return false;
  }
  const std::string_view text = rest().substr(0, end.value_or(std::string_view::npos));
  const Result<void> parsed = json_form::view_record_json(parser_, text, parsed_, limits_);
  if (!parsed && parsed.error() == Errc::batch_too_large) return too_large();
  if (!parsed)
    return error_here(
        Errc::invalid_argument,
        parsed.error().context() + " (--json expects the output of 'varve read --json')");
  keep_parsed(record, text.size());
  consume(text.size());
  return true;
}

// Takes the rest of the line if that is exactly one record, which saves the search for its end.
// Each line is tried once, however many records it has.
bool RecordInput::take_json_line(Record& record) {
  if (scanned_ > 0 || std::exchange(tried_line_, line_) == line_) return false;
  const std::size_t end = rest().find('\n');
  const std::string_view text = rest().substr(0, end);
  if (end == std::string_view::npos || !(text.ends_with('}') || text.ends_with("}\r")))
    return false;
  if (!json_form::view_record_json(parser_, text, parsed_, limits_)) return false;
  keep_parsed(record, text.size());
  consumed_ += end + 1;
  ++line_;
  return true;
}

void RecordInput::keep_parsed(Record& record, std::size_t text_bytes) {
  if (parsed_.key) record.key.emplace(keep(*parsed_.key));
  if (parsed_.value) record.value.emplace(keep(*parsed_.value));
  if (const std::size_t count = parsed_.headers.size(); count > 0) {
    Header* header = std::pmr::polymorphic_allocator<Header>(&kept_).allocate(count);
    record.headers = {header, count};
    for (const Header& given : parsed_.headers) {
      std::construct_at(header)->name = text(keep(bytes(given.name)));
      if (given.value) header->value.emplace(keep(*given.value));
      ++header;
    }
  }
  record.timestamp = parsed_.timestamp;
  source_ = {line_, text_bytes, parsed_.partition};
}

Bytes RecordInput::keep(Bytes data) {
  auto* const copy = static_cast<std::byte*>(kept_.allocate(data.size(), 1));
  std::copy(data.begin(), data.end(), copy);
  return {copy, data.size()};
}

// Skips white space, byte order marks and the punctuation of an array of records.
bool RecordInput::skip_to_json_record() {
  while (!rest().empty()) {
    const char c = rest().front();
    if (rest().starts_with(common::utf8_mark)) {
      consume(common::utf8_mark.size());
    } else if (c == (in_array_ ? ']' : '[')) {
      in_array_ = !in_array_;
      consume(1);
    } else if (c == ' ' || c == '\t' || c == '\r' || c == '\n' || c == ',') {
      consume(1);
    } else {
      return ended_ || !common::utf8_mark.starts_with(rest());
    }
  }
  return false;
}

// Text that is not an object ends with its line, and an object that is cut short ends where the
// next begins, so that the error does not wait for the end of the input.
std::optional<std::size_t> RecordInput::find_json_end() {
  const std::string_view text = rest();
  for (; scanned_ < text.size(); ++scanned_) {
    if (scan_.in_string && !scan_.escaped) {
      const auto matters = [](char one) { return one == '"' || one == '\\' || one == '\n'; };
      scanned_ = static_cast<std::size_t>(
          std::find_if(text.data() + scanned_, text.data() + text.size(), matters) - text.data());
      if (scanned_ == text.size()) break;
    }
    const char c = text[scanned_];
    if (c == '\n' && (scan_.in_string || scan_.depth == 0)) return scanned_;
    if (scan_.in_string) {
      scan_.in_string = scan_.escaped || c != '"';
      scan_.escaped = !scan_.escaped && c == '\\';
    } else if (c == '"') {
      scan_.in_string = true;
    } else if (c == '{') {
      // Inside an object, a brace is valid only after one of these.
      if (scan_.depth > 0 && std::string_view(":[,").find(scan_.last) == std::string_view::npos)
        return scanned_;
      ++scan_.depth;
    } else if (c == '}' && scan_.depth > 0 && --scan_.depth == 0) {
      return scanned_ + 1;
    }
    if (c > ' ') scan_.last = c;
  }
  return std::nullopt;
}

void RecordInput::consume(std::size_t bytes) {
  const std::string_view text = rest().substr(0, bytes);
  for (auto at = text.find('\n'); at != std::string_view::npos; at = text.find('\n', at + 1))
    ++line_;
  consumed_ += bytes;
  scanned_ = 0;
  scan_ = {};
}

void RecordInput::warn_once(bool& warned, std::string_view what) const {
  if (warned || format_.raw) return;
  warned = true;
  complain(fmt::format("warning: line {}: {} (later lines are not reported)", line_, what));
}

Error RecordInput::error_here(Errc code, std::string_view what) const {
  return {code, fmt::format("line {}: {}", line_, what)};
}

Error RecordInput::too_large() const {
  return error_here(Errc::batch_too_large,
                    fmt::format("the record is larger than {} bytes; raise --max-record-bytes",
                                limits_.record_bytes));
}

}  // namespace varve::cli
