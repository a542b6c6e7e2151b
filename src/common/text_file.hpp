// Text files are UTF-8, with or without a byte order mark. No other encoding is guessed.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "common/read_file.hpp"
#include "common/text.hpp"
#include "common/utf8.hpp"

namespace varve::inline v0::common {

// The text in the `bytes` of `file`, without its mark. The error never quotes them.
inline Result<std::string_view> as_text(std::string_view bytes, const std::filesystem::path& file) {
  if (bytes.find('\0') == std::string_view::npos &&
      varve_utf8::is_valid(bytes.begin(), bytes.end()))
    return without_mark(bytes);
  return Error(Errc::invalid_argument, file.string() + " is not UTF-8 text; save it as UTF-8");
}

// Reads at most 1 MiB. Fails with Errc::invalid_argument and a context that is a complete message.
// `convert` may first turn another encoding into UTF-8.
inline Result<std::string> read_text_file(const std::filesystem::path& file,
                                          void (*convert)(std::string& bytes) = nullptr) {
  std::string bytes;
  if (const auto read = read_file(file, bytes); !read) {
    if (read.error().code().category() != std::generic_category()) return read.error();
    return Error(Errc::invalid_argument,
                 "cannot read " + file.string() + ": " + read.error().code().message());
  }
  if (convert != nullptr) convert(bytes);
  const auto text = as_text(bytes, file);
  if (!text) return text.error();
  return std::string(*text);
}

}  // namespace varve::inline v0::common
