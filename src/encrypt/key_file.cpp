#include <openssl/crypto.h>

#include <algorithm>
#include <charconv>
#include <string>
#include <string_view>
#include <vector>

#include "common/text_file.hpp"
#include "varve/encrypt/keys.hpp"

namespace varve::inline v0::encrypt {
namespace {

constexpr std::size_t key_file_bytes_max = 64u << 10;
constexpr std::size_t key_line_bytes_min = 66;

// Erases the secrets when it is destroyed. Neither member is ever reallocated.
struct KeyFile {
  KeyFile() {
    content.reserve(key_file_bytes_max + 1);
    keys.reserve(key_file_bytes_max / key_line_bytes_min + 1);
  }
  KeyFile(const KeyFile&) = delete;
  KeyFile& operator=(const KeyFile&) = delete;
  ~KeyFile() {
    OPENSSL_cleanse(content.data(), content.size());
    OPENSSL_cleanse(keys.data(), keys.size() * sizeof(Key));
  }

  std::string content;
  std::vector<Key> keys;
};

bool parse_number(std::string_view text, auto& number, int base) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return error == std::errc() && end == text.data() + text.size();
}

bool parse_key(std::string_view line, Key& key) {
  constexpr std::string_view separators = " \t:=\"'";
  const std::string_view id = line.substr(0, line.find_first_of(separators));
  const std::string_view digits = common::trimmed(line.substr(id.size()), separators);
  if (!parse_number(id, key.id, 10) || digits.size() != 2 * key.secret.size()) return false;
  for (std::size_t i = 0; i < key.secret.size(); ++i) {
    std::uint8_t value = 0;
    if (!parse_number(digits.substr(2 * i, 2), value, 16)) return false;
    key.secret[i] = std::byte{value};
  }
  return true;
}

Result<std::shared_ptr<const Cipher>> parse_keys(std::string_view text, std::vector<Key>& keys) {
  bool encrypts = true;
  for (int number = 1; !text.empty(); ++number) {
    const std::string_view whole = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(whole.size());
    text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<std::size_t>(1, text.size()));
    const std::string_view line = common::trimmed(whole.substr(0, whole.find('#')));
    if (line == "none") {
      encrypts = encrypts && !keys.empty();
    } else if (!line.empty() && !parse_key(line, keys.emplace_back())) {
      return Error(
          Errc::invalid_argument,
          "line " + std::to_string(number) +
              " is not an id and 64 hexadecimal digits; make one with: echo 1 $(openssl rand "
              "-hex 32)");
    }
  }
  return make_cipher(keys, encrypts && !keys.empty() ? std::optional(keys[0].id) : std::nullopt);
}

}  // namespace

Result<std::shared_ptr<const Cipher>> load_key_file(const std::filesystem::path& file) {
  KeyFile secrets;
  const auto failed = [](const Error& error, const std::string& where = "") {
    return Error(error.code(), "the key file " + where + error.context());
  };
  if (const auto read = common::read_file(file, secrets.content, key_file_bytes_max); !read)
    return failed(read.error());
  const auto text = common::as_text(secrets.content, file);
  if (!text) return failed(text.error());
  auto cipher = parse_keys(*text, secrets.keys);
  if (!cipher) return failed(cipher.error(), file.string() + ": ");
  return cipher;
}

}  // namespace varve::inline v0::encrypt
